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

// Client is the state that all Views of an engine share. It is safe for concurrent use.
type Client struct {
	data      *dataset.Dataset
	wake      func()
	replicas  []replica // by partition
	lastOwner atomic.Uint64

	mu     sync.Mutex
	stalls map[int]*Delay // by partition; guarded by mu
	// needed is the timeout that a slow partition has last needed, at the time neededAt. Guarded by mu.
	needed   time.Duration
	neededAt time.Time
}

// replica records whether this node's replica of a partition is recent enough to be read.
type replica struct {
	lowWatermark atomic.Uint64 // the replica may be read once it has applied this index
	// laggingUntil is a time in unix ns. Until then, no View waits for the replica to reach lowWatermark.
	laggingUntil atomic.Int64
}

func (r *replica) raiseLowWatermark(index uint64) {
	if index > r.lowWatermark.Load() { // a lost race leaves it too low, which only costs a conflict
		r.lowWatermark.Store(index)
	}
}

// NewClient returns the Client of an engine. wake is called when a Delay has ended.
func NewClient(data *dataset.Dataset, wake func()) *Client {
	c := &Client{data: data, wake: wake, replicas: make([]replica, len(data.Partitions)), stalls: map[int]*Delay{}}
	c.lastOwner.Store(rand.Uint64() >> 1) // so that owners differ between nodes and restarts
	return c
}

func (c *Client) exchange() *exchange.Exchange { return c.data.Node.Transactions().Exchange }

// ErrStalled is the error of a View if a partition has not answered in time. View.DelayOf reports which.
var ErrStalled = errors.New("a partition does not answer")

// View is the cluster as one attempt of a batch sees it. One goroutine at a time uses it.
type View struct {
	// Slots is the table of partitions at Begin.
	Slots *ring.Table
	// Clock is the latest time in the answers to Reserve, in unix ms. It is 0 without a reservation.
	Clock int64
	// Waited is the time that the attempt has spent waiting for other nodes.
	Waited time.Duration

	workspace  Workspace
	remoteKeys map[string]*remoteKey
	client     *Client
	timeout    time.Duration
	extra      time.Duration // the part of timeout that Extend has added
	partitions map[int]*partitionState
	fetched    map[string]*fetchedValue // see Prefetch
	hasStalls  bool

	owner            uint64    // names the View's reservations at the leaders
	slowSince        time.Time // when a slow job has got its reservation, plus LockRequest.Extra; or zero
	brief            bool      // reserve.Brief applies to that reservation
	releaseSemaphore func()    // is nil unless limitSemaphore has set it
	movedBytes       int       // the size of the entries that Move has returned
}

// partitionState is what a View knows of one partition.
type partitionState struct {
	delay *Delay // is nil as long as the partition answers

	reserved   bool
	reservedAt uint64 // the log index in the answer to Reserve

	opened, local bool
	grant         partition.ReadGrant // for the local replica
	// since is the lowest log index at which the attempt has read the partition. It is valid if hasRead is set.
	since   uint64
	hasRead bool
	// absentSince is the value of since in an earlier attempt, or nil. See View.Continue.
	absentSince *uint64

	leaderConfirmed bool // the leader has passed a read barrier for IdleTimes
}

func (s *partitionState) noteRead(index uint64) {
	if !s.hasRead || index < s.since {
		s.since = index
	}
	s.hasRead = true
}

// NewView returns a View. Call Begin next.
func (c *Client) NewView(w Workspace) *View {
	return &View{
		client:     c,
		workspace:  w,
		partitions: map[int]*partitionState{},
		fetched:    map[string]*fetchedValue{},
		remoteKeys: map[string]*remoteKey{},
	}
}

// Begin ends the last attempt, and begins the next.
func (v *View) Begin() {
	v.End()
	v.Slots = v.client.data.Slots.Load()
	v.timeout = v.client.timeout()
}

// Extend lets the attempt of a job with this much extra time wait longer for other nodes. Its requests are large,
// and another attempt would cost seconds. It also waits for local replicas that lag, because the alternative is a
// round trip for each key.
func (v *View) Extend(extraTime time.Duration) {
	extra := min(extraTime/16, MaxDelay)
	if v.extra == 0 && extra > 0 {
		for _, s := range v.partitions {
			s.opened = s.local
		}
	}
	v.timeout += extra - v.extra
	v.extra = extra
}

// End ends an attempt, and its reservations.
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

// DelayOf returns the Delay of a partition that does not answer. It returns nil if the partition answers, as far
// as this node knows.
func (v *View) DelayOf(partition int) *Delay { return v.stateOf(partition).delay }

// HasStalls reports whether DelayOf can return anything but nil.
func (v *View) HasStalls() bool { return v.hasStalls || v.client.hasStalls() }

func (v *View) stall(partition int) error {
	v.hasStalls = true
	v.stateOf(partition).delay = v.client.stall(partition, v.timeout)
	return ErrStalled
}

// beginWait returns the context for waiting for other nodes. Call end afterwards.
func (v *View) beginWait(timeout time.Duration) (ctx context.Context, end func()) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(v.client.data.Ctx, timeout)
	return ctx, func() {
		cancel()
		v.Waited += time.Since(began)
	}
}

// ask sends requests to the leaders of their partitions in parallel, and calls read for each answer. The error is
// ErrStalled, or that of a leader.
func (v *View) ask(
	kind exchange.Kind, requests map[int]exchange.Writer, timeout time.Duration,
	read func(partition int, in *exchange.Reader),
) (failure error) {
	if len(requests) == 0 {
		return nil
	}
	partitions := slices.Sorted(maps.Keys(requests))
	calls := make([]*exchange.Call, len(partitions))
	for i, partition := range partitions {
		if v.DelayOf(partition) == nil {
			timeout += exchange.TravelTime(len(requests[partition]))
			request := exchange.Request{Kind: kind, Partition: partition, Body: requests[partition]}
			calls[i] = v.client.exchange().Start(request)
		}
	}
	ctx, end := v.beginWait(timeout)
	defer end()
	for i, call := range calls {
		if call == nil {
			failure = ErrStalled
			continue
		}
		body, err := call.Wait(ctx)
		call.Drop()
		switch {
		case errors.Is(err, exchange.ErrNoAnswer):
			err = v.stall(partitions[i])
		case err == nil:
			in := exchange.NewReader(body)
			read(partitions[i], in)
			err = in.Err()
		}
		if err != nil {
			failure = err
		}
	}
	return failure
}

// Open reports whether the attempt reads a partition from this node's replica, which has then reached its low
// watermark. Otherwise the caller gets the keys with Copy. The error is ErrStalled.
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

// catchUp waits until a replica has reached its low watermark, and reports whether it has in time.
func (v *View) catchUp(p *partition.Partition) bool {
	const lagTime = time.Second
	r := &v.client.replicas[p.Number]
	// Other goroutines may lower r.lowWatermark, but the replica must include the index of the reservation.
	lowWatermark := max(r.lowWatermark.Load(), v.stateOf(p.Number).reservedAt)
	if p.Complete() >= lowWatermark {
		return true
	}
	if v.extra == 0 && time.Now().UnixNano() < r.laggingUntil.Load() {
		return false
	}
	ctx, end := v.beginWait(v.timeout)
	defer end()
	if _, err := partition.AwaitGrant(ctx, v.client.data.Leadership, p, wire.SessionReads, lowWatermark); err == nil {
		return true
	}
	r.laggingUntil.Store(time.Now().Add(lagTime).UnixNano())
	return false
}

// AwaitUnlocked must be called just before a key is copied from a local replica. It waits until the replica has
// applied the pending batch, if that writes the key.
func (v *View) AwaitUnlocked(p *partition.Partition, key []byte) error {
	v.stateOf(p.Number).noteRead(p.Complete())
	return v.awaitFinish(p, func(l *partition.Locks) bool { return l.Writes(key) })
}

func (v *View) awaitFinish(p *partition.Partition, locks func(*partition.Locks) bool) error {
	if l := p.Locks(); l == nil || !locks(l) {
		return nil
	}
	ctx, end := v.beginWait(v.timeout)
	defer end()
	if awaitFinish(ctx, p, locks) == nil {
		return nil
	}
	// Perhaps only this replica is cut off from its leader. With a higher low watermark, the next attempt does
	// not use it, and asks the leader.
	v.client.replicas[p.Number].raiseLowWatermark(p.Complete() + 1)
	return v.stall(p.Number)
}

// Intact reports whether the partitions are the same as at Begin, and no snapshot has replaced a local replica.
// Otherwise the attempt may have seen values that never existed.
func (v *View) Intact() bool {
	data := v.client.data
	for partition, s := range v.partitions {
		if s.local && data.Leadership.EndRead(data.Partitions[partition], s.grant) != nil {
			return false
		}
	}
	return data.Slots.Load() == v.Slots
}

// A View waits for votes voteTimeoutFactor times as long as for other answers, because a vote needs a write to
// the disks.
const voteTimeoutFactor = 4

// Commit commits one entry of command.Commit for each partition, in ascending order. listed says that the
// jobs depend on all keys: then all partitions are reserved whole, and each has an entry.
//
// If indexes is not nil, Commit waits until the entries are applied, and stores their indexes there; 0: not
// known. The error is ErrStalled, ErrValueTooLarge, or one of transactions.Manager.Commit.
func (v *View) Commit(parts []partition.Part, listed bool, indexes []uint64) error {
	b := coordinator.Batch{AllKeys: listed, AwaitsFinish: indexes != nil, Timeout: voteTimeoutFactor * v.timeout}
	b.Owner = v.owner
	b.Parts = make([]coordinator.Part, len(parts))
	for i := range parts {
		partition := parts[i].Partition.Number
		_, last := v.Slots.Range(partition)
		b.Parts[i] = coordinator.Part{Partition: partition, LastSlot: last, Body: parts[i].Entry}
		if listed {
			// If Reserve has failed, reservedAt is 0 and the vote must be no. But the AfterIndex 0 would allow
			// any index.
			b.Parts[i].AfterIndex = max(v.stateOf(partition).reservedAt, 1)
		}
	}
	err := v.client.data.Node.Transactions().Commit(v.client.data.Ctx, &b)
	for i, part := range b.Parts {
		if indexes != nil {
			indexes[i] = part.Applied
		}
		if part.Index != 0 {
			v.client.replicas[part.Partition].raiseLowWatermark(part.Index)
			v.stateOf(part.Partition).reserved = false
		}
	}
	if silent, ok := errors.AsType[*coordinator.UnavailableError](err); ok {
		return v.stall(silent.Partition)
	}
	return v.blameMoves(err)
}
