package node

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Progress is the progress of Load.
type Progress struct {
	What        string `json:"what"` // "snapshots", "import", "log" or "ready"
	Done, Total int64  // bytes; Total 0: unknown
}

type loadProgress struct {
	what        atomic.Pointer[string]
	done, total atomic.Int64
}

func (l *loadProgress) begin(what string) {
	l.set(0, 0)
	l.what.Store(&what)
}

func (l *loadProgress) set(done, total int64) {
	l.done.Store(done)
	l.total.Store(total)
}

// Progress returns the progress of Load.
func (n *Node) Progress() Progress {
	p := Progress{What: "opening", Done: n.progress.done.Load(), Total: n.progress.total.Load()}
	if what := n.progress.what.Load(); what != nil {
		p.What = *what
	}
	return p
}

// Load restores the data from the newest valid snapshot of each partition and the log entries after it.
// Then it starts the node's goroutines, and the node is ready. Call it once. If it returns an error, close
// the node.
func (n *Node) Load(ctx context.Context) error {
	ctx, ended, err := n.lifecycle.beginLoad(ctx)
	if err != nil {
		return err
	}
	defer close(ended)
	if n.dir != nil {
		if err := n.load(ctx); err != nil {
			return err
		}
		if err := n.awaitClaims(ctx); err != nil {
			return err
		}
	} else if n.opts.Import != "" {
		if err := n.importData(ctx); err != nil {
			return err
		}
	}
	return n.lifecycle.endLoad(func() {
		n.progress.begin("ready")
		n.SetReady(true)
		n.joining.Store(false)
		n.start()
	})
}

// start starts the node's goroutines.
func (n *Node) start() {
	n.wg.Go(n.sweeper.run)
	n.wg.Go(func() { n.limit.Evictor.Run(n.stop) })
	n.wg.Go(func() { n.limit.Maintain(n.stop) })
	if n.network != nil {
		n.loop.Do(n.gossip.Broadcast) // for the peers that greetPeer had to pass over during the load
	}
	if n.dir != nil {
		n.wg.Go(func() { n.snapshots.Run(n.ctx) })
		n.wg.Go(func() { n.files.WriteSideloaded(n.ctx) })
	}
}

// load reads the data directory.
func (n *Node) load(ctx context.Context) error {
	n.progress.begin("snapshots")
	loaded, err := n.restorer.loadSnapshots(ctx)
	if err != nil {
		return err
	}
	if n.opts.Import != "" {
		if err := n.importData(ctx); err != nil {
			return err
		}
		if err := n.restorer.saveImported(ctx, loaded); err != nil {
			return err
		}
	}
	n.progress.begin("log")
	if err := n.changeLog.Open(); err != nil {
		return err
	}
	if err := n.replayLog(ctx, loaded); err != nil {
		return err
	}
	err = n.changeLog.EndRecovery(n.log, func(group uint32) bool {
		_, raft := n.recovered[group].Raft()
		return raft
	})
	if err != nil {
		return err
	}
	if r := n.changeLog.Recorder(); r != nil {
		n.wg.Go(func() { r.Run(n.ctx) })
	}
	for _, p := range n.partitions {
		if stamp := p.Group().State().Stamp; stamp != 0 { // most partitions do not exist
			n.now.Reached(stamp)
		}
	}
	if err := n.addRecoveredSplits(); err != nil {
		return err
	}
	if err := n.dir.MarkInUse(); err != nil {
		if n.dir.Clustered() {
			return err // the node must not vote before a lost log would be detected
		}
		n.logger.Warn("it is not noted that the log is in use: should it vanish, the next start would not notice",
			"err", err)
	}
	if err := n.setUpGroups(ctx); err != nil {
		return err
	}
	if n.opts.Import != "" {
		if err := n.endImport(ctx); err != nil {
			return err
		}
	}
	if err := n.snapshots.Truncate(n.ctx); err != nil { // the node can still work, for example if the disk is full
		n.logger.Warn("the log is not shortened", "err", err)
	}
	return nil
}

func (n *Node) replayLog(ctx context.Context, loaded []snapshot.Loaded) error {
	groups := n.restorer.recovering(loaded)
	n.recovered = groups
	r := newReplayer(groups, n.partitions, n.sideloaded, runtime.GOMAXPROCS(0))
	var applied int64
	log, err := wal.Open(wal.Options{
		FS:             n.fs,
		Dir:            n.dir.LogDir(),
		SegmentBytes:   n.opts.LogSegmentBytes,
		MaxRecordBytes: n.opts.MaxRecordBytes,
		QueueBytes:     n.opts.LogQueueBytes,
		ReserveBytes:   raftgroup.LogReserve(n.opts.LogSegmentBytes, n.opts.Partitions),
		SpareBytes:     n.files.ReservedBytesAt,
		OnNoSpace:      n.files.RequestRound,
		FreeDiskSpace:  n.changeLog.Recorder().FreeSpace,
		Policy:         n.opts.Durability,
		Replicated:     n.Clustered,
		Clock:          n.opts.Clock,
		Logger:         n.logger,
		OnDurable: func(pos uint64) {
			if n.loop != nil {
				n.loop.Durable(pos)
			}
		},
		OnFatal: func(err error) { n.fatal("write the log", err) },
	}, func(rec wal.Record) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		n.progress.done.Add(int64(len(rec.Payload)))
		if rec.Index > 0 && int(rec.Group) < len(loaded) && rec.Index <= loaded[rec.Group].Meta.Index {
			applied -= int64(len(rec.Payload)) + recordOverhead // this record is in a snapshot
		}
		applied += int64(len(rec.Payload)) + recordOverhead
		return r.add(&rec)
	})
	replayErr := r.finish()
	if err == nil {
		if replayErr == nil {
			replayErr = finishRecovery(groups, func(i int, err error) (quarantined bool, refusal string) {
				return n.quarantine(groups[i], err, loaded[i].Problems)
			})
		}
		if err = replayErr; err != nil {
			log.Close()
		}
	}
	if err != nil {
		return fmt.Errorf("recover the log in %s: %w", n.dir.LogDir(), err)
	}
	n.log, n.status.Log = log, log
	n.Log.Attach(log)
	n.files.Begin(log, n.changeLog.Recorder(), applied) // the part of the log that no snapshot includes counts as growth
	return n.sideloaded.Clean()
}

// recordOverhead is the approximate size of a record without its payload.
const recordOverhead = 32

// addRecoveredSplits adds the partitions that recovery has found. On a single node that was
// recovered from the last copy of a cluster, they start in solo mode like all others.
func (n *Node) addRecoveredSplits() error {
	self := n.dir.Node
	for _, p := range n.partitions {
		for _, split := range p.Group().Splits() {
			if _, err := n.AddSplit(split); err != nil {
				return err
			}
		}
		if p.Number >= n.dir.Partitions && p.Group().Configuration().IsAlone(self) {
			p.SetMode(partition.ModeStandalone)
		}
	}
	return nil
}

// awaitClaims gives members of another cluster time to connect to a node with a new data directory: see
// members.ClaimWait. It returns at once if the port or the secret is new too, because then nobody can connect.
func (n *Node) awaitClaims(ctx context.Context) error {
	o := n.opts.Cluster
	if o == nil || !n.dir.Created || o.SecretCreated || len(o.Join) > 0 ||
		o.PeerAddr == "" || strings.HasSuffix(o.PeerAddr, ":0") {
		return nil
	}
	n.progress.begin("looking for members of another cluster that expect a node here")
	timeutil.Sleep(ctx, members.ClaimWait)
	return ctx.Err()
}
