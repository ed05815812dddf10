package command

// This file inspects an encoded log entry without applying it.

// EachKey calls fn for every key of every op in an entry, in order. For a shared entry, which
// combines the entries of several requests, it visits the ops of all of them. The keys alias the
// entry.
func (t *Table) EachKey(entry []byte, fn func(key []byte)) error {
	for member := range Members(entry) {
		if err := eachOp(t, member, func(o *op) { o.eachKey(fn) }); err != nil {
			return err
		}
	}
	return nil
}

// Grows reports whether an entry contains an op that may add data, such as a put, an append, an
// increment or a command with FlagDenyOOM. The entry must be valid.
func (t *Table) Grows(entry []byte) (grows bool) {
	_ = eachOp(t, entry, func(o *op) { grows = grows || o.grows() })
	return grows
}
