package raftgroup

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

var le = binary.LittleEndian

// The types of log records. They are part of the log's format: a number never changes its meaning. The
// first three are entries of a group's log and have an index. The others describe the replica and have
// index 0, except RecordReset.
const (
	// RecordEntry is an entry with a command: encoded by package command, or by package meta for group 0.
	RecordEntry uint8 = 1
	// RecordConf is an entry that changes the group's configuration. The payload is a raftpb.ConfChangeV2.
	RecordConf uint8 = 2
	// RecordEmpty is the empty entry with which a leader begins its term.
	RecordEmpty uint8 = 3
	// RecordState is the replica's hard state. Only groups that use Raft have this record; the groups of a
	// standalone node do not.
	RecordState uint8 = 4
	// RecordReset records that a snapshot from the leader has replaced the replica's state. Entries before
	// it no longer count.
	RecordReset uint8 = 5
	// RecordGone records that the replica was removed from its group and its data deleted. A replica with
	// this id or a lower one must not come back.
	RecordGone uint8 = 6
	// RecordFork is the first record of a replica that begins without a snapshot, after a split. It stands for
	// its first hard state, and names the group from whose log recovery gets its first data.
	RecordFork uint8 = 7
	// StandaloneRecordJoined is a RecordEntry of a single node whose write goes on in the next record, of another
	// partition. The change log needs that link. Peers never see it: see Unjoin.
	StandaloneRecordJoined uint8 = 8
	// RecordStandalone records that the only replica that a group ever had no longer uses Raft. It follows a hard
	// state that commits all entries, and later entries need none. Peers never see it.
	RecordStandalone uint8 = 9
)

// Unjoin changes a StandaloneRecordJoined from the log to a RecordEntry, and reports whether it was one. All other
// functions expect that.
func Unjoin(rec *wal.Record) (joined bool) {
	joined = rec.Type == StandaloneRecordJoined
	if joined {
		rec.Type = RecordEntry
	}
	return joined
}

// IsEntry reports whether records of this type are entries of a group's log.
func IsEntry(recordType uint8) bool { return recordType >= RecordEntry && recordType <= RecordEmpty }

// HardState is the state that a replica must have on disk before it answers a message: its term, its vote
// in that term, and the commit index.
type HardState struct {
	Replica uint64 // id of the replica
	Term    uint64
	Vote    uint64 // replica that got the vote; 0: none
	Commit  uint64
}

// hardStateBytes is the payload size of RecordState: replica, vote and commit index. The term is the term
// of the record.
const hardStateBytes = 24

// StateRecord returns the record of a hard state.
func StateRecord(group uint32, h HardState) wal.Record {
	b := le.AppendUint64(make([]byte, 0, hardStateBytes), h.Replica)
	b = le.AppendUint64(b, h.Vote)
	b = le.AppendUint64(b, h.Commit)
	return wal.Record{Group: group, Type: RecordState, Term: h.Term, Payload: b}
}

func decodeHardState(rec *wal.Record) (HardState, error) {
	if len(rec.Payload) != hardStateBytes {
		return HardState{}, fmt.Errorf("group %d: hard state of %d bytes in the log, want %d",
			rec.Group, len(rec.Payload), hardStateBytes)
	}
	return HardState{
		Replica: le.Uint64(rec.Payload),
		Term:    rec.Term,
		Vote:    le.Uint64(rec.Payload[8:]),
		Commit:  le.Uint64(rec.Payload[16:]),
	}, nil
}

// resetBytes is the payload size of RecordReset, which holds the snapshot's index. The snapshot's term is
// the term of the record.
const resetBytes = 8

// ResetRecord returns the record of an installed snapshot with this index and term. The record has the
// snapshot's index, so that the log knows that it replaces the entries from there on.
func ResetRecord(group uint32, index, term uint64) wal.Record {
	return wal.Record{
		Group:   group,
		Type:    RecordReset,
		Term:    term,
		Index:   index,
		Payload: le.AppendUint64(nil, index),
	}
}

// GoneRecord returns the record of a removed replica.
func GoneRecord(group uint32, replica uint64) wal.Record {
	return wal.Record{Group: group, Type: RecordGone, Payload: le.AppendUint64(nil, replica)}
}

func decodeNumber(rec *wal.Record) (uint64, error) {
	if len(rec.Payload) != resetBytes {
		return 0, wrongSize(rec, resetBytes)
	}
	return le.Uint64(rec.Payload), nil
}

func wrongSize(rec *wal.Record, want int) error {
	return fmt.Errorf("group %d: log record of type %d has %d bytes, want %d",
		rec.Group, rec.Type, len(rec.Payload), want)
}

// Origin is the content of a RecordFork.
type Origin struct {
	Parent      uint32 // the group that was split
	Term, Index uint64 // of the split
	Replica     uint64
}

// originBytes is the payload size of RecordFork: parent u32, index u64, replica u64. The term is that of
// the record.
const originBytes = 20

// ForkRecord returns the first record of a replica that begins without a snapshot.
func ForkRecord(group uint32, o Origin) wal.Record {
	b := le.AppendUint32(make([]byte, 0, originBytes), o.Parent)
	b = le.AppendUint64(b, o.Index)
	b = le.AppendUint64(b, o.Replica)
	return wal.Record{Group: group, Type: RecordFork, Term: o.Term, Payload: b}
}

// DecodeOrigin reads a RecordFork.
func DecodeOrigin(rec *wal.Record) (Origin, error) {
	if len(rec.Payload) != originBytes {
		return Origin{}, wrongSize(rec, originBytes)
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
