package json

import "bytes"

// This file reads and edits JSON arrays. A document is stored as a set of small records, and each
// encoded value consists of a head (its type tag and length) and a body. A small array is inline,
// which means that its body is the sequence of its encoded elements. A long array keeps its
// elements in a tree of pages, each stored as a separate record, and its body lists the top-level
// pages (see pages.go). A page reference holds a record ID and the number of elements below it, so
// with pages of 45 and 30 elements, element 50 is element 5 of the second page.
//
// In this file, "items" is a sequence of either elements or page references. The helpers span, cut,
// skip and count step through such a sequence, and d.scan and d.work charge the effort to the
// command's work limit. Edits build a new array value and buffer their record writes. d.discard
// accounts for a removed value and deletes its records.

// resolveIndex converts an index, which counts from the end if negative, to an absolute index. ok
// is false if v is not an array or the index is out of range.
func (d *document) resolveIndex(v value, index int) (i int, ok bool) {
	if !v.is(Array) {
		return 0, false
	}
	n := d.length(v)
	if index < 0 {
		index += n
	}
	return index, index >= 0 && index < n
}

// findElement returns the start and end offsets of an element within the body of an inline array.
// If the index is out of range, both are len(body).
func (d *document) findElement(body []byte, index int) (at, end int) {
	d.scan(len(body))
	if index < 0 {
		index += count(body)
	}
	for ; at < len(body); at = end {
		if _, end = span(body, at); index == 0 {
			return at, end
		}
		index--
	}
	return at, at
}

// element returns element i of the array v. The index must be in range.
func (d *document) element(v value, i int) value {
	items := v.body()
	d.scan(len(items))
	for hasPages(items) {
		at, before := findPage(items, i)
		_, id, _ := pageAt(items, at)
		items = d.itemsOf(id)
		i -= before
	}
	found, _ := cut(items[skip(items, 0, i):])
	return found
}

// eachElement calls f for each element of the array v, starting at index from. It stops and returns
// false if f returns false or the command has failed.
func (d *document) eachElement(v value, from int, f func(i int, v value) bool) bool {
	return d.eachIn(v.body(), 0, from, f)
}

// eachIn implements eachElement for a list of items (elements or pages) whose first element has
// index i.
func (d *document) eachIn(items []byte, i, from int, f func(i int, v value) bool) bool {
	for pages := hasPages(items); len(items) > 0; {
		var item value
		item, items = cut(items)
		n := 1
		ok := d.work(1)
		if pages {
			var id uint64
			n, id, _ = pageAt(item, 0)
			// Skip a page without reading it if all n of its elements precede from.
			ok = ok && (i+n <= from || d.eachIn(d.itemsOf(id), i, from, f))
		} else {
			ok = ok && (i < from || f(i, item))
		}
		if !ok {
			return false
		}
		i += n
	}
	return true
}

// changeElement replaces one element of the array v with the result of change, and returns the
// updated array. It returns nil if change returns nil, v is not an array, or the index is out of
// range.
func (d *document) changeElement(v value, index int, change func(old value) value) value {
	if v.tag() == tagArray {
		return d.changeInlineElement(v, index, change)
	}
	i, ok := d.resolveIndex(v, index)
	if !ok {
		return nil
	}
	old := d.element(v, i)
	switch changed := change(old); {
	case changed == nil:
		return nil
	case bytes.Equal(changed, old):
		return v
	default:
		return d.splice(v, spliceOp{from: i, to: i + 1, added: changed})
	}
}

func (d *document) changeInlineElement(v value, index int, change func(old value) value) value {
	body := v.body()
	at, end := d.findElement(body, index)
	if at == end {
		return nil
	}
	changed := change(body[at:end])
	if changed == nil {
		return nil
	}
	return d.joinArray(body[:at], changed, body[end:])
}

// joinArray returns an array whose elements are the concatenation of a, b and c. The result is a
// long array if the elements do not fit inline.
func (d *document) joinArray(a, b, c []byte) value {
	v := d.scratch.build(tagArray, a, b, c)
	if elements := v.body(); len(elements) > inlineBytes {
		return d.fitArray(elements)
	}
	return v
}

// spliceOp describes the replacement of the elements in [from, to) with the encoded elements in
// added.
type spliceOp struct {
	from, to int
	added    []byte
}

// splice applies c to the array v and returns the updated array. The caller must call discard for
// the removed elements.
func (d *document) splice(v value, c spliceOp) value {
	items := v.body()
	if v.tag() == tagArray {
		from, to := c.offsets(items)
		return d.joinArray(items[:from], c.added, items[to:])
	}
	return d.fitArray(d.spliceItems(items, c, true))
}

// offsets returns the byte range of the removed elements within elements.
func (c *spliceOp) offsets(elements []byte) (from, to int) {
	from = skip(elements, 0, c.from)
	return from, skip(elements, from, c.to-c.from)
}

// fitArray returns an array that holds the given items, adding as many levels of pages as
// necessary. Any large element must already have been moved into its own records by document.fit.
func (d *document) fitArray(items []byte) value {
	if !hasPages(items) && len(items) <= inlineBytes {
		return d.scratch.build(tagArray, items, nil, nil)
	}
	for !hasPages(items) || count(items) > pageItems {
		items = d.paginate(items, nil)
	}
	return d.scratch.build(tagLongArray, items, nil, nil)
}

// removeElements returns the array v without the elements in [from, to).
func (d *document) removeElements(v value, from, to int) value {
	if from >= to {
		return v
	}
	d.eachElement(v, from, func(i int, element value) bool {
		d.discard(element)
		return i+1 < to
	})
	return d.splice(v, spliceOp{from: from, to: to})
}

// keepElements returns the array v trimmed to the elements in [from, to).
func (d *document) keepElements(v value, from, to int) value {
	switch n := d.length(v); {
	case from >= to:
		return d.removeElements(v, 0, n)
	case from == 0:
		return d.removeElements(v, to, n)
	case to == n:
		return d.removeElements(v, 0, from)
	}
	// Trimming both ends would require two splices, but the second would not see the buffered
	// writes of the first. Rebuild the array instead.
	var kept []byte
	d.eachElement(v, 0, func(i int, element value) bool {
		if i < from || i >= to {
			d.discard(element)
			return true
		}
		kept = append(kept, element...)
		return d.scratch.charge(len(element))
	})
	d.deleteAllPages(v.body())
	return d.fitArray(kept)
}
