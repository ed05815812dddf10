package raftgroup

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Host runs all of a node's Raft groups as a single state machine that consumes events and produces
// Effects. It performs no I/O and does not read a clock, so the caller must supply the time with
// Now. A Host is not safe for concurrent use.
//
// The caller drives it in a cycle:
//
//	h.Now(ms); h.Tick() / h.Receive(…) / h.Propose(…) / h.Read(…) / h.Persisted(…) …
//	err := h.Work(&fx)    // any error is fatal
//	append fx.Records to the log in order, and call h.Persisted(fx.Batch) once they are durable
//	send fx.Out to each node, and execute fx.Snapshots, fx.Installs and fx.Read
//	apply each batch returned by h.NextBatch()
//	call Work again at h.WakeAt()
type Host struct {
	o            Options
	logger       raftLogger
	now          int64         // monotonic time in ms
	precise      time.Duration // the same time, not rounded if the caller uses PreciseNow
	wall         int64         // Unix time in ms, sampled together with now
	startedAt    int64
	noVotesUntil int64 // after startup, vote requests are ignored until this time
	abstains     bool  // see SetAbstaining
	replicas     map[uint32]*replica
	order        []*replica // the replicas, sorted by group
	dirty        []*replica

	onLoss          func() // see AfterCrash
	syncsEverything bool   // see SyncEverything

	rounds       rounds
	logsAreLarge bool // whether the entries kept in memory for followers exceed Options.CatchUpBytes
	impediment   impediment
	heartbeats   heartbeatBatch
	spare        spareAppends
	paced        []*replica // the groups whose commits are being paced
	distance     distance
	wakeAt       int64

	batch    uint64 // number of the latest batch of records
	durable  uint64 // number of the latest durable batch of records
	unsynced []batchResponses
	early    []earlyWait          // oldest first
	batches  fifo.Queue[*replica] // groups that have committed entries for NextBatch

	catchUps []*catchUp // may include finished catch-ups
	reading  bool       // whether a LogRead is in progress

	elections electionLog
	counters  stats.Raft
	failed    error // if set, returned by every later call to Work
}

// NewHost returns a Host that has no groups. nowMs is the current monotonic time.
func NewHost(o Options, nowMs int64) *Host {
	o.setDefaults()
	h := &Host{
		o: o, logger: newRaftLogger(o.Logger), now: nowMs, startedAt: nowMs,
		replicas: map[uint32]*replica{}, spare: spareAppends{},
	}
	h.heartbeats.out = map[ring.NodeID][]byte{}
	h.noVotesUntil = nowMs + h.electionMs()
	h.rounds.newest = o.Seed
	h.rounds.responded = true
	return h
}

// electionMs returns the minimum election timeout in milliseconds.
func (h *Host) electionMs() int64 { return int64(h.o.ElectionTicks) * h.o.TickMs }

// MaxTicks is the maximum number of times that Tick may be called in a row to make up for a pause.
const MaxTicks = 3

// Per-group flow control limits. See raft.Config for their meaning.
const (
	maxMessageBytes     = 1 << 20
	maxInflightMessages = 256
	maxInflightBytes    = 16 << 20
	maxUncommittedBytes = 64 << 20
	maxApplyingBytes    = 16 << 20
)

// raftConfig returns the Raft library's configuration for r.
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

// Add adds a replica to the host. The replica may be new or recovered after a restart.
func (h *Host) Add(c RaftConfig) error {
	if h.replicas[c.Group] != nil {
		return fmt.Errorf("group %d already has a replica on this node", c.Group)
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

// Remove removes the group's local replica and fails its pending requests.
func (h *Host) Remove(group uint32) {
	r := h.replicas[group]
	if r == nil {
		return
	}
	r.close()
	delete(h.replicas, group)
	h.order = slices.DeleteFunc(h.order, func(o *replica) bool { return o == r })
	h.unsynced = slices.DeleteFunc(h.unsynced, func(b batchResponses) bool { return b.r == r })
	h.paced = slices.DeleteFunc(h.paced, func(o *replica) bool { return o == r })
	r.failEarly()
}

// Now sets the host's monotonic time in milliseconds. The time must never decrease.
func (h *Host) Now(ms int64) { h.PreciseNow(time.Duration(ms) * time.Millisecond) }

// PreciseNow is like Now, but has the resolution that pacing needs on a fast disk.
func (h *Host) PreciseNow(now time.Duration) {
	h.precise = max(h.precise, now)
	h.now = max(h.now, now.Milliseconds())
}

// SetClocks is like Now, but also sets the wall clock.
func (h *Host) SetClocks(now Instant) {
	h.Now(now.Monotonic)
	h.wall = now.Wall
}

func (h *Host) instant() Instant { return Instant{h.now, h.wall} }

// Tick advances every group's logical clock by one tick. Call it at most MaxTicks times in a row.
func (h *Host) Tick() {
	h.heartbeats.tick(h.batchTicks())
	// If the in-memory logs are too large, leaders stop retaining entries for lagging followers
	// (see replica.tick).
	keptPerGroup := (h.LogBytes() - h.PendingBytes() - h.o.CatchUpBytes) / int64(max(len(h.order), 1))
	h.logsAreLarge = keptPerGroup > h.o.KeepBytes
	for _, r := range h.order {
		r.tick()
	}
	h.pruneCatchUps()
	if h.now >= h.elections.quietUntil {
		h.logElections()
	}
}

// LogBytes returns the memory used by all log entries and queued proposals.
func (h *Host) LogBytes() (bytes int64) {
	for _, r := range h.order {
		bytes += int64(r.proposals.queueBytes) + r.log.bytes
	}
	return bytes
}

// PendingBytes returns the total size of the local proposals that do not have an outcome yet.
func (h *Host) PendingBytes() (bytes int64) {
	for _, r := range h.order {
		bytes += r.proposals.bytes()
	}
	return bytes
}

// Has returns the ID of the group's local replica, and reports whether there is one.
func (h *Host) Has(group uint32) (replica uint64, ok bool) {
	if r := h.replicas[group]; r != nil {
		return r.id, true
	}
	return 0, false
}

// activeReplica returns the group's local replica if it has the given ID and has not halted, and
// nil otherwise.
func (h *Host) activeReplica(group uint32, id uint64) *replica {
	if r := h.replicas[group]; r != nil && r.id == id && !r.halted {
		return r
	}
	return nil
}

// Unreachable tells the leaders on this host that node is currently unreachable.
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
