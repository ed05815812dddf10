package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/split"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// snapshotReceiver puts snapshots from leaders in place and loads them into the tables.
type snapshotReceiver struct {
	*cluster
	files    *snapshotFiles
	now      *monoclock.Clock
	splitter *split.Splitter
	// arrived holds received snapshots that the group has accepted and that will be installed next. Only
	// used by the worker.
	arrived map[uint32]receivedSnapshot

	received, failed, receivedBytes, installed atomic.Uint64
}

// receivedSnapshot is a received snapshot that will be installed.
type receivedSnapshot struct {
	path string
	meta snapshot.Meta
}

// receive receives a snapshot from a leader. The file is put in place only if the replica needs it. The
// worker decides this. A replica cannot be removed between the decision and the moment when the file is in
// place, so no file remains of a removed replica.
func (t *snapshotReceiver) receive(
	ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader,
) error {
	if len(header) != snapHeaderBytes {
		return fmt.Errorf("a snapshot with a header of %d bytes", len(header))
	}
	group := le.Uint32(header)
	to := le.Uint64(header[4:])
	sender := le.Uint64(header[12:])
	term := le.Uint64(header[20:])
	if term == offerTerm {
		return t.adopt(ctx, group, to, size, body)
	}
	if err := t.checkWanted(group, to, term, partition.NoSnapshot); err != nil {
		return err
	}
	var conf *raftgroup.Configuration
	release := func() {}
	defer func() { release() }()
	info, err := t.store(ctx, group, size, body, func(ctx context.Context, info snapshot.Info) (err error) {
		if conf, err = configurationOf(group, info.Meta); err != nil {
			return err
		}
		if group > 0 {
			publishing := &t.files.states[group-1].publishing
			publishing.Lock()
			release = publishing.Unlock
		}
		if err := t.checkWanted(group, to, term, info.Index); err != nil {
			return err
		}
		if group > 0 {
			t.partitions[group-1].Track().Seal(ctx) // a start will not replay the entries before this snapshot
		}
		// The replica's first hard state was appended before the worker answered. Make it durable now: a
		// start that finds a snapshot of a Raft group needs a hard state too. See recoveredNode.CheckGroups.
		return t.log.Sync(ctx)
	})
	if errors.Is(err, errUpToDate) {
		// report success, so that the leader continues after the snapshot; after an error, it would
		// send the same one again
		return nil
	}
	if err != nil {
		t.failed.Add(1)
		return err
	}
	t.received.Add(1)
	t.receivedBytes.Add(uint64(info.Bytes))
	taken := false
	t.loop.DoAndWait(func() {
		taken = t.loop.Host().SnapshotArrived(from, group, to, sender, term, info.Index, info.Term, conf)
		if taken { // not earlier, because another snapshot may be about to be installed
			t.arrived[group] = receivedSnapshot{info.Path, info.Meta}
		}
	})
	if !taken {
		return t.unwantedError(group, to)
	}
	return nil
}

// store writes a snapshot of a group to disk and checks it. It puts the file in place unless
// beforePublish returns an error.
func (t *snapshotReceiver) store(
	ctx context.Context,
	group uint32,
	size int64,
	body io.Reader,
	beforePublish func(context.Context, snapshot.Info) error,
) (snapshot.Info, error) {
	t.recorder.Load().Expect(size)
	if free, err := t.fs.Free(t.dir.SnapshotDir()); err == nil && free < uint64(max(size, 0)) {
		return snapshot.Info{}, fmt.Errorf("the disk of this node has %d bytes left, the snapshot takes %d", free, size)
	}
	return snapshot.Receive(ctx, vfs.WaitingForDescriptors(t.ctx, t.fs),
		t.dir.SnapshotDir(), body, size, func(m snapshot.Meta) error {
			if m.Group != group || m.Cluster != t.dir.Cluster || int(m.Partitions) != t.dir.Partitions {
				return errors.New("it is another group's or another cluster's")
			}
			return nil
		}, snapshot.ReceiveOptions{DutyCycle: snapshot.NewDutyCycle(time.Now), BeforePublish: beforePublish})
}

// errUpToDate means that the replica already has everything in the snapshot. The leader's
// information about it was outdated.
var errUpToDate = errors.New("the replica has all of it already")

// checkWanted returns an error if a snapshot up to index is not useful for the replica here, or cannot be used
// yet. It cannot be used while records wait for disk space, because they may contain state that must be on
// disk first.
func (t *snapshotReceiver) checkWanted(group uint32, to, term, index uint64) error {
	wanted := false
	upToDate := false
	waits, logNeeded := false, false
	t.loop.DoAndWait(func() {
		waits = t.loop.HasBacklog()
		st, ok := t.loop.Host().Status(group)
		wanted = ok && st.Replica == to && !st.Installing && st.Term <= term
		upToDate = wanted && st.Commit >= index
		if wanted && !upToDate && !waits && group > 0 {
			logNeeded = !t.partitions[group-1].AcceptSnapshot(index)
		}
	})
	switch {
	case !wanted:
		return t.unwantedError(group, to)
	case upToDate:
		return errUpToDate
	case waits:
		return fmt.Errorf("node %s has to write down other things first: %w", t.self, wal.ErrNoSpace)
	case logNeeded:
		return fmt.Errorf("node %s has to write the first snapshot of a new partition first", t.self)
	}
	return nil
}

func (t *snapshotReceiver) unwantedError(group uint32, to uint64) error {
	return fmt.Errorf("replica %d of group %d on node %s has no use for it: it has a newer state, or is gone",
		to, group, t.self)
}

// configurationOf returns the group's configuration in a snapshot.
func configurationOf(group uint32, m snapshot.Meta) (*raftgroup.Configuration, error) {
	state := m.State
	if group == 0 {
		if len(state) < 4 || uint64(le.Uint32(state)) > uint64(len(state)-4) {
			return nil, errors.New("the state of the meta group is incomplete")
		}
		state = state[4 : 4+le.Uint32(state)]
	}
	g, err := statemachine.RestoreGroup(nil, group, statemachine.State{Index: m.Index, Term: m.Term, Stamp: m.Timestamp}, state)
	if err != nil {
		return nil, err
	}
	return g.Configuration(), nil
}

// install loads a received snapshot in the background. On the worker.
func (t *snapshotReceiver) install(in raftgroup.Install) {
	a := t.arrived[in.Group]
	delete(t.arrived, in.Group)
	if a.meta.Index != in.Index {
		t.fatal("install a snapshot",
			fmt.Errorf("group %d: wanted index %d, received %d", in.Group, in.Index, a.meta.Index))
		return
	}
	if in.Group > 0 {
		t.partitions[in.Group-1].Raft().BeginReplace()
	}
	t.wg.Go(func() {
		if err := t.load(a); err != nil {
			if t.ctx.Err() == nil {
				t.fatal("install a snapshot", err)
			}
			return
		}
		t.installed.Add(1)
		t.loop.Do(func() {
			t.loop.Host().Installed(in.Group, in.Index, in.Term)
			t.groupChanged(in.Group)
		})
	})
}

func (t *snapshotReceiver) load(a receivedSnapshot) error {
	m := a.meta
	if m.Group == 0 {
		return t.meta.Restore(statemachine.State{Index: m.Index, Term: m.Term, Stamp: m.Timestamp}, m.State)
	}
	p := t.partitions[m.Group-1]
	err := p.Replace(m, func() error {
		// No cancellation: the table must not stay half loaded.
		put := snapshot.NewDutyCycle(time.Now).Sink(context.Background(), p.Table.LoadAll)
		_, err := snapshot.Load(vfs.WaitingForDescriptors(t.ctx, t.fs), a.path,
			func(snapshot.Meta) (snapshot.Sink, error) { return put, nil })
		return err
	}, t.splitter.AddSplit)
	if err != nil {
		return err
	}
	t.files.setNewest(p.Number, m.Index)
	t.now.Reached(m.Timestamp)
	if o := p.Table.Observer(); o != nil {
		o.Cleared()
	}
	t.logger.Debug("a snapshot was installed", "partition", p.Number, "index", m.Index, "entries", p.Table.Len())
	if err := t.files.prune(m.Group); err != nil {
		t.logger.Warn("cannot remove older snapshots; the next snapshot tries again", "partition", p.Number, "err", err)
	}
	return nil
}

// addStats adds the snapshots that were received.
func (t *snapshotReceiver) addStats(s *stats.Transfers) {
	s.Received = t.received.Load()
	s.ReceiveFailed = t.failed.Load()
	s.ReceivedBytes = t.receivedBytes.Load()
	s.Installed = t.installed.Load()
}
