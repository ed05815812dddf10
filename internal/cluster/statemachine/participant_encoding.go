package statemachine

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file encodes a group's two-phase commit state for snapshots, so that a replica restored from
// one still holds the prepared transaction and its locks. That state has three parts:
//
//   - high is the highest transaction ID that the group has seen, and lets it reject late messages.
//     An ID consists of the coordinator's epoch and a counter.
//   - shared maps each other partition to the last committed transaction in which both took part.
//     Recovery uses it to find outcomes.
//   - prepared is the transaction, if any, that the group has voted to commit but not yet finished.
//     It holds the locked keys, the writes to apply on commit, and the replies to store for client
//     retries.

// These flags describe the prepared transaction in an encoded participant: whether there is one,
// whether it locks every key in the partition against writers, and whether it blocks all readers
// too.
const (
	flagPrepared   = 1
	flagAllKeys    = 2
	flagAllWritten = 4
)

// append encodes the participant state. Numbers are uvarints, and lists and byte strings are
// prefixed with their length.
//
//	high | shared: partition, ID | flags u8 (0 if no transaction is prepared, which ends the encoding) |
//	ID | participants | keys: key, written u8 | writes | replies | log time varint
//
// logTime is the group's replicated clock. A snapshot's own timestamp normally equals it, but
// stands still while a transaction is prepared, so that no locked key expires. The log time is
// therefore stored with the transaction.
func (s *participant) append(dst []byte, logTime int64) []byte {
	dst = binary.AppendUvarint(appendID(dst, s.high), uint64(len(s.shared)))
	for _, partition := range slices.Sorted(maps.Keys(s.shared)) {
		dst = appendID(binary.AppendUvarint(dst, uint64(partition)), s.shared[partition])
	}
	if s.prepared == nil {
		return append(dst, 0)
	}
	l := s.prepared.locks
	dst = append(dst, flagPrepared|flagIf(l.AllKeys, flagAllKeys)|flagIf(l.allWritten, flagAllWritten))
	dst = binary.AppendUvarint(appendID(dst, l.ID), uint64(len(l.Participants)))
	for _, p := range l.Participants {
		dst = binary.AppendUvarint(dst, uint64(p))
	}
	dst = binary.AppendUvarint(dst, uint64(len(l.keys)))
	for _, key := range slices.Sorted(maps.Keys(l.keys)) {
		dst = append(command.AppendBytes(dst, []byte(key)), flagIf(l.keys[key], 1))
	}
	dst = command.AppendBytes(command.AppendBytes(dst, s.prepared.writes), s.prepared.replies)
	return binary.AppendVarint(dst, logTime)
}

func appendID(dst []byte, id txn.ID) []byte { return varint.Append(dst, id.Epoch, id.Counter) }

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// participant decodes the output of participant.append. logTime is 0 if no transaction is prepared.
func (d *decoder) participant() (s participant, logTime int64) {
	s.high = d.id()
	// The participant is encoded only if high is set, so a zero value means corruption.
	if s.high.IsZero() {
		d.Fail()
	}
	s.shared = map[int]txn.ID{}
	// Count reads a list's length. Its argument is the minimum size of an element in bytes, here a
	// partition number and the two parts of an ID.
	for range d.Count(3) {
		partition := int(d.slot())
		s.shared[partition] = d.id()
	}
	flags := d.Byte()
	if flags == 0 {
		return s, 0
	}
	l := &Locks{
		ID:         d.id(),
		AllKeys:    flags&flagAllKeys != 0,
		allWritten: flags&flagAllWritten != 0,
		keys:       map[string]bool{},
	}
	for range d.Count(1) {
		l.Participants = append(l.Participants, int(d.slot()))
	}
	for range d.Count(2) {
		key := d.Bytes()
		l.keys[string(key)] = d.Byte() == 1
	}
	s.prepared = &preparedTransaction{locks: l, writes: d.entry(), replies: d.entry()}
	l.lockSessions(s.prepared.replies)
	return s, d.Signed()
}

func (d *decoder) id() txn.ID { return txn.ID{Epoch: d.Number(), Counter: d.Number()} }

// slot decodes a slot or a partition number.
func (d *decoder) slot() uint16 { return uint16(d.AtMost(ring.Slots - 1)) }

// entry decodes an entry in the format of package command and returns a copy, or nil if it is empty
// or invalid.
func (d *decoder) entry() []byte {
	b := d.Bytes()
	if len(b) == 0 {
		return nil
	}
	// An entry cannot have more ops than bytes. The count is checked because it sizes an
	// allocation.
	if len(b) < command.HeaderBytes || command.Count(b) > len(b) {
		d.Fail()
		return nil
	}
	return bytes.Clone(b)
}
