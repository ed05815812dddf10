package raftgroup_test

import (
	"errors"
	"hash/fnv"
	"maps"
	"slices"

	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// node is a simulated node in a world (see world_test.go). It drives a Host as package node does in
// production, but with an in-memory disk and a clock that may run fast or slow.
type node struct {
	w           *world
	index       int
	incarnation int // incremented on every start and crash
	clockRate   float64
	host        *Host // nil while the node is down
	fx          Effects
	machine     *machine
	disk        disk
	// gone keeps a removed replica from being created again.
	gone uint64 // highest ID of a replica removed from this node

	ticks       int64
	pausedUntil int64 // the process is frozen until this time
	inbox       []packet
	calls       []func() // run in the next iteration, after the received messages
	arrived     *image   // the most recently received snapshot
	// rewriteProb is the probability that an iteration rewrites the hard states, as a node does
	// before it truncates the log.
	rewriteProb float64
	leads       bool
	term        uint64
}

// disk is a simulated disk that holds a log and snapshots. A crash preserves the synced records and
// a random prefix of the unsynced records.
type disk struct {
	records      []wal.Record
	synced       int
	syncs        []pendingSync
	snapshots    []image // in ascending index order
	lowWatermark uint64
	// No fsync completes before stalledUntil.
	stalledUntil int64
	slowMs       int // maximum extra fsync latency
}

// pendingSync is an fsync that completes at time due, and makes the first upTo records durable.
type pendingSync struct {
	batch uint64
	upTo  int
	due   int64
}

// image is a snapshot of a machine.
type image struct {
	state      statemachine.State
	conf       *Configuration
	replicated []byte
	entries    []store.Entry
}

// clock returns the node's local time, which runs at its own rate.
func (n *node) clock() int64 { return int64(float64(n.w.now) * n.clockRate) }

func (n *node) status() (Status, bool) {
	if n.host == nil {
		return Status{}, false
	}
	return n.host.Status(testGroup)
}

// replica returns the ID of the node's replica, or 0 if it has none.
func (n *node) replica() uint64 {
	if n.host == nil {
		return 0
	}
	id, _ := n.host.Has(testGroup)
	return id
}

func (n *node) paused() bool { return n.w.now < n.pausedUntil }

// iterate simulates one iteration of the event loop.
func (n *node) iterate() {
	if n.host == nil || n.paused() {
		return
	}
	n.host.Now(n.clock())
	n.endSyncs()
	n.skipStaleVoters()
	for _, p := range n.inbox {
		err := DecodeMessages(p.frame, func(m *Message) {
			n.maybeJoin(m)
			n.host.Receive(nodeID(p.from), m)
		})
		if err != nil {
			n.w.t.Fatal(err)
		}
	}
	n.inbox = n.inbox[:0]
	// A tick is 50 ms. Like the real loop, deliver at most MaxTicks after a pause.
	due := n.clock()/50 - n.ticks
	for range min(due, MaxTicks) {
		n.host.Tick()
	}
	n.ticks += due
	calls := n.calls
	n.calls = nil
	if n.w.rng.Float64() < n.rewriteProb {
		n.append(n.host.StateRecords()...)
	}
	for _, f := range calls {
		f()
	}
	if err := n.host.Work(&n.fx); err != nil {
		n.w.t.Fatalf("node %d: %v", n.index, err)
	}
	n.executeEffects()
}

// executeEffects performs the I/O that the last Work requested on the simulated disk and network.
func (n *node) executeEffects() {
	fx := &n.fx
	if len(fx.Records) > 0 && n.w.weakFsync {
		n.append(fx.Records...)
		// Under a weak policy, records count as persisted without an fsync. Only the nodes in lossy
		// actually skip it, so only they can lose records.
		if fx.Sync || !slices.Contains(n.w.lossy, n) {
			n.sync()
		}
		n.host.Persisted(fx.Batch)
	} else if len(fx.Records) > 0 {
		n.append(fx.Records...)
		d := &n.disk
		due := n.w.now + int64(n.w.rng.IntN(d.slowMs+10))
		if last := len(d.syncs); last > 0 {
			due = max(due, d.syncs[last-1].due)
		}
		d.syncs = append(d.syncs, pendingSync{fx.Batch, len(d.records), due})
	}
	for _, to := range slices.SortedFunc(maps.Keys(fx.Out), func(a, b ring.NodeID) int { return int(a[0]) - int(b[0]) }) {
		if frame := fx.Out[to]; len(frame) > 0 {
			n.w.post(n.index, nodeIndex(to), frame)
		}
	}
	for _, s := range fx.Snapshots {
		n.sendSnapshot(s)
	}
	for _, in := range fx.Installs {
		n.install(in)
	}
	if q := fx.Read; q != nil {
		n.w.later(n, int64(n.w.rng.IntN(3)*stepMs), func() {
			q.Run(&n.disk)
			n.calls = append(n.calls, func() { n.host.LogWasRead(q) })
		})
	}
	for range fx.Changed {
		s, _ := n.status()
		n.leads = s.Leads
		n.term = s.Term
	}
	fx.Reset()
}

func (n *node) append(recs ...wal.Record) {
	for _, rec := range recs {
		rec.Payload = slices.Clone(rec.Payload)
		n.disk.records = append(n.disk.records, rec)
	}
}

// Locate returns the earliest valid position, so that reads also encounter overwritten entries.
func (d *disk) Locate(_ uint32, index uint64) (wal.Position, bool) {
	at := slices.IndexFunc(d.records, func(r wal.Record) bool { return r.Index != 0 && r.Index <= index })
	return wal.Position(at), at >= 0
}

func (d *disk) Scan(from wal.Position, visit func(wal.Position, wal.Record) bool) error {
	for at := from; int(at) < len(d.records) && visit(at, d.records[at]); at++ {
	}
	return nil
}

// endSyncs completes the fsyncs that are due, and reports them to the host.
func (n *node) endSyncs() {
	d := &n.disk
	for len(d.syncs) > 0 && d.syncs[0].due <= n.w.now && n.w.now >= d.stalledUntil {
		d.synced = max(d.synced, d.syncs[0].upTo)
		n.host.Persisted(d.syncs[0].batch)
		d.syncs = d.syncs[1:]
	}
}

// sync makes all records durable without advancing the clock.
func (n *node) sync() {
	d := &n.disk
	for _, s := range d.syncs {
		n.host.Persisted(s.batch)
	}
	d.syncs = d.syncs[:0]
	d.synced = len(d.records)
}

// crash stops the node and discards a random suffix of its unsynced records.
func (n *node) crash() {
	if n.host == nil {
		return
	}
	d := &n.disk
	d.records = slices.Clone(d.records[:d.synced+n.w.rng.IntN(len(d.records)-d.synced+1)])
	d.synced = len(d.records)
	d.syncs = nil
	n.host = nil
	n.fx = Effects{}
	n.inbox = nil
	n.calls = nil
	n.arrived = nil
	n.leads = false
	n.machine.installing = false
	n.incarnation++
	n.w.witness.failPending(n)
}

// start recovers the node from its disk.
func (n *node) start() {
	w := n.w
	m := n.machine
	n.incarnation++
	m.reset()
	base := BaseSnapshot{MustReach: n.disk.lowWatermark}
	if last := len(n.disk.snapshots); last > 0 {
		img := &n.disk.snapshots[last-1]
		m.load(img)
		base = BaseSnapshot{Index: img.state.Index, Term: img.state.Term, Raft: true,
			Source: "the snapshot", MustReach: max(n.disk.lowWatermark, img.state.Index)}
	}
	r := NewRecovery(testGroup, base)
	for i := range n.disk.records {
		rec := &n.disk.records[i]
		if r.Invalidates(rec) {
			m.reset()
		}
		if apply, err := r.Add(rec); err != nil || apply {
			w.t.Fatalf("node %d: Add() for log record %d = %v, %v; want false, nil", n.index, i, apply, err)
		}
		for e := r.Next(); e != nil; e = r.Next() {
			m.replay(e)
		}
	}
	if err := r.Finish(); err != nil {
		w.t.Fatalf("node %d failed to recover: %v", n.index, err)
	}
	n.gone = r.Gone()
	n.host = NewHost(Options{
		TickMs: 50, ElectionTicks: w.electionTicks, HeartbeatTicks: w.heartbeatTicks, KeepBytes: 4 << 10, CatchUpBytes: 16 << 10, Classify: statemachine.Classify, Seed: w.rng.Uint64() >> 8,
		PaceFrom: 3,
	}, n.clock())
	n.ticks = n.clock() / 50
	hard, raft := r.Raft()
	// Without a hard state, the node has no replica and starts out empty.
	if !raft {
		n.disk.snapshots = nil
		n.disk.lowWatermark = 0
		m.reset()
		return
	}
	n.add(r.RaftConfig())
	if w.weakFsync {
		n.host.AfterPowerLoss(testGroup, hard.Term)
	}
}

func (n *node) add(c RaftConfig) {
	st := n.machine.group.State()
	err := n.host.Add(RaftConfig{
		Group: testGroup, Hard: c.Hard, Conf: n.machine.group.Configuration(), Machine: n.machine,
		Applied: st.Index, AppliedTerm: st.Term, Entries: c.Entries, Diverged: c.Diverged, OnDisk: c.OnDisk, Packer: n.machine.packer(),
	})
	if err != nil {
		n.w.t.Fatalf("node %d: %v", n.index, err)
	}
}

// drop deletes the node's replica after it has been removed from the group.
func (n *node) drop() {
	id := n.replica()
	n.host.Remove(testGroup)
	n.gone = id
	n.leads = false
	n.arrived = nil
	n.append(GoneRecord(testGroup, id))
	n.sync()
	n.disk.snapshots = nil
	n.disk.lowWatermark = 0
	n.machine.reset()
}

// writeSnapshot captures the applied state, and publishes it as a snapshot after a random delay.
func (n *node) writeSnapshot() {
	id := n.replica()
	if id == 0 || n.machine.installing || n.machine.group.State().Index == 0 {
		return
	}
	img := n.machine.image()
	n.w.later(n, int64(n.w.rng.IntN(50)), func() {
		if n.replica() == id && n.w.now >= n.disk.stalledUntil {
			n.sync()
			n.disk.publish(img)
			n.disk.prune()
		}
	})
}

// publish stores a snapshot, replacing any snapshot with the same index.
func (d *disk) publish(img image) {
	d.snapshots = slices.DeleteFunc(d.snapshots, func(f image) bool { return f.state.Index == img.state.Index })
	d.snapshots = append(d.snapshots, img)
	slices.SortFunc(d.snapshots, func(a, b image) int { return int(a.state.Index) - int(b.state.Index) })
}

const keepSnapshots = 2

func (d *disk) prune() { d.snapshots = d.snapshots[max(0, len(d.snapshots)-keepSnapshots):] }

// truncateLog truncates the log as package node does, but to a random point within the allowed
// range.
func (n *node) truncateLog() {
	if n.w.now < n.disk.stalledUntil {
		return
	}
	n.calls = append(n.calls, func() {
		d := &n.disk
		before := len(d.records)
		n.append(n.host.StateRecords()...)
		if n.gone > 0 && n.replica() == 0 {
			n.append(GoneRecord(testGroup, n.gone))
		}
		n.sync()
		if len(d.snapshots) == keepSnapshots {
			d.lowWatermark = max(d.lowWatermark, d.snapshots[0].state.Index)
		}
		discard := 0
		for i, rec := range d.records[:before] {
			if rec.Type == RecordGone {
				discard = i + 1 // no earlier record is needed
			}
		}
		for discard < before && (!IsEntry(d.records[discard].Type) || d.records[discard].Index <= d.lowWatermark) {
			discard++
		}
		discard = n.w.rng.IntN(discard + 1)
		d.records = slices.Clone(d.records[discard:])
		d.synced = len(d.records)
	})
}

// sendSnapshot sends a recent enough snapshot, writing a new one if necessary. The transfer takes a
// random amount of time and may fail.
func (n *node) sendSnapshot(s SendSnapshot) {
	w := n.w
	to := n.w.at(nodeIndex(s.Node))
	life := n.incarnation
	reported := false
	report := func(ok bool) {
		if n.incarnation == life && !reported {
			reported = true
			n.calls = append(n.calls, func() { n.host.SnapshotSent(testGroup, s.To, ok) })
		}
	}
	w.later(n, 2000, func() { report(false) }) // time out if the receiver has crashed
	w.later(n, int64(20+w.rng.IntN(300)), func() {
		if len(n.disk.snapshots) == 0 || n.disk.snapshots[len(n.disk.snapshots)-1].state.Index < s.First {
			if n.machine.installing || n.replica() != s.From || n.w.now < n.disk.stalledUntil {
				report(false)
				return
			}
			n.sync()
			n.disk.publish(n.machine.image())
		}
		img := n.disk.snapshots[len(n.disk.snapshots)-1]
		if w.cut[[2]int{n.index, to.index}] || w.rng.Float64() < w.loss || img.state.Index < s.First || to.host == nil || to.paused() {
			report(false)
			return
		}
		if st, ok := to.status(); !ok || st.Replica != s.To || st.Installing {
			report(false)
			return
		}
		to.disk.publish(img)
		w.later(to, int64(w.rng.IntN(3)*stepMs), func() { // the receiver may crash before this runs
			to.calls = append(to.calls, func() {
				ok := to.host.SnapshotArrived(nodeID(n.index), testGroup, s.To, s.From, s.Term, img.state.Index, img.state.Term, img.conf)
				if ok {
					to.arrived = &img
				}
				report(ok)
			})
		})
	})
}

// install loads the received snapshot after a random delay.
func (n *node) install(in Install) {
	img := n.arrived
	if img == nil || img.state.Index != in.Index || img.state.Term != in.Term {
		n.w.t.Fatalf("node %d: asked to install index %d, but the received snapshot is %+v", n.index, in.Index, img)
	}
	n.arrived = nil
	n.machine.installing = true
	n.w.later(n, int64(n.w.rng.IntN(15)*stepMs), func() {
		n.machine.load(img)
		n.disk.prune()
		n.calls = append(n.calls, func() {
			n.machine.installing = false
			n.host.Installed(testGroup, in.Index, in.Term)
		})
	})
}

// maybeJoin creates an empty replica when the node first receives a message from a group that it
// should join.
func (n *node) maybeJoin(m *Message) {
	to := m.Raft.GetTo()
	if n.replica() != 0 || to <= n.gone || !n.w.admin.shouldHost(to, n.index) || isVoteRequest(m) {
		return
	}
	n.add(RaftConfig{Hard: HardState{Replica: to}})
}

// machine is the Machine of a simulated node. It wraps a real partition state machine.
type machine struct {
	n          *node
	group      *statemachine.Group
	table      *store.Table
	installing bool // set while a snapshot is loading, when reads are impossible
}

func (m *machine) reset() {
	m.group = statemachine.NewGroup(types.Table(), testGroup, statemachine.State{})
	m.table.Clear()
}

func (m *machine) packer() Packer {
	return statemachine.NewPacker(statemachine.PackerConfig{
		LogTime: func() int64 { return m.group.Timestamp() }, Timestamps: statemachine.CommandTimestamps{},
	})
}

func (m *machine) image() image {
	img := image{state: m.group.State(), conf: m.group.Configuration(), replicated: m.group.AppendState(nil)}
	for cursor := uint64(0); ; {
		cursor = m.table.Scan(cursor, 100, func(e *store.Entry) {
			c := *e
			c.Key = slices.Clone(e.Key)
			c.Value = slices.Clone(e.Value)
			img.entries = append(img.entries, c)
		})
		if cursor == 0 {
			return img
		}
	}
}

func (m *machine) load(img *image) {
	g, err := statemachine.RestoreGroup(types.Table(), testGroup, img.state, img.replicated)
	if err != nil {
		m.n.w.t.Fatal(err)
	}
	m.group = g
	m.table.Clear()
	for i := range img.entries {
		if err := m.table.Load(&img.entries[i]); err != nil {
			m.n.w.t.Fatal(err)
		}
	}
	m.n.w.witness.checkState(m)
}

// digest returns a hash of all replicated state.
func (m *machine) digest() uint64 {
	h := fnv.New64a()
	_, _ = h.Write(m.group.AppendState(nil))
	img := m.image()
	slices.SortFunc(img.entries, func(a, b store.Entry) int { return slices.Compare(a.Key, b.Key) })
	for _, e := range img.entries {
		_, _ = h.Write(append(append(append(slices.Clone(e.Key), 0), e.Value...), byte(e.Version), byte(e.Version>>8)))
	}
	return h.Sum64()
}

// replay applies an entry during recovery.
func (m *machine) replay(e *Entry) {
	var err error
	switch e.Type {
	case RecordEntry:
		err = m.Apply(e.Index, e.Term, e.Payload, nil)
	case RecordConf:
		var conf *Configuration
		if conf, err = m.group.Configuration().Replay(e); err == nil {
			m.Advance(e.Index, e.Term, conf)
		}
	default:
		m.Advance(e.Index, e.Term, nil)
	}
	if err != nil {
		m.n.w.t.Fatalf("node %d, index %d: %v", m.n.index, e.Index, err)
	}
}

func (m *machine) Apply(index, term uint64, e []byte, w Waiter) error {
	sink, _ := w.(command.Sink)
	if err := m.group.Apply(m.table, index, term, e, sink); err != nil {
		return err
	}
	m.n.w.witness.applied(m.n, index, term, e)
	m.n.w.witness.checkState(m)
	return nil
}

func (m *machine) Advance(index, term uint64, conf *Configuration) {
	if at := m.group.State().Index; index != at+1 {
		m.n.w.t.Fatalf("node %d: index %d was applied after %d, want consecutive indexes", m.n.index, index, at)
	}
	m.group.Advance(index, term, conf)
	m.n.w.witness.applied(m.n, index, term, nil)
	m.n.w.witness.checkState(m)
}

func (m *machine) ClientError(err error) error { return err }

var errCrashed = errors.New("the node has crashed")
