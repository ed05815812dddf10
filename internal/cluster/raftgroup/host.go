package raftgroup

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Host runs all Raft groups of a node as one state machine: events go in, effects come out. It is not
// safe for concurrent use, and has no clock: Now sets the time.
//
//	h.Now(ms); h.Tick() / h.Receive(…) / h.Propose(…) / h.Read(…) / h.Persisted(…) …
//	err := h.Work(&fx)    // after an error, stop
//	append fx.Records to the log, in order; once durable: h.Persisted(fx.Batch)
//	send fx.Out, by node; carry out fx.Snapshots, fx.Installs and fx.Read
//	apply each h.NextBatch()
//	call Work again at h.WakeAt()
type Host struct {
	o            Options
	logger       raftLogger
	now          int64 // ms, from a clock that never goes back
	wall         int64 // unix ms, read together with now
	startedAt    int64
	noVotesUntil int64 // after a start, the node gives no vote until this time
	abstains     bool  // see SetAbstaining
	replicas     map[uint32]*replica
	order        []*replica // sorted by group
	dirty        []*replica

	onLoss          func() // see AfterCrash
	syncsEverything bool   // see SyncEverything

	rounds       rounds
	logsAreLarge bool // the entries that are kept in memory for followers exceed Options.CatchUpBytes
	impediment   impediment
	heartbeats   heartbeatBatch
	spare        spareAppends
	wakeAt       int64

	batch    uint64 // number of the newest batch of records
	durable  uint64 // number of the newest durable batch
	unsynced []batchResponses
	early    []earlyWait          // oldest first
	batches  fifo.Queue[*replica] // groups with entries for NextBatch

	catchUps []*catchUp // may include some that have ended
	reading  bool       // a LogRead is running

	counters stats.Raft
	failed   error // error that every later Work returns
}

// NewHost returns a host without groups. nowMs is the current time.
func NewHost(o Options, nowMs int64) *Host {
	o.setDefaults()
	h := &Host{
		o: o, logger: newRaftLogger(o.Logger), now: nowMs, startedAt: nowMs,
		replicas: map[uint32]*replica{}, spare: spareAppends{},
	}
	h.heartbeats.out = map[ring.NodeID][]byte{}
	h.noVotesUntil = nowMs + h.electionMs()
	h.rounds.newest = o.Seed
	h.rounds.answered = true
	return h
}

func (h *Host) electionMs() int64 { return int64(h.o.ElectionTicks) * h.o.TickMs }

// MaxTicks is the maximum number of consecutive calls of Tick after a pause.
const MaxTicks = 3

// Limits for the traffic of a group.
const (
	maxMessageBytes     = 1 << 20
	maxInflightMessages = 256
	maxInflightBytes    = 16 << 20
	maxUncommittedBytes = 64 << 20
	maxApplyingBytes    = 16 << 20
)

func (h *Host) raftConfig(r *replica) *raft.Config {
	return &raft.Config{
		ID:                        r.id,
		ElectionTick:              h.o.ElectionTicks,
		HeartbeatTick:             h.o.HeartbeatTicks,
		Storage:                   r.log,
		Applied:                   r.c.Applied,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             maxMessageBytes,
		MaxCommittedSizePerReady:  maxApplyingBytes,
		MaxUncommittedEntriesSize: maxUncommittedBytes,
		MaxInflightMsgs:           maxInflightMessages,
		MaxInflightBytes:          maxInflightBytes,
		CheckQuorum:               true,
		PreVote:                   !mutant.On(mutant.NoPreVote),
		ReadOnlyOption:            raft.ReadOnlySafe,
		StepDownOnRemoval:         true,
		DisableProposalForwarding: !r.c.Forward,
		Logger:                    h.logger,
	}
}

// Add adds a replica, either a new one or one that was restored after a restart.
func (h *Host) Add(c RaftConfig) error {
	if h.replicas[c.Group] != nil {
		return fmt.Errorf("group %d has a replica here already", c.Group)
	}
	r, err := newReplica(h, c)
	if err != nil {
		return err
	}
	h.replicas[c.Group] = r
	h.order = append(h.order, r)
	slices.SortFunc(h.order, func(a, b *replica) int { return int(a.group) - int(b.group) })
	return nil
}

// Remove removes a group's replica and fails its waiting requests.
func (h *Host) Remove(group uint32) {
	r := h.replicas[group]
	if r == nil {
		return
	}
	r.close()
	delete(h.replicas, group)
	h.order = slices.DeleteFunc(h.order, func(o *replica) bool { return o == r })
	h.unsynced = slices.DeleteFunc(h.unsynced, func(b batchResponses) bool { return b.r == r })
	r.failEarly()
}

// Now sets the time in ms. The clock must never go back.
func (h *Host) Now(ms int64) { h.now = max(h.now, ms) }

// SetClocks is like Now, but also sets the wall clock.
func (h *Host) SetClocks(now Instant) {
	h.Now(now.Monotonic)
	h.wall = now.Wall
}

func (h *Host) instant() Instant { return Instant{h.now, h.wall} }

// Tick advances the time of every group by one tick. Call it at most MaxTicks times in a row.
func (h *Host) Tick() {
	h.heartbeats.tick(h.batchTicks())
	keptPerGroup := (h.LogBytes() - h.PendingBytes() - h.o.CatchUpBytes) / int64(max(len(h.order), 1))
	h.logsAreLarge = keptPerGroup > h.o.KeepBytes
	for _, r := range h.order {
		r.tick()
	}
	h.pruneCatchUps()
}

// LogBytes returns the memory of all log entries, including waiting ones.
func (h *Host) LogBytes() (bytes int64) {
	for _, r := range h.order {
		bytes += int64(r.proposals.queueBytes) + r.log.bytes
	}
	return bytes
}

// PendingBytes returns the size of the entries that were proposed here and have no outcome yet.
func (h *Host) PendingBytes() (bytes int64) {
	for _, r := range h.order {
		bytes += r.proposals.bytes()
	}
	return bytes
}

// Has reports whether this node has a replica of the group, and returns its id.
func (h *Host) Has(group uint32) (replica uint64, ok bool) {
	if r := h.replicas[group]; r != nil {
		return r.id, true
	}
	return 0, false
}

// activeReplica returns the replica of a group if it has this id and has not halted. Otherwise it returns nil.
func (h *Host) activeReplica(group uint32, id uint64) *replica {
	if r := h.replicas[group]; r != nil && r.id == id && !r.halted {
		return r
	}
	return nil
}

// Unreachable reports that a node cannot be reached at the moment.
func (h *Host) Unreachable(node ring.NodeID) {
	for _, r := range h.order {
		if r.role != raft.StateLeader {
			continue
		}
		r.large.drop(node)
		for _, p := range r.conf.nodes {
			if p.node == node && p.id != r.id {
				r.rn.ReportUnreachable(p.id)
			}
		}
	}
}
