package json

import "bytes"

// This file implements long arrays as counted B-trees. The body of a long array is a list of pages.
// Each page holds the ID of a record and the number of elements below it, and that record contains
// either elements or further pages. All elements are at the same depth. For example:
//
//	long array   page(count 90, ID 7) page(count 3, ID 8)
//	record 7     page(count 45, ID 1) page(count 45, ID 2)
//	record 8     page(count 3, ID 3)
//	record 3     "a" "b" "c"
//
// In this file, an item is either an element or a page.

// The size limits for a page's record. A record that holds a single element may exceed pageBytes.
const (
	pageBytes = 1024
	pageItems = 64
)

// hasPages reports whether items is a list of pages rather than elements.
func hasPages(items []byte) bool { return len(items) > 0 && value(items).tag() == tagPage }

// pageAt decodes the page at items[at:]. It also returns the offset of the next page.
func pageAt(items []byte, at int) (elements int, id uint64, next int) {
	next = at + 1 + int(items[at]&lengthMask) // a page's head is always one byte
	n, rest := cutUvarint(items[at+1 : next])
	id, _ = cutUvarint(rest)
	return int(n), id, next
}

// countInPages returns the total number of elements below a list of pages.
func countInPages(items []byte) (total int) {
	for at := 0; at < len(items); {
		var n int
		n, _, at = pageAt(items, at)
		total += n
	}
	return total
}

// findPage returns the offset of the page that contains element i, and the number of elements
// before that page. If i is past the end, it returns the last page.
func findPage(items []byte, i int) (at, before int) {
	for {
		n, _, next := pageAt(items, at)
		if i < before+n || next == len(items) {
			return at, before
		}
		at = next
		before += n
	}
}

// itemsOf returns the items in the page record with the given ID.
func (d *document) itemsOf(id uint64) []byte {
	items := d.get(recordOfValue, id, nil)
	d.scan(len(items))
	return items
}

// spliceItems applies c to a list of items and returns the new list. The result may be of any size,
// and the caller is responsible for dividing it into pages.
//
// top is true for the root of the tree. If the change affects all of the root's pages, spliceItems
// returns their items directly, which allows the tree to lose a level.
func (d *document) spliceItems(items []byte, c spliceOp, top bool) []byte {
	if !hasPages(items) {
		from, to := c.offsets(items)
		return d.scratch.concat(items[:from], c.added, items[to:])
	}
	// Splice each affected page, and collect the resulting items in middle. The pages in
	// items[start:end] are then replaced with new pages that hold middle.
	start, before := findPage(items, c.from)
	end := start
	var middle []byte
	// The loop runs at least once, because an insertion has an empty range but still affects a
	// page.
	for end == start || before < c.to {
		n, id, next := pageAt(items, end)
		old := d.itemsOf(id)
		part := spliceOp{from: max(c.from-before, 0), to: min(c.to-before, n), added: c.added}
		changed := d.spliceItems(old, part, false)
		// The change was absorbed by a lower level, so this level stays the same.
		if end == start && c.to <= before+n && bytes.Equal(changed, old) {
			return d.scratch.concat(items, nil, nil)
		}
		switch {
		case len(middle) == 0:
			middle = changed
		case len(changed) > 0:
			middle = d.scratch.concat(middle, changed, nil)
		}
		// The new elements go into the first affected page only.
		c.added = nil
		end = next
		before += n
	}
	// Merge a page that is less than a quarter full with a sibling.
	if len(middle) > 0 && len(middle) < pageBytes/4 && count(middle) < pageItems/4 {
		start, end, middle = d.joinNeighbor(items, start, end, middle)
	}
	if top && start == 0 && end == len(items) {
		d.deletePages(items)
		return middle
	}
	return d.scratch.concat(items[:start], d.paginate(middle, items[start:end]), items[end:])
}

// joinNeighbor avoids an underfull page by merging it with a sibling. It extends the range
// items[start:end] by one adjacent page, if there is one, and adds that page's items to middle.
func (d *document) joinNeighbor(items []byte, start, end int, middle []byte) (int, int, []byte) {
	if end < len(items) {
		_, id, next := pageAt(items, end)
		return start, next, d.scratch.concat(middle, d.itemsOf(id), nil)
	}
	if start == 0 {
		return start, end, middle
	}
	previous := skip(items, 0, count(items[:start])-1)
	_, id, _ := pageAt(items, previous)
	return previous, end, d.scratch.concat(d.itemsOf(id), middle, nil)
}

// paginate distributes items over records of roughly equal size and returns the pages that refer to
// them. It reuses the IDs of the pages in old, and deletes the records of any old pages that are
// left over.
func (d *document) paginate(items, old []byte) (pages []byte) {
	ceilDiv := func(a, b int) int { return (a + b - 1) / b }
	total := count(items)
	parts := max(ceilDiv(len(items), pageBytes), ceilDiv(total, pageItems), 1)
	targetBytes := ceilDiv(len(items), parts)
	targetItems := ceilDiv(total, parts)
	for len(items) > 0 {
		n := 1
		end := skip(items, 0, 1)
		for ; n < targetItems && end < min(targetBytes, len(items)); n++ {
			next := skip(items, end, 1)
			if next > pageBytes {
				break
			}
			end = next
		}
		if hasPages(items) {
			n = countInPages(items[:end])
		}
		var id uint64
		if len(old) > 0 {
			_, id, _ = pageAt(old, 0)
			_, old = cut(old)
		} else {
			id = d.newID()
		}
		d.write(putRecord, d.keyOf(recordOfValue, id, nil), items[:end])
		items = items[end:]
		page := d.scratch.buildNumbers(tagPage, uint64(n), id)
		if pages == nil {
			pages = page
		} else {
			pages = append(pages, page...)
		}
	}
	d.deletePages(old)
	return pages
}

// deletePages deletes the records that the pages refer to directly, but not the records below
// those.
func (d *document) deletePages(pages []byte) {
	for at := 0; at < len(pages); {
		var id uint64
		_, id, at = pageAt(pages, at)
		d.write(deleteRecord, d.keyOf(recordOfValue, id, nil), nil)
	}
}

// deleteAllPages recursively deletes the records of all pages in items.
func (d *document) deleteAllPages(items []byte) {
	if !hasPages(items) {
		return
	}
	d.deletePages(items)
	for at := 0; at < len(items) && d.ok(); {
		var id uint64
		_, id, at = pageAt(items, at)
		d.deleteAllPages(d.itemsOf(id))
	}
}
