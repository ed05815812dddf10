package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// memLog implements raft.Storage. It holds the in-memory suffix of a group's log, which consists of
// all unapplied entries and some recently applied ones. Raft never reads any other log. Followers
// that need older entries are served from the on-disk log (see catchup.go).
//
// An entry is added as soon as Raft asks for it to be persisted. Raft does not read it from here
// until the node has reported it as durable.
type memLog struct {
	hard    raftpb.HardState
	offset  uint64 // index just before entries[0]
	entries []*raftpb.Entry
	bytes   int64 // sum of entryBytes over entries
	// onDisk holds the terms of the entries up to offset. All entries in this range except the
	// first can be read from disk.
	onDisk Terms
	// newestTerm is the term of the last entry, and newestFrom is the first index in that term.
	// Raft looks up terms very frequently, mostly for recent entries, and caching them here avoids
	// dereferencing the entry.
	newestTerm, newestFrom uint64
	// applied returns the index, term and configuration that a snapshot taken now would have.
	applied func() (index, term uint64, conf *raftpb.ConfState)
}

var _ raft.Storage = (*memLog)(nil)

// entryOverhead is the approximate memory used by an entry, excluding its payload.
const entryOverhead = 150

func entryBytes(e *raftpb.Entry) int64 { return int64(len(e.Data)) + entryOverhead }

// InitialState returns the hard state and the configuration with which Raft starts.
func (l *memLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	_, _, conf := l.applied()
	return &l.hard, conf, nil
}

func (l *memLog) last() uint64 { return l.offset + uint64(len(l.entries)) }

func (l *memLog) lastTerm() uint64 {
	term, _ := l.Term(l.last()) // cannot fail for the last index
	return term
}

// LastIndex returns the index of the newest entry.
func (l *memLog) LastIndex() (uint64, error) { return l.last(), nil }

// FirstIndex returns the index of the oldest entry in memory.
func (l *memLog) FirstIndex() (uint64, error) { return l.offset + 1, nil }

// Term returns the term of the entry at index, which must be in the range [FirstIndex()-1,
// LastIndex()].
func (l *memLog) Term(index uint64) (uint64, error) {
	switch {
	case index < l.offset:
		return 0, raft.ErrCompacted
	case index == l.offset:
		return l.onDisk.at(index), nil
	case index > l.last():
		return 0, raft.ErrUnavailable
	case index >= l.newestFrom:
		return l.newestTerm, nil
	}
	return l.entries[index-l.offset-1].GetTerm(), nil
}

// Entries returns the entries in the range [lo, hi). It limits their total size to maxBytes, but
// always returns at least one entry.
func (l *memLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	switch {
	case lo <= l.offset:
		return nil, raft.ErrCompacted
	case hi > l.last()+1:
		return nil, raft.ErrUnavailable
	}
	entries, _ := limitSize(l.entries[lo-l.offset-1:hi-l.offset-1], maxBytes)
	return entries, nil
}

// limitSize returns the longest prefix of entries that fits in maxBytes, along with its size. The
// first entry is always included.
func limitSize(entries []*raftpb.Entry, maxBytes uint64) (prefix []*raftpb.Entry, bytes int64) {
	for i, e := range entries {
		if i > 0 && uint64(bytes+entryBytes(e)) > maxBytes {
			return entries[:i:i], bytes
		}
		bytes += entryBytes(e)
	}
	return slices.Clip(entries), bytes
}

// Snapshot returns the metadata for a snapshot of the current applied state. The snapshot's
// contents are transferred separately, outside of Raft messages.
func (l *memLog) Snapshot() (*raftpb.Snapshot, error) {
	index, term, conf := l.applied()
	if index == 0 {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: &index, Term: &term, ConfState: conf}}, nil
}

// append adds entries to the log, replacing any existing entries at or after the first new index.
func (l *memLog) append(entries []*raftpb.Entry) {
	// Skip entries that were already compacted. They are committed, so they cannot have changed.
	for len(entries) > 0 && entries[0].GetIndex() <= l.offset {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return
	}
	keep := int(entries[0].GetIndex() - l.offset - 1)
	for _, e := range l.entries[keep:] {
		l.bytes -= entryBytes(e)
	}
	// Force a reallocation when overwriting entries, because Raft may still reference the old
	// slice.
	if keep < len(l.entries) {
		l.entries = l.entries[:keep:keep]
	}
	l.entries = append(l.entries, entries...)
	for _, e := range entries {
		l.bytes += entryBytes(e)
		if term := e.GetTerm(); term != l.newestTerm {
			l.newestTerm = term
			l.newestFrom = e.GetIndex()
		}
	}
}

// keepNewest returns the index up to which the log should be compacted. It starts at upTo and
// lowers the index until about half of keepBytes would remain in memory. It never retains a large
// entry to reach that amount, because one large entry per group would add up to too much memory.
func (l *memLog) keepNewest(upTo uint64, keepBytes int64) uint64 {
	kept := int64(0)
	// First count the entries after upTo, which stay in any case.
	for at := l.last(); at > upTo && kept < keepBytes; at-- {
		kept += entryBytes(l.entries[at-l.offset-1])
	}
	for ; upTo > l.offset && kept < keepBytes/2; upTo-- {
		kept += entryBytes(l.entries[upTo-l.offset-1])
		if kept > keepBytes {
			break
		}
	}
	return upTo
}

// compact discards the entries up to and including index.
func (l *memLog) compact(index uint64) {
	if index <= l.offset {
		return
	}
	n := int(index - l.offset)
	for _, e := range l.entries[:n] {
		l.onDisk.add(e.GetIndex(), e.GetTerm())
		l.bytes -= entryBytes(e)
	}
	rest := l.entries[n:]
	// Most entries are being discarded, so copy the rest to release the old array.
	if n >= len(rest) {
		rest = append(make([]*raftpb.Entry, 0, len(rest)+16), rest...)
	}
	l.entries = rest
	l.offset = index
}

// reset empties the log after a snapshot with the given index and term has been installed.
func (l *memLog) reset(index, term uint64) {
	l.entries = nil
	l.bytes = 0
	l.offset = index
	l.onDisk.reset(index, term)
	l.newestTerm = term
	l.newestFrom = index
}
