package store

import "github.com/prakashpandey/vegadb/internal/base/compression"

// editedStrings tracks the strings of a shard that are plain only because Append, WriteAt or Edit has changed them.
//
// Compressing a string after each edit would make SETBIT hundreds of times slower. Leaving it plain forever would
// make a table's size depend on its history, so that replicas disagree. So a string stays plain while it is being
// edited, and is compressed again when the edits pause or when other edited strings need its place.
type editedStrings struct {
	queue []string // the keys as the shard stores them, in the order in which they are examined
	state map[string]*editedString
	bytes int // the sum of editedString.bytes
}

type editedString struct {
	bytes  int  // of the key, the value and this record
	recent bool // the string has been edited since it was last examined
}

const (
	editedOverhead = 64 // bytes
	// The edited strings may take 1/editedShare of a shard's data, or minEditedBytes if that is more.
	editedShare    = 64
	minEditedBytes = compression.MaxValueBytes
)

// noteEdit records that the string at a stored key is edited, and has this length afterwards. It may compress other
// strings.
func (s *Stripe) noteEdit(key []byte, length int) {
	edited := &s.shard.edited
	state := edited.state[string(key)]
	size := editedOverhead + len(key) + length
	if state == nil {
		allowed := max(int(s.shard.data()/editedShare), minEditedBytes)
		for len(edited.queue) > 0 && edited.bytes+size > allowed {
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

// compressOldestEdited removes the first key from the queue, and compresses its value if it is still a plain string.
// That is not a write: the content stays the same, so views and trackers need not know.
func (s *Stripe) compressOldestEdited() {
	d := s.shard
	name := d.edited.queue[0]
	d.edited.queue = d.edited.queue[1:]
	d.edited.bytes -= d.edited.state[name].bytes
	delete(d.edited.state, name)

	key := d.layout.shown([]byte(name))
	f, ok := d.find(s.table.Hash(key), key)
	if !ok || d.block(f.ref).compressed() {
		return
	}
	m := d.block(f.ref).header().Meta
	if value := s.storedForm(d.block(f.ref).value(), &m); m.compressed {
		m.verbatim = true
		s.replace(&f, value, m)
	}
}

// compressEdited compresses the strings that have not been edited since its previous call. It holds a lock for one
// string at a time.
func (t *Table) compressEdited() {
	for i := range t.stripes {
		s := &t.stripes[i]
		s.Lock()
		for left := len(s.shard.edited.queue); left > 0 && len(s.shard.edited.queue) > 0; left-- {
			edited := &s.shard.edited
			if oldest := edited.state[edited.queue[0]]; oldest.recent {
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
