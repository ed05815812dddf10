package json

import "bytes"

// resolve converts an index that may be negative. ok is false if v is no array with that element.
func (d *document) resolve(v value, index int) (i int, ok bool) {
	if !v.is(Array) {
		return 0, false
	}
	n := d.length(v)
	if index < 0 {
		index += n
	}
	return index, index >= 0 && index < n
}

// findElement returns where an element begins and ends in the body of an inline array. If there is
// none with that index, both are len(body).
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

// element returns element i, which the array v must have.
func (d *document) element(v value, i int) value {
	items := v.body()
	d.scan(len(items))
	for hasPages(items) {
		at, before := pageWith(items, i)
		_, id, _ := pageAt(items, at)
		items = d.itemsOf(id)
		i -= before
	}
	found, _ := cut(items[skip(items, 0, i):])
	return found
}

// eachElement calls f for the elements of an array, from the one at place from on.
func (d *document) eachElement(v value, from int, f func(i int, v value) bool) bool {
	return d.eachIn(v.body(), 0, from, f)
}

// eachIn is eachElement for items whose first element has the place i.
func (d *document) eachIn(items []byte, i, from int, f func(i int, v value) bool) bool {
	for pages := hasPages(items); len(items) > 0; {
		var item value
		item, items = cut(items)
		n := 1
		ok := d.work(1)
		if pages {
			var id uint64
			n, id, _ = pageAt(item, 0)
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

// changeElement returns the array v after a change of one element. The result is nil if change
// returns nil, or v is no array with that element.
func (d *document) changeElement(v value, index int, change func(old value) value) value {
	if v.tag() == tagArray {
		return d.changeInlineElement(v, index, change)
	}
	i, ok := d.resolve(v, index)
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
		return d.splice(v, cutOut{from: i, to: i + 1, added: changed})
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

// joinArray returns the array with the elements in some parts.
func (d *document) joinArray(a, b, c []byte) value {
	v := d.scratch.build(tagArray, a, b, c)
	if elements := v.body(); len(elements) > inlineBytes {
		return d.fitArray(elements)
	}
	return v
}

// cutOut replaces the elements from … to-1 by others.
type cutOut struct {
	from, to int
	added    []byte
}

// splice returns the array v after a cutOut. The caller discards the removed elements.
func (d *document) splice(v value, c cutOut) value {
	items := v.body()
	if v.tag() == tagArray {
		from, to := c.offsets(items)
		return d.joinArray(items[:from], c.added, items[to:])
	}
	return d.fitArray(d.spliceItems(items, c, true))
}

// offsets returns where the removed elements begin and end.
func (c *cutOut) offsets(elements []byte) (from, to int) {
	from = skip(elements, 0, c.from)
	return from, skip(elements, from, c.to-c.from)
}

// fitArray returns an array with these items, in as many levels as they need. The elements must fit
// already.
func (d *document) fitArray(items []byte) value {
	if !hasPages(items) && len(items) <= inlineBytes {
		return d.scratch.build(tagArray, items, nil, nil)
	}
	for !hasPages(items) || count(items) > pageItems {
		items = d.paginate(items, nil)
	}
	return d.scratch.build(tagLongArray, items, nil, nil)
}

// removeElements returns the array v without the elements from … to-1.
func (d *document) removeElements(v value, from, to int) value {
	if from >= to {
		return v
	}
	d.eachElement(v, from, func(i int, element value) bool {
		d.discard(element)
		return i+1 < to
	})
	return d.splice(v, cutOut{from: from, to: to})
}

// keepElements returns the array v with only the elements from … to-1.
func (d *document) keepElements(v value, from, to int) value {
	switch n := d.length(v); {
	case from >= to:
		return d.removeElements(v, 0, n)
	case from == 0:
		return d.removeElements(v, to, n)
	case to == n:
		return d.removeElements(v, 0, from)
	}
	// A second splice would not see the writes of the first one, so the array is built again.
	var kept []byte
	d.eachElement(v, 0, func(i int, element value) bool {
		if i < from || i >= to {
			d.discard(element)
			return true
		}
		kept = append(kept, element...)
		return d.scratch.hold(len(element))
	})
	d.deleteAllPages(v.body())
	return d.fitArray(kept)
}
