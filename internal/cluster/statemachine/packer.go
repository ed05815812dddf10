package statemachine

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// EntryPacker is the raftgroup.Packer of a group. It keeps the timestamps of a leader's entries from going back,
// begins the leader's timeline, and lets writes share an entry (shared.go). Only the loop of the Raft groups
// uses it.
type EntryPacker struct {
	c       PackerConfig
	applier *command.Applier // finds the keys of proposals
	logTime int64            // of the newest entry in the log, or on its way there
}

// PackerConfig configures an EntryPacker. The meta group needs only the first two fields.
type PackerConfig struct {
	// LogTime returns the log time of the applied state, in unix ms. It is called when the state was loaded.
	LogTime func() int64
	// TimestampAt is the position of the timestamp in an entry: 8 bytes, little-endian.
	TimestampAt int
	// Timeline is the timeline that the replica begins whenever it becomes the leader; 0: none.
	Timeline changelog.Timeline
	// SharedBytes is the largest size of an entry that several writes share. Commands finds their keys, and
	// Refusal is raftgroup.Machine.Refusal, for a write that is refused alone.
	SharedBytes int
	Commands    *command.Table
	Refusal     func(reason error) error
}

// NewPacker returns the packer of a group.
func NewPacker(c PackerConfig) *EntryPacker {
	return &EntryPacker{c: c, applier: command.NewApplier(c.Commands)}
}

// Restored takes the log time from the state.
func (k *EntryPacker) Restored() { k.logTime = k.c.LogTime() }

// Appended advances the log time. Timestamps that differ by less than the tolerance may arrive in any order,
// from the clocks of two leaders or from concurrent requests, and log time does not go back for them. A
// timestamp that is far behind means that a wrong clock was corrected.
func (k *EntryPacker) Appended(entry []byte) {
	if len(entry) < k.c.TimestampAt+8 {
		return
	}
	at := int64(binary.LittleEndian.Uint64(entry[k.c.TimestampAt:]))
	if at > k.logTime || k.logTime-at > monoclock.Tolerance {
		k.logTime = at
	}
}

// Pack raises the timestamps of proposals to the log time, and combines those that may share an entry.
func (k *EntryPacker) Pack(proposals []raftgroup.Proposal) []raftgroup.Proposal {
	for _, p := range proposals {
		k.Appended(p.Entry)
		binary.LittleEndian.PutUint64(p.Entry[k.c.TimestampAt:], uint64(k.logTime))
	}
	return k.share(proposals)
}

// FirstEntry returns the entry that begins a new leader's timeline.
func (k *EntryPacker) FirstEntry() []byte {
	if k.c.Timeline == 0 {
		return nil
	}
	entry := command.AppendTimeline(command.Begin(nil), uint32(k.c.Timeline))
	command.SetTimestamp(entry, k.logTime)
	return entry
}

// Classify is raftgroup.Options.Classify for the entries of partitions.
func Classify(entry []byte) raftgroup.Traits {
	_, splits := command.SplitOf(entry)
	message, isMessage := command.TransactionOf(entry)
	return raftgroup.Traits{
		Exclusive: splits,
		// Locks stop reads, too, so a Finish or a Fence must not wait for space. They are few, because no batch
		// is prepared on a full disk.
		Essential: isMessage && !txn.IsPrepare(message),
		// The coordinator reads the keys of its next batch from its own replica, which may be a follower.
		Urgent: isMessage,
		// The meta group records a split. Without its Fence, partition 0 would not start the recovery of batches.
		Durable: splits || (isMessage && txn.IsFence(message)),
	}
}

// Sideloads returns the ops of a record that lend or take sideloaded values.
func Sideloads(rec *wal.Record) []command.Sideload {
	if rec.Group == 0 || rec.Type != raftgroup.RecordEntry {
		return nil
	}
	return command.Sideloads(rec.Payload)
}
