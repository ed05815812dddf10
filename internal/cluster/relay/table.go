package relay

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Entry is the state that one process of a node has reported.
type Entry struct {
	Node  ring.NodeID
	Boot  uint64
	State []byte
}

// Cursor names the changes that a node has received: those of the table Source, up to Version. A new relay has
// a new table with another Source, so nodes then get all entries again.
type Cursor struct{ Source, Version uint64 }

// Report is a node's message to the relay.
type Report struct {
	Cursor Cursor
	State  []byte
}

// Update has the changes of the table Source after the version From, up to the version To.
type Update struct {
	Source, From, To uint64
	Silent           []ring.NodeID // all members from which the relay gets no reports, in every update
	Entries          []Entry
}

// After returns the cursor after an update. complete is false if the node has missed an earlier update, or
// already has a later one. The cursor then stays, so that the answer to the node's next report fills the gap.
func (c Cursor) After(u *Update) (next Cursor, complete bool) {
	if c.Source != u.Source {
		c = Cursor{Source: u.Source}
	}
	if u.From > c.Version || u.To < c.Version {
		return c, false
	}
	return Cursor{u.Source, u.To}, true
}

// Table has the newest state of each node. It is not safe for concurrent use.
type Table struct {
	source    uint64
	version   uint64 // increases with each change
	published uint64 // version at the last call of News
	entries   []versioned
	silent    []ring.NodeID
}

type versioned struct {
	Entry
	version uint64
}

// NewTable returns an empty table. No other table may have the same source.
func NewTable(source uint64) *Table { return &Table{source: source} }

// Source returns the argument of [NewTable].
func (t *Table) Source() uint64 { return t.source }

// Set stores a copy of an entry.
func (t *Table) Set(e Entry) {
	i, found := slices.BinarySearchFunc(t.entries, e.Node, func(v versioned, node ring.NodeID) int {
		return v.Node.Compare(node)
	})
	if !found {
		t.entries = slices.Insert(t.entries, i, versioned{})
	} else if old := &t.entries[i]; old.Boot == e.Boot && bytes.Equal(old.State, e.State) {
		return
	}
	t.version++
	e.State = slices.Clone(e.State)
	t.entries[i] = versioned{e, t.version}
}

// SetMembers records which members are silent, and keeps that slice. It removes the entries of these
// members, which may be outdated, and those of nodes that are no members.
func (t *Table) SetMembers(isMember func(ring.NodeID) bool, silent []ring.NodeID) {
	if !slices.Equal(silent, t.silent) {
		t.silent = silent
		t.version++
	}
	t.entries = slices.DeleteFunc(t.entries, func(v versioned) bool {
		return !isMember(v.Node) || slices.Contains(silent, v.Node)
	})
}

// Heard removes a node from the silent members.
func (t *Table) Heard(node ring.NodeID) {
	if i := slices.Index(t.silent, node); i >= 0 {
		t.silent = slices.Concat(t.silent[:i], t.silent[i+1:]) // earlier updates use the old slice
		t.version++
	}
}

// Since returns the changes that a node with this cursor lacks. The caller must not change them.
func (t *Table) Since(c Cursor) Update {
	u := Update{Source: t.source, To: t.version, Silent: t.silent}
	if c.Source == t.source {
		u.From = min(c.Version, t.version)
	}
	for i := range t.entries {
		if v := &t.entries[i]; v.version > u.From {
			u.Entries = append(u.Entries, v.Entry)
		}
	}
	return u
}

// News returns the changes since the last call, and false if there are none.
func (t *Table) News() (Update, bool) {
	if t.published == t.version {
		return Update{}, false
	}
	u := t.Since(Cursor{t.source, t.published})
	t.published = t.version
	return u, true
}
