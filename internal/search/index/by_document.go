package index

// byDocument stores one field's value for each document that has one. The zero T means that there
// is no value, and the zero byDocument is empty.
//
// Most fields occur in most documents, and a slice serves them best. In a wide schema, however, each
// field may occur in only a few. The slice is therefore extended only if that leaves it at least
// half full, and the values beyond its end are kept in a map.
type byDocument[T comparable] struct {
	dense  []T // indexed by document ID
	sparse map[uint32]T
	count  int // number of values
}

func (c *byDocument[T]) get(doc uint32) T {
	if int(doc) < len(c.dense) {
		return c.dense[doc]
	}
	return c.sparse[doc]
}

func (c *byDocument[T]) set(doc uint32, value T) {
	var none T
	switch old := c.get(doc); {
	case old == value:
		return
	case old == none:
		c.count++
	case value == none:
		c.count--
	}
	if int(doc) < 2*c.count {
		c.extend(int(doc) + 1)
	}
	switch {
	case int(doc) < len(c.dense):
		c.dense[doc] = value
	case value == none:
		delete(c.sparse, doc)
	case c.sparse == nil:
		c.sparse = map[uint32]T{doc: value}
	default:
		c.sparse[doc] = value
	}
}

// extend makes the slice at least n values long.
func (c *byDocument[T]) extend(n int) {
	for doc := uint32(len(c.dense)); int(doc) < n; doc++ {
		c.dense = append(c.dense, c.sparse[doc])
		delete(c.sparse, doc)
	}
	if len(c.sparse) == 0 {
		c.sparse = nil // a map never shrinks
	}
}
