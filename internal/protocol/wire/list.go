package wire

// list iterates over an encoded list, which consists of a u32 count followed by that many items.
// Each item starts with a fixed-size header. The iterators for batches, scan pages and command
// arguments all embed it. After an error, a list yields no more items.
type list struct {
	rest        []byte
	left, total uint32
}

// begin reads the item count from body. It returns an error if the count exceeds limit, or if body
// is too short to hold that many item headers.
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

// has reports whether another item remains and its header is complete. If it returns false, the
// caller should call end to check for an error.
func (l *list) has(header int) bool { return l.left > 0 && len(l.rest) >= header }

// end finishes the iteration. It returns an error if items are missing or extra bytes remain.
func (l *list) end() error {
	switch {
	case l.left > 0:
		return l.fail(ErrTruncated)
	case len(l.rest) > 0:
		return l.fail(ErrTrailing)
	}
	return nil
}

// take consumes the next item, and returns the n bytes that follow its header.
func (l *list) take(header int, n uint64) ([]byte, error) {
	b := l.rest[header:]
	if uint64(len(b)) < n {
		return nil, l.fail(ErrTruncated)
	}
	l.rest = b[n:]
	l.left--
	return b[:n:n], nil
}

// nextBytes consumes and returns a length-prefixed item. It fails with ErrKeyTooLarge if the length
// exceeds limit.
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

// AppendSized appends b to dst, prefixed with its length as a u32. This is the encoding of keys in
// GETBATCH requests and keys-only SCAN pages, and of COMMAND arguments.
func AppendSized[B Bytes](dst []byte, b B) []byte {
	dst = le.AppendUint32(dst, uint32(len(b)))
	return append(dst, b...)
}
