package remote

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Client holds the state that is shared by all of an engine's Views. It is safe for concurrent use.
type Client struct {
	data      *dataset.Dataset
	wake      func()
	replicas  []replica // indexed by partition
	lastOwner atomic.Uint64

	mu     sync.Mutex
	stalls map[int]*Delay // by partition; guarded by mu
	// slowTimeout is the timeout that a slow partition most recently required, and slowTimeoutAt is
	// when it was recorded. Guarded by mu.
	slowTimeout   time.Duration
	slowTimeoutAt time.Time
}

// replica tracks whether this node's replica of a partition is recent enough to be read. Its low
// watermark is raised whenever a reply shows that the leader has reached a later log index, so that
// the next attempt does not read data that is known to be stale.
type replica struct {
	lowWatermark atomic.Uint64 // index that the replica must apply before it is read
	// laggingUntil is set when the replica has failed to catch up. Until this time, in Unix
	// nanoseconds, Views do not wait for it to reach lowWatermark.
	laggingUntil atomic.Int64
}

func (r *replica) raiseLowWatermark(index uint64) {
	// A race can leave the watermark too low, which at worst causes a conflict.
	if index > r.lowWatermark.Load() {
		r.lowWatermark.Store(index)
	}
}

// NewClient returns the Client for an engine. wake is called whenever a Delay ends.
func NewClient(data *dataset.Dataset, wake func()) *Client {
	c := &Client{data: data, wake: wake, replicas: make([]replica, len(data.Partitions)), stalls: map[int]*Delay{}}
	// Start at a random value, so that owner IDs differ across nodes and restarts.
	c.lastOwner.Store(rand.Uint64() >> 1)
	return c
}

func (c *Client) exchange() *exchange.Exchange { return c.data.Node.Transactions().Exchange }

// ErrStalled is returned by a View if a partition did not reply in time. Use View.DelayOf to find
// out which partition is stalled.
var ErrStalled = errors.New("a partition is not responding")

// A View gives jobs access to all partitions of the cluster, for one attempt to run and commit
// them. It reads from local replicas where it can and contacts the leaders otherwise. What it reads
// may be stale, so the attempt must end with Commit or Confirm, which validate every key.
//
// A partition that does not reply within a short timeout is marked as stalled, and further requests
// to it fail immediately with ErrStalled (see stalls.go).
//
// A View is reused for later attempts. It is not safe for concurrent use.
type View struct {
	// Slots is the slot table that was current when Begin was called.
	Slots *ring.Table
	// Clock is the latest leader time reported in the replies to Reserve, in Unix milliseconds. It
	// is 0 if there is no reservation.
	Clock int64
	// Window, unless it is zero, is the period in which Commit or Confirm must take effect. They return
	// an error with the status of exchange.ErrWindowClosed if they reach a leader too late.
	Window exchange.Window
	// Waited is the total time that the attempt has spent waiting for other nodes.
	Waited time.Duration

	workspace  Workspace
	remoteKeys map[string]*remoteKey
	client     *Client
	timeout    time.Duration
	extra      time.Duration // the part of timeout added by Extend
	partitions map[int]*partitionState
	fetched    map[string]*fetchedValue // see Prefetch
	barriers   partition.ReadGroup      // see beginBarriers
	hasStalls  bool

	owner uint64 // identifies the View's reservations on the leaders
	// slowSince is the time at which a slow job obtained its reservation, plus LockRequest.Extra.
	// It is zero for other jobs.
	slowSince       time.Time
	brief           bool        // whether reserve.Brief applies to that reservation
	renewedUntil    time.Time   // see Renew
	semaphoreExpiry *time.Timer // nil unless set by acquireSemaphore
	movedBytes      int         // total size of the entries returned by Move

	scanned int             // number of keys that Scan has received from other nodes
	listed  map[string]bool // see RecordListed
	counts  map[int][]int64 // results of CountKeys, by database
}

// partitionState holds a View's state for one partition.
type partitionState struct {
	delay *Delay // nil unless the partition is stalled

	reserved   bool
	reservedAt uint64 // log index in the reply to Reserve

	// opened is set once Open has decided where to read the partition, and local holds that
	// decision.
	opened, local bool
	grant         partition.ReadGrant // for the local replica
	// since is the lowest log index at which the attempt has read the partition. It is valid only
	// if hasRead is true.
	since   uint64
	hasRead bool
	// absentSince is the value of since from an earlier attempt, or nil. See View.Continue.
	absentSince *uint64

	leaderConfirmed bool // the leader has passed a read barrier for IdleTimes
}

func (s *partitionState) recordRead(index uint64) {
	if !s.hasRead || index < s.since {
		s.since = index
	}
	s.hasRead = true
}

// NewView returns a View that stores its copies in w. Call Begin before using it.
func (c *Client) NewView(w Workspace) *View {
	return &View{
		client:     c,
		workspace:  w,
		partitions: map[int]*partitionState{},
		fetched:    map[string]*fetchedValue{},
		remoteKeys: map[string]*remoteKey{},
	}
}

// Begin starts a new attempt, ending the previous one if necessary.
func (v *View) Begin() {
	v.End()
	v.Slots = v.client.data.Slots.Load()
	v.timeout = v.client.timeout()
}

// Extend increases the attempt's timeout for a job that has been granted extraTime. Such a job
// sends large requests, and retrying it would take seconds. An extended attempt also waits for
// lagging local replicas, because the alternative is a round trip for every key.
func (v *View) Extend(extraTime time.Duration) { v.extendTimeout(min(extraTime/16, MaxDelay)) }

// extendTimeout raises the part of the timeout that has been added to extra.
func (v *View) extendTimeout(extra time.Duration) {
	if extra <= v.extra {
		return
	}
	// Make Open reconsider the partitions whose local replicas it has skipped.
	if v.extra == 0 {
		for _, s := range v.partitions {
			s.opened = s.local
		}
	}
	v.timeout += extra - v.extra
	v.extra = extra
}

// End finishes the attempt and releases its reservations.
func (v *View) End() {
	v.release()
	clear(v.partitions)
	clear(v.fetched)
	clear(v.remoteKeys)
	*v = View{
		client: v.client, workspace: v.workspace,
		partitions: v.partitions, fetched: v.fetched, remoteKeys: v.remoteKeys,
	}
}

func (v *View) stateOf(partition int) *partitionState {
	s := v.partitions[partition]
	if s == nil {
		s = &partitionState{delay: v.client.stallOf(partition)}
		v.partitions[partition] = s
		v.hasStalls = v.hasStalls || s.delay != nil
	}
	return s
}

// DelayOf returns the Delay of a stalled partition, or nil if the partition is not known to be
// stalled.
func (v *View) DelayOf(partition int) *Delay { return v.stateOf(partition).delay }

// HasStalls reports whether DelayOf may return a non-nil Delay for any partition.
func (v *View) HasStalls() bool { return v.hasStalls || v.client.hasStalls() }

// stall marks a partition as stalled and returns ErrStalled.
func (v *View) stall(partition int) error {
	v.hasStalls = true
	v.stateOf(partition).delay = v.client.stall(partition, v.timeout)
	return ErrStalled
}

// beginWait returns a context for waiting on other nodes. The caller must call end afterward, which
// adds the elapsed time to v.Waited.
func (v *View) beginWait(timeout time.Duration) (ctx context.Context, end func()) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(v.client.data.Ctx, timeout)
	return ctx, func() {
		cancel()
		v.Waited += time.Since(began)
	}
}

// callLeaders sends requests to the leaders of their partitions, in one message per node, and calls
// read with each reply. If any request fails, it returns ErrStalled or the leader's error.
func (v *View) callLeaders(
	kind exchange.Kind, requests map[int]exchange.Writer, timeout time.Duration,
	read func(partition int, in *exchange.Reader),
) (failure error) {
	if len(requests) == 0 {
		return nil
	}
	var sent []exchange.Request
	for _, partition := range slices.Sorted(maps.Keys(requests)) {
		if v.DelayOf(partition) != nil {
			failure = ErrStalled
			continue
		}
		timeout += exchange.TravelTime(len(requests[partition]))
		sent = append(sent, exchange.Request{Kind: kind, Partition: partition, Body: requests[partition]})
	}
	calls := v.client.exchange().StartAll(sent...)
	ctx, end := v.beginWait(timeout)
	defer end()
	for i, call := range calls {
		body, err := call.Wait(ctx)
		call.Drop()
		switch {
		case errors.Is(err, exchange.ErrNoReply):
			err = v.stall(sent[i].Partition)
		case err == nil:
			in := exchange.NewReader(body)
			read(sent[i].Partition, in)
			err = in.Err()
		}
		if err != nil {
			failure = err
		}
	}
	return failure
}

// Open reports whether the attempt should read p from this node's replica. If so, the replica has
// reached its low watermark. If not, the caller must fetch the keys with Copy. The only possible
// error is ErrStalled.
func (v *View) Open(p *partition.Partition) (local bool, err error) {
	s := v.stateOf(p.Number)
	if s.delay != nil {
		return false, ErrStalled
	}
	if s.opened {
		return s.local, nil
	}
	s.opened = true
	leadership := v.client.data.Leadership
	if !leadership.HasReplica(p) || !v.catchUp(p) {
		return false, nil
	}
	s.grant, err = leadership.BeginRead(p, wire.Local, 0, nil)
	s.local = err == nil
	return s.local, nil
}

// catchUp waits for the local replica of p to reach its low watermark, and reports whether it did
// so in time.
func (v *View) catchUp(p *partition.Partition) bool {
	const lagTime = time.Second
	r := &v.client.replicas[p.Number]
	// Another goroutine may lower r.lowWatermark, but the replica must have applied at least the
	// index of the reservation.
	lowWatermark := max(r.lowWatermark.Load(), v.stateOf(p.Number).reservedAt)
	if p.Complete() >= lowWatermark {
		return true
	}
	// Do not wait again for a replica that recently failed to catch up, unless the attempt has been
	// extended (see Extend).
	if v.extra == 0 && time.Now().UnixNano() < r.laggingUntil.Load() {
		return false
	}
	ctx, end := v.beginWait(v.timeout)
	defer end()
	// A read at the SessionReads level is granted once the replica has applied the given index.
	if _, err := partition.AwaitGrant(ctx, v.client.data.Leadership, p, wire.SessionReads, lowWatermark); err == nil {
		return true
	}
	r.laggingUntil.Store(time.Now().Add(lagTime).UnixNano())
	return false
}

// AwaitUnlocked must be called immediately before a key is copied from a local replica. If a
// prepared transaction writes the key, it waits until the replica has applied that transaction.
func (v *View) AwaitUnlocked(p *partition.Partition, key []byte) error {
	v.stateOf(p.Number).recordRead(p.Complete())
	return v.awaitFinish(p, func(l *partition.Locks) bool { return l.Writes(key) })
}

// awaitFinish waits for p's prepared transaction if mustWait returns true for its locks. If the
// wait times out, it marks p as stalled.
func (v *View) awaitFinish(p *partition.Partition, mustWait func(*partition.Locks) bool) error {
	if l := p.Locks(); l == nil || !mustWait(l) {
		return nil
	}
	ctx, end := v.beginWait(v.timeout)
	defer end()
	if awaitFinish(ctx, p, mustWait) == nil {
		return nil
	}
	// The problem may be only that this replica is isolated from its leader. Raise the low
	// watermark so that the next attempt bypasses the replica and queries the leader.
	v.client.replicas[p.Number].raiseLowWatermark(p.Complete() + 1)
	return v.stall(p.Number)
}

// Intact reports whether the slot table is unchanged since Begin and no snapshot has replaced a
// local replica that was read. If it returns false, the attempt may have observed a state that
// never existed.
func (v *View) Intact() bool {
	data := v.client.data
	for partition, s := range v.partitions {
		if s.local && data.Leadership.EndRead(data.Partitions[partition], s.grant) != nil {
			return false
		}
	}
	return data.Slots.Load() == v.Slots
}

// voteTimeoutFactor is how much longer a View waits for commit votes than for other replies. A vote
// takes longer because it requires a disk write.
const voteTimeoutFactor = 4

// Commit atomically commits parts, which must contain one command.Commit entry per partition, in
// ascending partition order. listed means that the jobs depend on the entire set of keys. In that
// case every partition must have been reserved as a whole and must have an entry in parts.
//
// If indexes is non-nil, Commit waits until the entries have been applied and stores their log
// indexes in it, using 0 for an index that is unknown. It returns ErrStalled, ErrValueTooLarge, or
// an error from transactions.Manager.Commit.
func (v *View) Commit(parts []partition.Part, listed bool, indexes []uint64) error {
	if listed {
		v.skipEvictions()
	}
	b := coordinator.TxnBatch{AllKeys: listed, AwaitsFinish: indexes != nil, Timeout: voteTimeoutFactor * v.timeout}
	b.Owner = v.owner
	b.Window = v.Window
	b.Parts = make([]coordinator.Part, len(parts))
	for i := range parts {
		partition := parts[i].Partition.Number
		_, last := v.Slots.Range(partition)
		b.Parts[i] = coordinator.Part{Partition: partition, LastSlot: last, Body: parts[i].Entry}
		if listed {
			// If Reserve failed, reservedAt is 0 and the partition must vote no. An AfterIndex of 0
			// would accept any index, so use at least 1.
			b.Parts[i].AfterIndex = max(v.stateOf(partition).reservedAt, 1)
		}
	}
	err := v.client.data.Node.Transactions().Commit(v.client.data.Ctx, &b)
	for i, part := range b.Parts {
		if indexes != nil {
			indexes[i] = part.Applied
		}
		// The partition has logged its part, and Service.Prepare has released its reservation.
		if part.Index != 0 {
			v.client.replicas[part.Partition].raiseLowWatermark(part.Index)
			v.stateOf(part.Partition).reserved = false
		}
	}
	if unavailable, ok := errors.AsType[*coordinator.UnavailableError](err); ok {
		return v.stall(unavailable.Partition)
	}
	return v.translateTooLarge(err)
}
