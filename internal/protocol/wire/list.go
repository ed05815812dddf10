package wire

// list reads a u32 count and that many items, each with a header of a fixed size. After an error it
// has no more items.
type list struct {
	rest        []byte
	left, total uint32
}

// begin reads the count. It refuses one above limit, and one that the body has no room for.
func (l *list) begin(body []byte, header int, limit uint32) error {
	*l = list{}
	if len(body) < 4 {
		return ErrTruncated
	}
	n := le.Uint32(body)
	rest := body[4:]
	if n > limit {
		return ErrBatchTooLarge
	}
	if uint64(n)*uint64(header) > uint64(len(rest)) {
		return ErrTruncated
	}
	*l = list{rest, n, n}
	return nil
}

// Len returns the number of items.
func (l *list) Len() int { return int(l.total) }

// has reports whether rest begins with the header of another item. If not, end says why.
func (l *list) has(header int) bool { return l.left > 0 && len(l.rest) >= header }

func (l *list) end() error {
	switch {
	case l.left > 0:
		return l.fail(ErrTruncated)
	case len(l.rest) > 0:
		return l.fail(ErrTrailing)
	}
	return nil
}

// take removes an item, and returns the n bytes after its header.
func (l *list) take(header int, n uint64) ([]byte, error) {
	b := l.rest[header:]
	if uint64(len(b)) < n {
		return nil, l.fail(ErrTruncated)
	}
	l.rest = b[n:]
	l.left--
	return b[:n:n], nil
}

// nextBytes returns an item whose header is its length, which may be at most limit.
func (l *list) nextBytes(limit uint32) (b []byte, ok bool, err error) {
	if !l.has(4) {
		return nil, false, l.end()
	}
	n := le.Uint32(l.rest)
	if n > limit {
		return nil, false, l.fail(ErrKeyTooLarge)
	}
	b, err = l.take(4, uint64(n))
	return b, err == nil, err
}

func (l *list) fail(err error) error {
	l.left = 0
	l.rest = nil
	return err
}

// AppendSized appends b after its length. This is the form of a key in GETBATCH and in a page of SCAN
// without values, and of an argument in COMMAND.
func AppendSized[B Bytes](dst []byte, b B) []byte {
	dst = le.AppendUint32(dst, uint32(len(b)))
	return append(dst, b...)
}
