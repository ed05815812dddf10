package raft

import (
	"cmp"
	"slices"
)

const (
	// MaxApplied is the largest number of applied entries that a log may still hold after Snapshots.Compact.
	// It is tiny so that diagrams stay short. Real systems keep thousands.
	MaxApplied = 4
	// Discarded is the term of the markers that stand in the log where a snapshot has replaced the entries.
	Discarded = -1
)

// Snapshot replaces the entries up to and including Index. Snapshots can be compared with ==. A node that has
// never taken or received a snapshot has one with Index 0.
type Snapshot struct {
	Index, Term int           // the index and the term of the last entry that the snapshot covers
	Table       string        // the encoded table after that entry was applied
	Sessions    string        // the encoded sessions at the same moment, in a format of the student's choice
	Config      Configuration // the configuration at Index; Node fills it in
}

// compact offers the snapshots part the chance to take a snapshot.
func (n *Node) compact() {
	current := n.Snapshot
	snapshot, taken := n.snapshots.Compact(n.applied, n.config.Table)
	n.Snapshot = current // Only the result counts, and Membership.At still needs the current snapshot.
	if !taken || snapshot.Index == current.Index {
		return
	}
	snapshot.Config = current.Config
	if n.membership != nil {
		snapshot.Config = n.membership.At(snapshot.Index)
	}
	n.Snapshot = snapshot
	n.discardEntries()
}

// filterIncoming passes a message through the snapshots part, and loads the snapshot that it may have installed.
func (n *Node) filterIncoming(m Message) Message {
	before := n.Snapshot
	m = n.snapshots.Incoming(m)
	if n.Snapshot != before {
		n.discardEntries()
		n.loadSnapshot()
	}
	return m
}

// discardEntries overwrites the entries that the snapshot covers, and extends the log if it ends before the
// snapshot does. A real log would free the memory and subtract an offset from every index. The markers let the
// code of steps 11 to 13 keep using Log[i] for the entry with index i.
func (n *Node) discardEntries() {
	retained := n.retainedEntries()
	n.Log = slices.Repeat([]Entry{{Term: Discarded}}, n.Snapshot.Index+1)
	n.Log[0] = Entry{}
	n.Log[n.Snapshot.Index] = Entry{Term: n.Snapshot.Term}
	n.Log = append(n.Log, retained...)
}

// retainedEntries returns the entries after the snapshot.
func (n *Node) retainedEntries() []Entry {
	return n.Log[min(n.Snapshot.Index+1, len(n.Log)):]
}

// loadSnapshot replaces the table and the sessions, if the snapshot is ahead of them.
func (n *Node) loadSnapshot() {
	if n.Snapshot.Index > n.applied {
		n.config.Restore(n.Snapshot.Table)
		n.snapshots.Restore(n.Snapshot.Sessions)
		n.applied = n.Snapshot.Index
	}
}

// recoverSnapshot joins the snapshot on the disk with the log that the storage has recovered.
func (n *Node) recoverSnapshot() {
	n.Snapshot = n.config.Snapshot
	if n.Snapshot.Index == 0 {
		n.Snapshot.Config.Voters = cmp.Or(n.config.Voters, n.allNodes())
	}
	n.savedSnapshot = n.Snapshot
	n.Log = append(make([]Entry, n.Snapshot.Index), n.Log...)
	n.discardEntries()
	n.Commit = n.Snapshot.Index
}

// stateAfterSnapshot returns the state that the storage saves. Its log has only the placeholder and the entries
// after the snapshot, so the storage of step 13 needs to know nothing about snapshots.
func (n *Node) stateAfterSnapshot() State {
	state := n.State
	if n.Snapshot.Index > 0 {
		state.Log = append([]Entry{{}}, n.retainedEntries()...)
	}
	return state
}

// saveSnapshot replaces the contents of the disk with the snapshot and the first record of a new storage.
func (n *Node) saveSnapshot() {
	n.storage = n.config.Parts.Storage()
	n.storage.Recover(nil)
	record, _ := n.storage.Changes(n.stateAfterSnapshot()) // The term is not 0, so there is always a change.
	n.config.SaveSnapshot(n.Snapshot, record)
	n.savedSnapshot = n.Snapshot
}
