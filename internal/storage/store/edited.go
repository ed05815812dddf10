package store

import "github.com/prakashpandey/vegadb/internal/base/compression"

// editedStrings tracks the strings in a shard that are uncompressed only because Append, WriteAt or
// Edit has modified them.
//
// Recompressing a string after every edit would make SETBIT hundreds of times slower. Leaving it
// uncompressed forever would make a table's size depend on its history, so replicas would disagree
// about it. As a compromise, a string stays uncompressed while it is being edited. It is
// recompressed when the edits stop (see compressEdited), or when the space is needed for other
// edited strings (see recordEdit).
type editedStrings struct {
	queue []string // stored keys, in the order in which they will be examined
	state map[string]*editedString
	bytes int // the sum of editedString.bytes
}

type editedString struct {
	bytes  int  // size of the key, the value and this record
	recent bool // edited since it was last examined
}

const (
	editedOverhead = 64 // approximate bytes of bookkeeping per string
	// Edited strings may use up to 1/editedShare of a shard's data size, or minEditedBytes if that
	// is larger.
	editedShare    = 64
	minEditedBytes = compression.MaxValueBytes
)

// recordEdit records that the string at the given stored key is being edited and will have the
// given length. It may compress other strings to stay within the size limit.
func (s *Stripe) recordEdit(key []byte, length int) {
	edited := &s.shard.edited
	state := edited.state[string(key)]
	size := editedOverhead + len(key) + length
	if state == nil {
		limit := max(int(s.shard.data()/editedShare), minEditedBytes)
		for len(edited.queue) > 0 && edited.bytes+size > limit {
			s.compressOldestEdited()
		}
		if edited.state == nil {
			edited.state = map[string]*editedString{}
		}
		name := string(key)
		state = new(editedString)
		edited.state[name] = state
		edited.queue = append(edited.queue, name)
	}
	edited.bytes += size - state.bytes
	*state = editedString{bytes: size, recent: true}
}

// compressOldestEdited removes the first key from the queue, and compresses its value if it is
// still an uncompressed string. This does not count as a write. The contents do not change, so
// views and trackers are not notified.
func (s *Stripe) compressOldestEdited() {
	d := s.shard
	name := d.edited.queue[0]
	d.edited.queue = d.edited.queue[1:]
	d.edited.bytes -= d.edited.state[name].bytes
	delete(d.edited.state, name)

	// Lookups take the key as callers see it, whose database prefix differs from the stored one
	// after a SWAPDB.
	key := d.layout.callerKey([]byte(name))
	f, ok := d.find(s.table.Hash(key), key)
	if !ok || d.block(f.ref).compressed() {
		return
	}
	m := d.block(f.ref).header().Meta
	if value := s.storedForm(d.block(f.ref).value(), &m); m.compressed {
		// The value is already compressed, so replace must store it as is.
		m.verbatim = true
		s.replace(&f, value, m)
	}
}

// compressEdited compresses the strings that have not been edited since the previous call. It
// releases the stripe lock after each string.
func (t *Table) compressEdited() {
	for i := range t.stripes {
		s := &t.stripes[i]
		s.Lock()
		for left := len(s.shard.edited.queue); left > 0 && len(s.shard.edited.queue) > 0; left-- {
			edited := &s.shard.edited
			if oldest := edited.state[edited.queue[0]]; oldest.recent {
				// Give the string a second chance by moving it to the back of the queue.
				oldest.recent = false
				edited.queue = append(edited.queue[1:], edited.queue[0])
			} else {
				s.compressOldestEdited()
			}
			s.Unlock()
			s.Lock()
		}
		s.Unlock()
	}
}
