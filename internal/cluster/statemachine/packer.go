package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// EntryPacker implements raftgroup.Packer, which prepares a leader's proposals for the log. It has
// three tasks:
//
//   - It keeps their timestamps from decreasing. The latest timestamp is the log time, the clock by
//     which all replicas expire keys.
//   - It builds a new leader's first entry, which records the leader's timeline (see
//     PackerConfig.Timeline).
//   - It combines small writes into one shared entry, of which they become the members, so that
//     Raft's per-entry cost is paid only once (see shared.go).
//
// It must be used only from the goroutine that runs Raft.
type EntryPacker struct {
	config  PackerConfig
	applier *command.Applier // used to extract the keys of proposals
	logTime int64            // of the latest entry that is in the log or about to be appended

	// A pipeline is a sequence of writes from one client. It is either a stream (see StreamWaiter)
	// or a chain of writes in which each one names its predecessor. These maps are empty between calls
	// to countMembers, and are kept only to avoid allocating them for every batch.
	pipelineOfKey   map[uint64]any
	pipelineOfWrite map[sessionWrite]any
}

// PackerConfig configures an EntryPacker. The meta group, which stores the cluster's metadata
// rather than keys, needs only the first two fields.
type PackerConfig struct {
	// LogTime returns the log time of the applied state, in Unix milliseconds. It is called each
	// time the state has been loaded.
	LogTime func() int64
	// Timestamps gives access to the timestamp in an entry.
	Timestamps Timestamps
	// Timeline is the ID that the replica records in the log whenever it becomes leader, so that
	// change log readers can tell which process wrote the subsequent entries. If it is zero, no
	// timeline is started.
	Timeline changelog.Timeline
	// SharedBytes is the maximum size of a shared entry. Commands is used to extract the keys of
	// its members. ClientError has the same role as raftgroup.Machine.ClientError, for members that
	// are rejected individually.
	SharedBytes int
	Commands    *command.Table
	ClientError func(reason error) error
}

// Timestamps reads and replaces the timestamps, in Unix milliseconds, of one format of log entries.
type Timestamps interface {
	// Get returns the entry's timestamp, or false if the entry is too short to have one.
	Get(entry []byte) (timestamp int64, ok bool)
	// Replace changes the entry's timestamp and nothing else.
	Replace(entry []byte, timestamp int64)
}

// CommandTimestamps implements Timestamps for the entries of package command.
type CommandTimestamps struct{}

// Get implements Timestamps.
func (CommandTimestamps) Get(entry []byte) (timestamp int64, ok bool) {
	if len(entry) < command.HeaderBytes {
		return 0, false
	}
	return command.Timestamp(entry), true
}

// Replace implements Timestamps.
func (CommandTimestamps) Replace(entry []byte, timestamp int64) {
	command.ReplaceTimestamp(entry, timestamp)
}

// NewPacker returns a packer for one group.
func NewPacker(c PackerConfig) *EntryPacker {
	return &EntryPacker{
		config: c, applier: command.NewApplier(c.Commands),
		pipelineOfKey: map[uint64]any{}, pipelineOfWrite: map[sessionWrite]any{},
	}
}

// Restored reloads the log time after the group's state has been replaced.
func (k *EntryPacker) Restored() { k.logTime = k.config.LogTime() }

// Appended updates the log time from an entry's timestamp. Timestamps within monoclock.Tolerance of
// each other can arrive in any order, because they come from concurrent requests or from the clocks
// of two leaders, so they never move the log time back. A timestamp that is further behind means
// that a wrong clock has been corrected, and it does move the log time back.
func (k *EntryPacker) Appended(entry []byte) {
	at, ok := k.config.Timestamps.Get(entry)
	if ok && (at > k.logTime || k.logTime-at > monoclock.Tolerance) {
		k.logTime = at
	}
}

// Pack raises the timestamp of each proposal to at least the log time, and combines the proposals
// that can share an entry.
func (k *EntryPacker) Pack(proposals []raftgroup.Proposal) []raftgroup.Proposal {
	for _, p := range proposals {
		k.Appended(p.Entry)
		k.config.Timestamps.Replace(p.Entry, k.logTime)
	}
	return k.share(proposals)
}

// FirstEntry returns the entry that starts a new leader's timeline, or nil if no timeline is
// configured.
func (k *EntryPacker) FirstEntry() []byte {
	if k.config.Timeline == 0 {
		return nil
	}
	entry := command.AppendTimeline(command.Begin(nil), uint32(k.config.Timeline))
	command.SetTimestamp(entry, k.logTime)
	return entry
}

// Classify tells package raftgroup, which treats entries as opaque bytes, which of a partition's
// entries need special handling. Those are splits and the two-phase commit messages (see package
// txn): Prepare locks a transaction's keys, Finish releases them, and Fence announces a new
// coordinator. It implements raftgroup.Options.Classify.
func Classify(entry []byte) raftgroup.Traits {
	_, splits := command.SplitOf(entry)
	message, isMessage := command.TransactionOf(entry)
	return raftgroup.Traits{
		Exclusive: splits,
		// Locks also block reads, so a Finish or Fence must not wait for disk space. There can be
		// only a few of them, because a full disk limits the transactions that are prepared.
		Essential: isMessage && !txn.IsPrepare(message),
		// Urgent entries are sent to all followers without delay. The coordinator reads the keys
		// for its next transaction from its local replica, which may be a follower.
		Urgent: isMessage,
		// A split must survive a crash because the meta group records it. A Fence must survive
		// because partition 0 would otherwise not start transaction recovery.
		Durable: splits || (isMessage && txn.IsFence(message)),
	}
}

// Sideloads returns the ops in a log record that refer to sideloaded values, which are large values
// that are stored outside the log. See command.Sideload.
func Sideloads(rec *wal.Record) []command.Sideload {
	// Group 0 is the meta group, whose entries are not in the format of package command.
	if rec.Group == 0 || rec.Type != raftgroup.RecordEntry {
		return nil
	}
	return command.Sideloads(rec.Payload)
}
