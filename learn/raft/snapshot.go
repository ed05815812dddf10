package raft

import (
	"cmp"
	"slices"
)

// This file contains the framework's support for snapshots in step 16. The student's Snapshots part
// decides when to take or install a snapshot. The node then discards the entries that it covers,
// restores the table, and saves the snapshot to disk.

const (
	// MaxApplied is the maximum number of applied entries that may remain in the log after
	// Snapshots.Compact. It is tiny in order to keep the diagrams short. Real systems retain
	// thousands of entries.
	MaxApplied = 4
	// Discarded is the term of the markers that take the place of log entries covered by a
	// snapshot.
	Discarded = -1
)

// Snapshot replaces the log entries up to and including Index. Snapshots can be compared with ==.
// Until a node takes or receives its first snapshot, the Index of its Snapshot is 0.
type Snapshot struct {
	Index, Term int           // the index and the term of the last entry that the snapshot covers
	Table       string        // the encoded table after that entry was applied
	Sessions    string        // the sessions at the same point, encoded in any format that you choose
	Config      Configuration // the configuration at Index; filled in by Node
}

// compact lets the snapshot part take a snapshot, and discards the entries that the new snapshot
// covers.
func (n *Node) compact() {
	current := n.Snapshot
	snapshot, taken := n.snapshots.Compact(n.applied, n.config.Table)
	// Undo any change that Compact made to the field, because Membership.At below still needs the
	// current snapshot. Only the returned snapshot counts.
	n.Snapshot = current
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

// filterIncoming passes a message through the snapshot part. If the part installs a snapshot,
// filterIncoming loads it.
func (n *Node) filterIncoming(m Message) Message {
	before := n.Snapshot
	m = n.snapshots.Incoming(m)
	if n.Snapshot != before {
		n.discardEntries()
		n.loadSnapshot()
	}
	return m
}

// discardEntries overwrites the entries covered by the snapshot with markers, and extends the log
// if it ends before the snapshot does. A real log would free the memory and subtract an offset from
// every index. Using markers instead lets the code from steps 11 to 13 continue to use Log[i] for
// the entry with index i.
//
// For example, a snapshot at index 3 turns a log with the terms [0 1 1 2 2] into [0 -1 -1 2 2].
// Log[0] is always a placeholder. The snapshot's last entry keeps its term, because elections and
// the next Append compare against it.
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

// loadSnapshot restores the table and the sessions from the snapshot if it is ahead of the applied
// index.
func (n *Node) loadSnapshot() {
	if n.Snapshot.Index > n.applied {
		n.config.Restore(n.Snapshot.Table)
		n.snapshots.Restore(n.Snapshot.Sessions)
		n.applied = n.Snapshot.Index
	}
}

// recoverSnapshot combines the snapshot on disk with the log that the storage part recovered, which
// contains only the entries after the snapshot.
func (n *Node) recoverSnapshot() {
	n.Snapshot = n.config.Snapshot
	if n.Snapshot.Index == 0 {
		n.Snapshot.Config.Voters = cmp.Or(n.config.Voters, n.allNodes())
	}
	n.savedSnapshot = n.Snapshot
	// Pad the front of the log, so that each recovered entry returns to its real index.
	n.Log = append(make([]Entry, n.Snapshot.Index), n.Log...)
	n.discardEntries()
	n.Commit = n.Snapshot.Index
}

// stateAfterSnapshot returns the state for the storage part to save. The returned log contains only
// the placeholder and the entries after the snapshot, so the storage from step 13 does not need to
// know about snapshots.
func (n *Node) stateAfterSnapshot() State {
	state := n.State
	if n.Snapshot.Index > 0 {
		state.Log = append([]Entry{{}}, n.retainedEntries()...)
	}
	return state
}

// saveSnapshot replaces the disk's contents with the snapshot and a single record that holds the
// rest of the state. It obtains that record from a new storage part, which assumes that the disk is
// empty.
func (n *Node) saveSnapshot() {
	n.storage = n.config.Parts.Storage()
	n.storage.Recover(nil)
	// The term is not 0, so Changes always reports a change.
	record, _ := n.storage.Changes(n.stateAfterSnapshot())
	n.config.SaveSnapshot(n.Snapshot, record)
	n.savedSnapshot = n.Snapshot
}
