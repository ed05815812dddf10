package pubsub

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// retryEvery is the delay before an eventStream retries a failed poll.
	retryEvery = 50 * time.Millisecond
	// fromNow is a position that is out of range in every feed. The reply contains the feed's end.
	fromNow = 0
)

var errNoLeader = errors.New("the partition has no leader")

// An eventStream follows the keyspace events of one partition. It polls the feed of one node, which
// led the partition when the stream was opened, and stays with that node when the leader changes.
//
// If this node has a replica, the events come from that replica instead. The stream then needs its
// polls only for keymiss events, which occur at the leader.
type eventStream struct {
	relay     *eventRelay
	partition int
	local     bool   // whether the changes come from this node's replica
	reader    uint64 // see wire.EventFilter.Reader
	// opened is closed once the polled node records the events. It is nil if new subscribers do not
	// wait for that.
	opened chan struct{}

	// parent is the stream that delivered the earlier events of this partition's keys. It is nil
	// unless a split created the partition during the run.
	parent *eventStream

	silentTicks     atomic.Int64 // since the last successful poll
	leaderlessTicks int64        // since the local replica knew a leader; used only by tick

	mu       sync.Mutex
	node     string // the ID of the polled node; guarded by mu
	position uint64 // of the next event to publish; guarded by mu
}

func newEventStream(r *eventRelay, partition int, local bool) *eventStream {
	return &eventStream{relay: r, partition: partition, local: local, reader: rand.Uint64() | 1}
}

// newChild returns the stream for a partition that has been split off. It has the same source,
// because the child's replicas begin on the nodes of the parent's.
func (s *eventStream) newChild(partition int) *eventStream {
	child := newEventStream(s.relay, partition, s.local)
	if node, position := s.source(); position != fromNow {
		child.parent = s
		child.moveTo(node, fromSplit)
	}
	return child
}

func (s *eventStream) source() (node string, position uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node, s.position
}

func (s *eventStream) moveTo(node string, position uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = node
	s.position = position
}

// needsPolls reports whether subscribers would miss events if the polls failed.
func (s *eventStream) needsPolls() bool { return !s.local || s.relay.hub.ReportsMisses() }

// tick is called every superviseEvery. It returns false once the stream has been unable to receive
// events for lossTimeout.
func (s *eventStream) tick() bool {
	const limit = int64(lossTimeout / superviseEvery)
	s.leaderlessTicks++
	if node := s.relay.hub.node; !s.local || node.Leads(s.partition) || node.IsFollower(s.partition) {
		s.leaderlessTicks = 0
	}
	isSilent := s.silentTicks.Add(1) > limit
	return s.leaderlessTicks <= limit && (!isSilent || !s.needsPolls())
}

// follow publishes the partition's events. It returns when some are lost, or when ctx is done.
func (s *eventStream) follow(ctx context.Context) {
	awaited := s.opened != nil
	for ctx.Err() == nil {
		node, position := s.source()
		var reply wire.FilteredEvents
		var err error
		if position == fromNow {
			node, err = s.leader(ctx)
		}
		fetches := s.needsPolls()
		if err == nil {
			reply, err = s.poll(ctx, node, position, pollWait, fetches)
		}
		if err != nil {
			if !s.needsPolls() {
				s.moveTo("", fromNow)
			}
			timeutil.Sleep(ctx, retryEvery)
			continue
		}
		s.silentTicks.Store(0)
		if !fetches && s.needsPolls() {
			continue // keymiss events have been enabled, and the poll may have skipped some
		}
		s.relay.noteLetters(reply.Letters)
		if reply.HasGap() && !awaited && s.needsPolls() {
			return
		}
		if position == fromSplit && s.needsPolls() && !s.awaitParent(ctx, node) {
			return
		}
		s.publish(&reply)
		s.moveTo(node, reply.Next)
		if awaited {
			awaited = false
			s.relay.disconnect() // the subscribers that stopped waiting
			close(s.opened)
		}
	}
}

// leader returns the ID of the partition's leader.
func (s *eventStream) leader(ctx context.Context) (string, error) {
	_, leaders, err := s.relay.hub.cluster.Leaders(ctx)
	if err != nil || s.partition >= len(leaders) || leaders[s.partition] == "" {
		return "", cmp.Or(err, errNoLeader)
	}
	return leaders[s.partition], nil
}

// poll returns the events in a node's feed from the given position on. If there are none, the node
// waits for one. Unless fetches is set, the node skips all events, so the poll only keeps up with the
// feed's position.
func (s *eventStream) poll(
	ctx context.Context, node string, from uint64, wait time.Duration, fetches bool,
) (wire.FilteredEvents, error) {
	body := wire.WatchBody{
		Partition: uint32(s.partition), From: wire.WatchPosition{Index: from}, WaitMs: uint32(wait.Milliseconds()),
	}
	filter := wire.EventFilter{Reader: s.reader, Rewind: from}
	if fetches {
		filter.Prefixes = []string{""}
	}
	req := wire.Request{
		Op: wire.OpWatch, OpFlags: wire.WatchPrefix | wire.WatchEvents | wire.WatchFilter,
		Flags: wire.FlagConsistency, Consistency: wire.Local, Body: filter.Append(body.Append(nil)),
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	reply, err := s.relay.hub.cluster.ForwardTo(ctx, node, &req)
	if err != nil {
		return wire.FilteredEvents{}, err
	}
	return wire.DecodeFilteredEvents(reply)
}

// awaitParent waits until the parent's stream has published the events from before the split, so
// that the events of each key stay in order. It returns false if ctx is done first.
func (s *eventStream) awaitParent(ctx context.Context, node string) bool {
	const checkEvery = 5 * time.Millisecond
	// The node has replied for the child, so it has applied the split. A separate reader asks for
	// the end of the parent's feed, because the parent's own reader must keep its position.
	probe := &eventStream{relay: s.relay, partition: s.parent.partition}
	reply, err := probe.poll(ctx, node, fromNow, 0, false)
	for err != nil && timeutil.Sleep(ctx, retryEvery) {
		reply, err = probe.poll(ctx, node, fromNow, 0, false)
	}
	for ctx.Err() == nil {
		if _, position := s.parent.source(); position >= reply.Next {
			return true
		}
		timeutil.Sleep(ctx, checkEvery)
	}
	return false
}

// publish delivers the events in a reply, except for those that this node generates itself.
func (s *eventStream) publish(reply *wire.FilteredEvents) {
	h := s.relay.hub
	// The reply holds the setting from the time of its events. A node that has its own setting also
	// publishes the events of nodes that have none.
	letters := cmp.Or(reply.Letters, h.eventLetters())
	for i := range reply.List {
		e := &reply.List[i]
		generatedHere := s.local
		if e.Class == classMiss {
			generatedHere = h.node != nil && h.node.Leads(s.partition)
		}
		if !e.AllKeys() && !generatedHere && publishes(letters, e.Class) {
			h.publishEvent(letters, e, Message{audience: proxiedClients})
		}
	}
}
