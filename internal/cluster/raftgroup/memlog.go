package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// memLog is the part of a group's log that is kept in memory: all entries that are not applied yet, and
// a few older ones. Raft reads only this log. A follower that needs more gets it from the log on disk: see
// catchup.go.
//
// An entry is added when Raft requests its append to the disk. Raft reads it from here only after
// the node has reported it as durable.
type memLog struct {
	hard    raftpb.HardState
	offset  uint64 // index of the entry before the first one that is kept
	entries []*raftpb.Entry
	bytes   int64 // size of the payloads
	// onDisk has the terms up to offset. The entries after its first one can be read from disk.
	onDisk Terms
	// newest is the term of the newest entry. newestFrom is the first index of that term. Raft asks for
	// terms very often, mostly of the last entries; this saves a memory access to the entry.
	newest, newestFrom uint64
	// applied returns the index, term and configuration that a snapshot taken now would have.
	applied func() (index, term uint64, conf *raftpb.ConfState)
}

var _ raft.Storage = (*memLog)(nil)

// entryOverhead is the approximate memory of an entry without its payload.
const entryOverhead = 150

func entryBytes(e *raftpb.Entry) int64 { return int64(len(e.Data)) + entryOverhead }

func (l *memLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	_, _, conf := l.applied()
	return &l.hard, conf, nil
}

func (l *memLog) last() uint64 { return l.offset + uint64(len(l.entries)) }

func (l *memLog) lastTerm() uint64 {
	term, _ := l.Term(l.last()) // that index is always available
	return term
}

// LastIndex returns the index of the newest entry.
func (l *memLog) LastIndex() (uint64, error) { return l.last(), nil }

// FirstIndex returns the index of the oldest entry in memory.
func (l *memLog) FirstIndex() (uint64, error) { return l.offset + 1, nil }

// Term returns the term of an entry, or of the entry before the first.
func (l *memLog) Term(index uint64) (uint64, error) {
	switch {
	case index < l.offset:
		return 0, raft.ErrCompacted
	case index == l.offset:
		return l.onDisk.at(index), nil
	case index > l.last():
		return 0, raft.ErrUnavailable
	case index >= l.newestFrom:
		return l.newest, nil
	}
	return l.entries[index-l.offset-1].GetTerm(), nil
}

// Entries returns the entries from lo to hi-1, limited to maxBytes, but at least one.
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

// limitSize returns as many of the first entries as fit into maxBytes, but at least one, and their size.
func limitSize(entries []*raftpb.Entry, maxBytes uint64) (first []*raftpb.Entry, bytes int64) {
	for i, e := range entries {
		if i > 0 && uint64(bytes+entryBytes(e)) > maxBytes {
			return entries[:i:i], bytes
		}
		bytes += entryBytes(e)
	}
	return slices.Clip(entries), bytes
}

// Snapshot returns the metadata of a snapshot that the node can make now. The contents are sent separately,
// not in Raft's messages.
func (l *memLog) Snapshot() (*raftpb.Snapshot, error) {
	index, term, conf := l.applied()
	if index == 0 {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: &index, Term: &term, ConfState: conf}}, nil
}

// append adds entries. They replace existing entries with the same or a higher index.
func (l *memLog) append(entries []*raftpb.Entry) {
	// Entries that compact has removed are committed, so they are the same.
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
	// Use a new slice when entries are replaced: Raft may still hold the old one.
	if keep < len(l.entries) {
		l.entries = l.entries[:keep:keep]
	}
	l.entries = append(l.entries, entries...)
	for _, e := range entries {
		l.bytes += entryBytes(e)
		if term := e.GetTerm(); term != l.newest {
			l.newest = term
			l.newestFrom = e.GetIndex()
		}
	}
}

// keepNewest lowers an index for compact, so that about half of keepBytes stay in memory. A large entry is
// not kept for that, because one in each group would use the memory of all groups.
func (l *memLog) keepNewest(upTo uint64, keepBytes int64) uint64 {
	kept := int64(0)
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

// compact removes the entries up to index.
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
	if n >= len(rest) { // more is removed than kept: free the old memory
		rest = append(make([]*raftpb.Entry, 0, len(rest)+16), rest...)
	}
	l.entries = rest
	l.offset = index
}

// reset empties the log after a snapshot at index and term was installed.
func (l *memLog) reset(index, term uint64) {
	l.entries = nil
	l.bytes = 0
	l.offset = index
	l.onDisk.reset(index, term)
	l.newest = term
	l.newestFrom = index
}
