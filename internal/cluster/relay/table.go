package relay

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Entry is the state that a node has reported. Boot identifies the process that reported it, so
// that a restart can be detected.
type Entry struct {
	Node  ring.NodeID
	Boot  uint64
	State []byte
}

// Cursor records how much of the relay's table a node has received: all changes to the table
// identified by Source, up to and including Version. A new relay creates a table with a different
// Source, which causes every node to receive all entries again.
type Cursor struct{ Source, Version uint64 }

// Report is the message in which a node sends its state to the relay.
type Report struct {
	Cursor Cursor
	State  []byte
}

// Update carries the changes made to the table identified by Source after version From, up to and
// including version To.
type Update struct {
	Source, From, To uint64
	// Silent lists all members from which the relay is not receiving reports. Every update carries
	// the full list.
	Silent  []ring.NodeID
	Entries []Entry
}

// After returns the cursor that results from applying u. complete is false if the node has missed
// an earlier update or has already received a later one. In that case the cursor does not advance,
// so the reply to the node's next report fills any gap. An update from a different table first
// resets the cursor to version 0 of that table.
func (c Cursor) After(u *Update) (next Cursor, complete bool) {
	if c.Source != u.Source {
		c = Cursor{Source: u.Source}
	}
	if u.From > c.Version || u.To < c.Version {
		return c, false
	}
	return Cursor{u.Source, u.To}, true
}

// Table holds the latest state that each node has reported to the relay, which is the node that
// collects these reports and redistributes them to the whole cluster. Each entry is stamped with
// the version at which it last changed, so the relay can send a node only what it is missing. A
// Table is not safe for concurrent use.
type Table struct {
	source    uint64
	version   uint64 // incremented on every change
	published uint64 // version at the last call to Publish
	entries   []versioned
	silent    []ring.NodeID
}

// versioned is an Entry together with the table version at which it last changed.
type versioned struct {
	Entry
	version uint64
}

// NewTable returns an empty table. source must be different for every table.
func NewTable(source uint64) *Table { return &Table{source: source} }

// Source returns the source that was passed to [NewTable].
func (t *Table) Source() uint64 { return t.source }

// Set stores a copy of e, replacing the node's previous entry. The version advances only if the
// entry has changed.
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

// SetMembers records which members are silent. It removes their entries, which may be stale, along
// with the entries of nodes that are no longer members. The table retains the silent slice.
func (t *Table) SetMembers(isMember func(ring.NodeID) bool, silent []ring.NodeID) {
	if !slices.Equal(silent, t.silent) {
		t.silent = silent
		t.version++
	}
	t.entries = slices.DeleteFunc(t.entries, func(v versioned) bool {
		return !isMember(v.Node) || slices.Contains(silent, v.Node)
	})
}

// Heard removes a node from the list of silent members.
func (t *Table) Heard(node ring.NodeID) {
	if i := slices.Index(t.silent, node); i >= 0 {
		// Copy the list, because earlier updates still refer to the old slice.
		t.silent = slices.Concat(t.silent[:i], t.silent[i+1:])
		t.version++
	}
}

// Since returns the changes that a node with cursor c has not received yet. The update shares
// memory with the table, so the caller must not modify it.
func (t *Table) Since(c Cursor) Update {
	u := Update{Source: t.source, To: t.version, Silent: t.silent}
	// A cursor for another table says nothing about this one, so From stays 0 and all entries are
	// sent.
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

// Publish returns the changes made since the previous call, for broadcasting to all nodes. It
// returns false if nothing has changed.
func (t *Table) Publish() (Update, bool) {
	if t.published == t.version {
		return Update{}, false
	}
	u := t.Since(Cursor{t.source, t.published})
	t.published = t.version
	return u, true
}
