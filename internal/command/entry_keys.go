package command

// EachKey calls each with the keys of every op of an entry or its members, in order. The keys are views into
// the entry.
func (t *Table) EachKey(entry []byte, each func(key []byte)) error {
	for member := range Members(entry) {
		if err := eachOp(t, member, func(o *op) { o.eachKey(each) }); err != nil {
			return err
		}
	}
	return nil
}

// Grows reports whether an entry may add data: whether it has a put, an append or an increment. The
// entry must be valid.
func (t *Table) Grows(entry []byte) (grows bool) {
	_ = eachOp(t, entry, func(o *op) { grows = grows || o.grows() })
	return grows
}
