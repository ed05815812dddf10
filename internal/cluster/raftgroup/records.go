package raftgroup

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file defines the records that a replica writes to the node's write-ahead log, and their
// encodings. Recovery reads them back at startup.

var le = binary.LittleEndian

// Log record types. These values are part of the on-disk format and must never change their
// meaning. The first three types are entries in a group's Raft log and have an index. The remaining
// types that describe the replica's state have index 0, except for RecordReset.
const (
	// RecordEntry is an entry that contains a command. The payload is encoded by package command,
	// or by package meta for the meta group.
	RecordEntry uint8 = 1
	// RecordConf is an entry that changes the group's configuration. The payload is a raftpb.ConfChangeV2.
	RecordConf uint8 = 2
	// RecordEmpty is an empty entry, such as the no-op that a leader appends at the start of its
	// term.
	RecordEmpty uint8 = 3
	// RecordState stores the replica's hard state. It is written only by groups that use Raft, and
	// not by the groups on a standalone node.
	RecordState uint8 = 4
	// RecordReset records that a snapshot from the leader has replaced the replica's state. It
	// invalidates all earlier entries.
	RecordReset uint8 = 5
	// RecordGone is a tombstone, which records that the replica was removed from its group and its
	// data deleted. No replica with the same or a lower ID may be created again.
	RecordGone uint8 = 6
	// RecordFork is the first record of a replica that was created by a split and has no snapshot.
	// It serves as the replica's first hard state, and identifies the parent group from whose log
	// recovery rebuilds the initial data.
	RecordFork uint8 = 7
	// StandaloneRecordJoined is a RecordEntry on a standalone node whose write continues in the
	// next record, which belongs to another partition. The change log uses this link. The type is
	// never sent to peers (see Unjoin).
	StandaloneRecordJoined uint8 = 8
	// RecordStandalone records that a group that has only ever had one replica no longer uses Raft.
	// It follows a hard state that commits all entries, and later entries are committed without a
	// hard state. The type is never sent to peers.
	RecordStandalone uint8 = 9
)

// Unjoin converts a StandaloneRecordJoined into a RecordEntry in place, and reports whether it did
// so. Records read from the log must be passed to Unjoin before any other function in this package.
func Unjoin(rec *wal.Record) (joined bool) {
	joined = rec.Type == StandaloneRecordJoined
	if joined {
		rec.Type = RecordEntry
	}
	return joined
}

// IsEntry reports whether records of the given type are entries in a group's Raft log.
func IsEntry(recordType uint8) bool { return recordType >= RecordEntry && recordType <= RecordEmpty }

// HardState is the state that a replica must persist before it responds to a message: its current
// term, its vote in that term, and the commit index.
type HardState struct {
	Replica uint64 // the replica's own ID
	Term    uint64
	Vote    uint64 // ID of the replica voted for, or 0
	Commit  uint64
}

// hardStateBytes is the payload size of a RecordState, which holds the replica ID, the vote and the
// commit index. The term is stored in the record's Term field.
const hardStateBytes = 24

// StateRecord returns a RecordState that stores h.
func StateRecord(group uint32, h HardState) wal.Record {
	b := le.AppendUint64(make([]byte, 0, hardStateBytes), h.Replica)
	b = le.AppendUint64(b, h.Vote)
	b = le.AppendUint64(b, h.Commit)
	return wal.Record{Group: group, Type: RecordState, Term: h.Term, Payload: b}
}

func decodeHardState(rec *wal.Record) (HardState, error) {
	if len(rec.Payload) != hardStateBytes {
		return HardState{}, fmt.Errorf("group %d: hard state record in the log has %d bytes, want %d",
			rec.Group, len(rec.Payload), hardStateBytes)
	}
	return HardState{
		Replica: le.Uint64(rec.Payload),
		Term:    rec.Term,
		Vote:    le.Uint64(rec.Payload[8:]),
		Commit:  le.Uint64(rec.Payload[16:]),
	}, nil
}

// resetBytes is the payload size of a RecordReset, which holds the snapshot's index. The snapshot's
// term is stored in the record's Term field.
const resetBytes = 8

// ResetRecord returns a RecordReset for an installed snapshot with the given index and term. The
// record's Index is set to the snapshot's index, which tells the log that the entries from that
// index on are replaced.
func ResetRecord(group uint32, index, term uint64) wal.Record {
	return wal.Record{
		Group:   group,
		Type:    RecordReset,
		Term:    term,
		Index:   index,
		Payload: le.AppendUint64(nil, index),
	}
}

// GoneRecord returns a RecordGone for a removed replica.
func GoneRecord(group uint32, replica uint64) wal.Record {
	return wal.Record{Group: group, Type: RecordGone, Payload: le.AppendUint64(nil, replica)}
}

// decodeNumber decodes a payload that consists of one uint64, which is the snapshot index in a
// RecordReset and the replica ID in a RecordGone.
func decodeNumber(rec *wal.Record) (uint64, error) {
	if len(rec.Payload) != resetBytes {
		return 0, wrongSizeError(rec, resetBytes)
	}
	return le.Uint64(rec.Payload), nil
}

func wrongSizeError(rec *wal.Record, want int) error {
	return fmt.Errorf("group %d: log record of type %d has %d bytes, want %d",
		rec.Group, rec.Type, len(rec.Payload), want)
}

// Origin is the content of a RecordFork. It describes the split that created a replica.
type Origin struct {
	Parent      uint32 // the group that was split
	Term, Index uint64 // position of the split in the parent's log
	Replica     uint64
}

// originBytes is the payload size of a RecordFork, which holds the parent (uint32), the index
// (uint64) and the replica ID (uint64). The term is stored in the record's Term field.
const originBytes = 20

// ForkRecord returns a RecordFork, the first record of a replica that a split creates without a
// snapshot.
func ForkRecord(group uint32, o Origin) wal.Record {
	b := le.AppendUint32(make([]byte, 0, originBytes), o.Parent)
	b = le.AppendUint64(b, o.Index)
	b = le.AppendUint64(b, o.Replica)
	return wal.Record{Group: group, Type: RecordFork, Term: o.Term, Payload: b}
}

// DecodeOrigin decodes a RecordFork.
func DecodeOrigin(rec *wal.Record) (Origin, error) {
	if len(rec.Payload) != originBytes {
		return Origin{}, wrongSizeError(rec, originBytes)
	}
	return Origin{
		Parent:  le.Uint32(rec.Payload),
		Term:    rec.Term,
		Index:   le.Uint64(rec.Payload[4:]),
		Replica: le.Uint64(rec.Payload[12:]),
	}, nil
}

// pb returns the entry in Raft's format.
func (e *Entry) pb() *raftpb.Entry {
	kind := raftpb.EntryNormal
	if e.Type == RecordConf {
		kind = raftpb.EntryConfChangeV2
	}
	return &raftpb.Entry{Type: kind.Enum(), Term: &e.Term, Index: &e.Index, Data: e.Payload}
}

// recordType returns the log's record type for an entry.
func recordType(e *raftpb.Entry) uint8 {
	switch {
	case e.GetType() == raftpb.EntryConfChangeV2:
		return RecordConf
	case len(e.Data) == 0:
		return RecordEmpty
	}
	return RecordEntry
}
