package node

import (
	"context"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file defines the order of the steps in startup recovery. The steps themselves are in
// recovery*.go and replay*.go.

// loadProgress tracks the current phase of Load and how much of that phase is done. It is safe for
// concurrent use.
type loadProgress struct {
	phase       atomic.Pointer[string]
	done, total atomic.Int64
}

// begin starts a new phase and resets the counters.
func (l *loadProgress) begin(phase string) {
	l.set(0, 0)
	l.phase.Store(&phase)
}

func (l *loadProgress) set(done, total int64) {
	l.done.Store(done)
	l.total.Store(total)
}

// Progress reports the progress of Load. Only the What, Joining, Done and Total fields of the
// result are set.
func (n *Node) Progress() stats.State {
	p := &n.progress
	return stats.State{What: *p.phase.Load(), Joining: n.joining.Load(), Done: p.done.Load(), Total: p.total.Load()}
}

// load restores the node's data and starts the Raft groups. A node without a data directory starts
// empty, apart from any imported data.
func (n *Node) load(ctx context.Context) error {
	r := n.newRecovery()
	if n.dir != nil {
		if err := r.loadSnapshots(ctx); err != nil {
			return err
		}
	}
	if n.opts.Import != "" {
		if err := r.importData(ctx); err != nil {
			return err
		}
	}
	if n.dir == nil {
		return r.importLibraries(ctx)
	}
	if err := n.recoverLog(ctx, r); err != nil {
		return err
	}
	n.saveDictionary()
	// Tell the node's clock about the timestamps in the log, so that time does not move backward
	// across the restart.
	var newest int64
	for _, p := range n.set.Partitions() {
		// Most of the preallocated partitions do not exist yet, and have no timestamp.
		if timestamp := p.Group().State().Timestamp; timestamp != 0 {
			n.now.Reached(timestamp)
			newest = max(newest, timestamp)
		}
	}
	if newest != 0 {
		n.now.Resume(newest)
	}
	// Start the recorder only after Resume, because it uses the clock to delete old files.
	if recorder := n.changeLog.Recorder(); recorder != nil {
		n.spawn(recorder.Run)
	}
	if err := r.addSplits(); err != nil {
		return err
	}
	if err := n.dir.MarkInUse(); err != nil {
		if n.dir.HadPeers() {
			// MarkInUse writes a marker that lets a later startup detect a missing log. A node with
			// peers must not vote until that marker exists.
			return err
		}
		n.logger.Warn("cannot record that the log is in use; if the log is lost, the next startup will not detect it",
			"err", err)
	}
	if err := n.setUpGroups(ctx, r); err != nil {
		return err
	}
	if n.opts.Import != "" {
		if err := r.endImport(ctx); err != nil {
			return err
		}
	}
	// A failure to truncate the log, for example because the disk is full, is not fatal.
	if err := n.snapshots.Truncate(n.ctx); err != nil {
		n.logger.Warn("cannot truncate the log", "err", err)
	}
	return nil
}

// recoverLog replays the log and then attaches it to the components that use it. The change log
// must be opened first, because replayed entries are recorded in it again.
func (n *Node) recoverLog(ctx context.Context, r *recovery) (err error) {
	n.progress.begin("log")
	for _, err := range n.dir.CorruptHints() {
		n.logger.Error("a file is corrupt, but recovery does not need it; check the disk", "err", err)
	}
	if err := n.changeLog.Open(); err != nil {
		n.logger.Error("this node runs without a change log until its next restart; check the disk", "err", err)
	}
	recorder := n.changeLog.Recorder()
	n.log, err = r.replayLog(ctx, wal.Options{
		SegmentBytes:   n.opts.LogSegmentBytes,
		MaxRecordBytes: n.opts.MaxRecordBytes,
		QueueBytes:     n.opts.LogQueueBytes,
		ReserveBytes:   raftgroup.LogReserve(n.opts.LogSegmentBytes, n.opts.Partitions),
		SpareBytes:     n.files.ReservedBytesAt,
		OnNoSpace:      n.files.RequestRound,
		FreeDiskSpace:  recorder.FreeSpace,
		Policy:         n.opts.Durability,
		Replicated:     n.opts.hasPeerAddr(),
		Clock:          n.opts.Clock,
		Logger:         n.logger,
		OnDurable: func(pos uint64) {
			if n.loop != nil {
				n.loop.Durable(pos)
			}
		},
		OnFatal: func(err error) { n.fatal("write the log", err) },
	}, func() error { return finishRecovery(r.groups, r.quarantine) })
	if err != nil {
		return err
	}
	n.set.Log.Attach(n.log)
	n.status.Log = n.log
	n.files.Begin(n.log, recorder, r.replayed)
	if err := n.sideloaded.Clean(); err != nil {
		return err
	}
	return n.changeLog.EndRecovery(n.log, r.isRaft)
}
