package raftloop

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Log is the part of the node's log that a Driver needs. *wal.Log implements it.
type Log interface {
	AppendReserved(recs ...*wal.Record) (pos uint64, err error)
	AppendedPos() uint64
	DurablePos() uint64
	Kick()
	Flush(pos uint64) error
	Sync(ctx context.Context) error
	FreeBytes() (free, reserve int64, limited bool)
	Prepare(size, largest int64) error
}

// Node is the rest of the node, as the Driver needs it. All methods are called within Turn.
type Node interface {
	// NowMs returns the time of a monotonic clock, in ms.
	NowMs() int64
	// Take returns everything that has arrived since the last call. With keepProposals, proposals
	// stay in the inbox. The Driver empties the result before the turn ends.
	Take(keepProposals bool) *Inbox
	// UnknownGroup is called before a message for a group without a replica on this node reaches the host. The
	// node may then create a replica.
	UnknownGroup(m *raftgroup.Message)
	// BadFrame reports a frame that cannot be decoded.
	BadFrame(from ring.NodeID, err error)
	// Refusal returns the error for a request that a group on this node could not execute.
	Refusal(group uint32) error
	// NoSpace is called for a proposal while the disk is full or does not have enough room for it. It
	// returns an error to refuse the proposal.
	NoSpace(group uint32, lacks bool) error
	// Full reports that the disk has become full, or is no longer full. roomBytes is the remaining room in
	// the log.
	Full(full bool, roomBytes int64)
	// Stalled reports that the disk does not answer, or answers again.
	Stalled(stalled bool)
	// Maintain runs periodic work: reconfiguration, leader transfers, and the removal of dropped replicas.
	Maintain()
	// Send sends a frame of messages. It returns false if this was not possible. Urgent frames do
	// not wait behind others.
	Send(to ring.NodeID, urgent bool, messages []byte) bool
	// SendLarge sends a frame with one message, in two parts. It keeps data, which never changes,
	// instead of a copy.
	SendLarge(to ring.NodeID, head, data []byte) bool
	// SendSnapshot and Install start these actions. Changed reports a change of a group.
	SendSnapshot(raftgroup.SendSnapshot)
	Install(raftgroup.Install)
	Changed(group uint32)
	// Apply calls b.Apply. It returns false if that took so long that another goroutine calls Turn now.
	// The node then passes b to Host.Applied itself.
	Apply(b *raftgroup.Batch) (owner bool)
	// Pause waits for d. If it returns an error, the turn ends with this error.
	Pause(d time.Duration) error
}

// Options configure a Driver.
type Options struct {
	TickMs          int64
	SegmentBytes    int64 // size of the log's segments; 0: the default of the log
	Partitions      int
	Policy          wal.SyncPolicy
	GroupCommitFrom int // minimum number of proposals per sync for them to wait for its end; 0: the default
}

// Inbox contains the requests of other goroutines to the host.
type Inbox struct {
	Frames    []Frame
	Proposals []Proposal
	Reads     []Read
	Calls     []func()
}

// Frame is a group of messages from a peer.
type Frame struct {
	From ring.NodeID
	Data []byte
}

// Proposal is an entry for a group; see raftgroup.Host.Propose.
type Proposal struct {
	Group  uint32
	Entry  []byte
	Waiter raftgroup.Waiter // nil: no goroutine waits for the result
	Early  bool
}

// Read is a request to read. At is the index that must be applied. If At is 0, a ReadIndex round must
// confirm the leader; with Lease, the round also begins a lease. AtFollower asks the leader for the index
// instead: see raftgroup.Host.ReadAtFollower.
type Read struct {
	Group      uint32
	At         uint64
	Lease      bool
	AtFollower bool
	Waiter     raftgroup.ReadWaiter
}

// Clear empties the inbox.
func (b *Inbox) Clear() {
	clear(b.Frames)
	clear(b.Proposals)
	clear(b.Reads)
	clear(b.Calls)
	b.Frames = b.Frames[:0]
	b.Proposals = b.Proposals[:0]
	b.Reads = b.Reads[:0]
	b.Calls = b.Calls[:0]
}

// Driver drives one host. It is not safe for concurrent use.
type Driver struct {
	host *raftgroup.Host
	log  Log
	node Node
	o    Options
	fx   raftgroup.Effects

	bytes    int64   // size of the records that were appended since the last batch
	unsynced []batch // not known to be durable, oldest first
	// State for a full disk; see space.go. backlog contains the records for which the log has no room,
	// oldest first. room is the room that the log has at least, and claimed the part of it for the entries that
	// were accepted in this turn.
	backlog       []backlogged
	room, claimed int64
	full          bool
	reserve       int64 // reserved room of the log

	hasApplied  bool // in this turn
	stalled     bool
	groupCommit groupCommit
	ticks       int64
	skipped     uint64
	lost        []ring.NodeID // peers that did not receive a frame
	recs        []*wal.Record // reused memory
	to          []ring.NodeID // reused memory
	sizes       []int         // reused memory
}

// batch is a sequence of records that the log contains up to pos.
type batch struct {
	pos, number uint64
	since       int64 // ms
	bytes       int64 // size of the records
}

const (
	// appendBytes is the approximate maximum size of the records in one append to the log.
	appendBytes = 1 << 20
	// SendBytes is the approximate maximum size of a frame of messages.
	SendBytes = 4 << 20
	// recordOverhead is the approximate overhead of a record in the log.
	recordOverhead = 32
	// overheadPerMessage is the approximate size of the hard state and the commit record that
	// follow the entries of a message.
	overheadPerMessage = 96
	// stallTimeoutMs is how long records may wait for the disk before the node transfers its
	// leaderships. Otherwise a leader with a hanging disk would continue to send heartbeats, and
	// its groups would be blocked.
	stallTimeoutMs = 2000
	// slowDiskBytesPerMs is how much more time the disk has for large records.
	slowDiskBytesPerMs = 8 << 10
)

// StallTimeout is how long a disk may not answer before Node.Stalled is called.
const StallTimeout = stallTimeoutMs * time.Millisecond

// New returns a Driver for host. The log must have been opened with LogReserve as its reserve.
func New(host *raftgroup.Host, log Log, node Node, o Options) *Driver {
	if o.GroupCommitFrom == 0 {
		o.GroupCommitFrom = defaultGroupCommitFrom
	}
	return &Driver{
		host:        host,
		log:         log,
		node:        node,
		o:           o,
		groupCommit: groupCommit{threshold: o.GroupCommitFrom},
		reserve:     LogReserve(o.SegmentBytes, o.Partitions),
		ticks:       node.NowMs() / o.TickMs, // the time in which the node has loaded its data is no pause
	}
}

// SkippedTicks returns the number of ticks that were skipped after pauses of the process or the disk.
func (d *Driver) SkippedTicks() uint64 { return d.skipped }

// Turn processes everything that is waiting. After an error the process must end. wal.ErrClosed means that
// it is already ending. After ErrTakenOver, the caller must not use the Driver or the host any more.
// If the host has a batch left afterwards, call Turn again at once.
func (d *Driver) Turn() error {
	began := d.node.NowMs()
	d.host.Now(began)
	d.hasApplied = false
	if err := d.appendBacklog(); err != nil {
		return err
	}
	d.checkSpace()
	synced := d.reportDurable()
	in := d.node.Take(!synced && d.groupCommit.shouldDelay(len(d.unsynced) > 0, d.node.NowMs()/d.o.TickMs > d.ticks))
	d.groupCommit.proposed(len(in.Proposals))
	if synced {
		d.groupCommit.synced()
	}
	d.receive(in)
	d.tick()
	d.checkStall()
	for _, f := range in.Calls {
		f()
	}
	d.node.Maintain()
	in.Clear()
	for {
		if err := d.host.Work(&d.fx); err != nil {
			return err
		}
		witnessWork(d)
		again, err := d.executeEffects()
		if err != nil {
			return err
		}
		applied, err := d.apply(began + applyMs)
		if err != nil || !again && !applied {
			return err
		}
	}
}

// ErrTakenOver ends a turn in which Node.Apply has returned false.
var ErrTakenOver = errors.New("another goroutine drives the groups")

// applyMs is the time after which a turn that has applied entries begins no further batch.
const applyMs = 10

// apply applies committed entries until a time in ms, and reports whether there were any.
func (d *Driver) apply(until int64) (applied bool, err error) {
	for d.host.HasBatch() && !(d.hasApplied && d.node.NowMs() > until) {
		b := d.host.NextBatch()
		if b == nil {
			break
		}
		if !d.node.Apply(b) {
			return false, ErrTakenOver
		}
		if err := d.host.Applied(b); err != nil {
			return false, err
		}
		applied, d.hasApplied = true, true
	}
	return applied, nil
}

// reportDurable reports newly durable records to the host. It returns whether there were any.
func (d *Driver) reportDurable() bool {
	upTo := d.log.DurablePos()
	n := 0
	for n < len(d.unsynced) && d.unsynced[n].pos <= upTo {
		n++
	}
	if n > 0 {
		d.host.Persisted(d.unsynced[n-1].number)
		d.unsynced = append(d.unsynced[:0], d.unsynced[n:]...)
	}
	return n > 0
}

// receive passes the content of the inbox to the host.
func (d *Driver) receive(in *Inbox) {
	for _, f := range in.Frames {
		witnessReceive(f)
		err := raftgroup.DecodeMessages(f.Data, func(m *raftgroup.Message) {
			if d.mustDrop(m) {
				return
			}
			d.limitEntries(m)
			if _, here := d.host.Has(m.Group); !here && m.Round == nil {
				d.node.UnknownGroup(m)
			}
			d.host.Receive(f.From, m)
		})
		if err != nil {
			d.node.BadFrame(f.From, err)
		}
	}
	for i := range in.Proposals {
		p := &in.Proposals[i]
		if err := d.admit(p); err != nil {
			if p.Waiter != nil {
				p.Waiter.Failed(err)
			}
			continue
		}
		if !d.host.Propose(p.Group, p.Entry, p.Waiter, p.Early) && p.Waiter != nil {
			p.Waiter.Failed(d.node.Refusal(p.Group))
		}
	}
	for i := range in.Reads {
		r := &in.Reads[i]
		ok := false
		switch {
		case r.AtFollower:
			ok = d.host.ReadAtFollower(r.Group, r.Waiter)
		case r.At == 0:
			ok = d.host.Read(r.Group, r.Waiter, r.Lease)
		default:
			ok = d.host.ReadAt(r.Group, r.At, r.Waiter)
		}
		if !ok {
			r.Waiter.Failed(d.node.Refusal(r.Group))
		}
	}
	for _, node := range d.lost {
		d.host.Unreachable(node)
	}
	d.lost = d.lost[:0]
}

// tick advances the host's time. After a pause it advances only by a few ticks, so that the host first
// processes the messages that have arrived meanwhile.
func (d *Driver) tick() {
	due := d.node.NowMs()/d.o.TickMs - d.ticks
	for range min(due, raftgroup.MaxTicks) {
		d.host.Tick()
	}
	d.skipped += uint64(max(due-raftgroup.MaxTicks, 0))
	d.ticks += due
}

// checkStall detects that the disk hangs, and that it answers again.
func (d *Driver) checkStall() {
	stalled := len(d.unsynced) > 0 &&
		d.node.NowMs()-d.unsynced[0].since > stallTimeoutMs+d.unsynced[0].bytes/slowDiskBytesPerMs
	if stalled != d.stalled {
		d.stalled = stalled
		d.node.Stalled(stalled)
	}
}

// executeEffects executes the actions of the host. again means that the host has more to do at once.
func (d *Driver) executeEffects() (again bool, err error) {
	fx := &d.fx
	if len(fx.Records) > 0 {
		if again, err = d.record(fx.Records, fx.Batch, fx.Sync); err != nil {
			return false, err
		}
	}
	d.send()
	for _, s := range fx.Snapshots {
		d.node.SendSnapshot(s)
	}
	for _, in := range fx.Installs {
		d.node.Install(in)
	}
	for _, group := range fx.Changed {
		d.node.Changed(group)
	}
	fx.Reset()
	return again, nil
}

// send sends the messages of each node, divided into frames.
func (d *Driver) send() {
	d.to = d.to[:0]
	for node, messages := range d.fx.Out {
		if len(messages) > 0 {
			d.to = append(d.to, node)
		}
	}
	for i := range d.fx.Large {
		if node := d.fx.Large[i].Node; !slices.Contains(d.to, node) {
			d.to = append(d.to, node)
		}
	}
	slices.SortFunc(d.to, func(a, b ring.NodeID) int { return bytes.Compare(a[:], b[:]) })
	for _, node := range d.to {
		if !d.sendTo(node) {
			d.lost = append(d.lost, node)
		}
	}
}

// sendTo sends the messages of one node in their order. It returns false at the first that cannot be sent.
func (d *Driver) sendTo(node ring.NodeID) bool {
	messages, at := d.fx.Out[node], 0
	for i := range d.fx.Large {
		if l := &d.fx.Large[i]; l.Node == node {
			if !d.sendFrames(node, messages[at:l.After]) || !d.node.SendLarge(node, l.Head, l.Data) {
				return false
			}
			at = l.After
		}
	}
	return d.sendFrames(node, messages[at:])
}

func (d *Driver) sendFrames(node ring.NodeID, messages []byte) bool {
	for len(messages) > 0 {
		n, urgent := raftgroup.CutMessages(messages, SendBytes)
		witnessSend(node, messages[:n])
		if !d.node.Send(node, urgent, messages[:n]) {
			return false
		}
		messages = messages[n:]
	}
	return true
}

// persist makes records as durable as the policy requires (the policy is not always). If sync is true, the
// records are synced with every policy: see raftgroup.Effects.
func (d *Driver) persist(pos uint64, sync bool) error {
	if sync {
		return d.log.Sync(context.Background()) // returns at the latest when the log is closed
	}
	return d.log.Flush(pos)
}

// append appends records in order, and waits while the log is busy. done is the number of appended records.
// It is smaller than len(recs) if the log has no space.
func (d *Driver) append(recs []wal.Record) (done int, pos uint64, err error) {
	limit := int(d.batchBytes())
	for done < len(recs) {
		d.recs = d.recs[:0]
		size := 0
		for i := range recs[done:] {
			size += len(recs[done+i].Payload) + recordOverhead
			if i > 0 && size > limit {
				break
			}
			d.recs = append(d.recs, &recs[done+i])
		}
		if pos, err = d.appendSome(); err != nil {
			return done, 0, err
		}
		d.bytes += int64(size)
		done += len(d.recs)
	}
	return done, pos, nil
}

// batchBytes returns the approximate maximum size of the records in one append. A batch must fit
// into one segment, and should be much smaller, because it may leave the end of the segment before
// it unused.
func (d *Driver) batchBytes() int64 {
	if d.o.SegmentBytes > 0 {
		return min(appendBytes, d.o.SegmentBytes/16)
	}
	return appendBytes
}

func (d *Driver) appendSome() (uint64, error) {
	var pause backoff.Pause
	for {
		pos, err := d.log.AppendReserved(d.recs...)
		if !errors.Is(err, wal.ErrBusy) {
			return pos, err
		}
		if err := d.log.Flush(d.log.AppendedPos()); err != nil {
			return 0, err
		}
		if err := d.node.Pause(pause.Next(busyPauses)); err != nil {
			return 0, err
		}
	}
}

// busyPauses are those between two attempts to append to a busy log. Read only.
var busyPauses = backoff.Bounds{First: time.Millisecond, Last: 250 * time.Millisecond}
