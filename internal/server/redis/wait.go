package redis

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements WAIT and WAITAOF, which work by asking all nodes whether they have the
// connection's writes.
//
// Redis compares replication offsets, but here the hash slots are divided among partitions, each of
// which is a Raft group with its own log. To keep writes cheap, a write only marks its slots in a
// bit mask (request.ClientState.Written). When asked, each node catches up with the leaders of
// those slots, syncs its log if the command is WAITAOF, and confirms the slots that it holds
// (partition.Set.Confirm). It then has every write acknowledged so far, including this
// connection's. Because no log index is recorded, the scheme is unaffected by a failover or a
// partition split after the write. See docs/design/replication.md.

var (
	errTimeout         = resp.Err("timeout is not an integer or out of range")
	errNegativeTimeout = resp.Err("timeout is negative")
)

const maxWaitTimeout = 100 * 365 * 24 * time.Hour // a time.Duration overflows at 292 years

// parseTimeout parses a timeout in milliseconds.
func parseTimeout(arg []byte) (time.Duration, *resp.Error) {
	ms, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return 0, errTimeout
	case ms > 1<<62:
		return 0, resp.Err("timeout is out of range")
	case ms < 0:
		return 0, errNegativeTimeout
	}
	return time.Duration(min(ms, maxWaitTimeout.Milliseconds())) * time.Millisecond, nil
}

// handleWait executes WAIT numreplicas timeout. As in Redis, it does not block inside a
// transaction.
func handleWait(s *frontEnd, cmd call) {
	replicas, ok := resp.ParseInt(cmd.args[1])
	timeout, err := parseTimeout(cmd.args[2])
	switch {
	case !ok:
		s.out.Error(request.ErrNotInteger)
	case err != nil:
		s.out.Error(err)
	case s.withinExec:
		handleStateless(s, cmd)
	default:
		s.awaitCopies(cmd, &copyWait{want: copies{replicas: replicas}, timeout: timeout})
	}
}

// handleWaitAOF executes WAITAOF numlocal numreplicas timeout.
func handleWaitAOF(s *frontEnd, cmd call) {
	local, ok1 := resp.ParseInt(cmd.args[1])
	replicas, ok2 := resp.ParseInt(cmd.args[2])
	timeout, err := parseTimeout(cmd.args[3])
	switch {
	case !ok1 || !ok2:
		s.out.Error(request.ErrNotInteger)
	case local < 0 || local > 1:
		s.out.Errf("value is out of range, value must between 0 and 1")
	case replicas < 0:
		s.out.Errf("value is out of range, must be positive")
	case err != nil:
		s.out.Error(err)
	case local > 0 && s.shared.HasNode() && !s.shared.Local.Persistent():
		s.out.Errf("WAITAOF cannot be used when numlocal is set but appendonly is disabled.")
	default:
		s.awaitCopies(cmd, &copyWait{want: copies{local, replicas}, timeout: timeout, sync: true})
	}
}

// copies counts the nodes that hold a set of writes. The partition's leader plays the role of
// Redis's master.
type copies struct{ leader, replicas int64 }

// A copyWait holds the state of a WAIT or WAITAOF that is in progress.
type copyWait struct {
	want    copies
	timeout time.Duration // zero means no timeout
	sync    bool          // count only copies that are on disk
	slots   ring.SlotSet

	got copies // the highest counts so far
	// events is a bit set of what interrupted the wait: CLIENT UNBLOCK, a shutdown, the loss of
	// contact with the cluster, or the client hanging up.
	events atomic.Uint32
	cancel context.CancelFunc
}

func (w *copyWait) satisfied() bool {
	return w.got.leader >= w.want.leader && w.got.replicas >= w.want.replicas
}

// interruptedBy reports whether the given event interrupted the wait before it was satisfied.
func (w *copyWait) interruptedBy(event uint32) bool {
	return w.events.Load()&event != 0 && !w.satisfied()
}

// awaitCopies blocks the connection until enough nodes hold its writes or the timeout expires. If
// the connection has no recorded writes, it waits for all slots.
func (s *frontEnd) awaitCopies(cmd call, w *copyWait) {
	w.slots = cmp.Or(s.conn.State.Written, ring.AllSlots)
	// Only forwarded writes are recorded, and a client on the Redis Cluster port writes directly to
	// this node.
	if s.conn.RedisCluster {
		w.slots = ring.AllSlots
	}
	ctx, cancel := context.WithTimeout(s.shared.Ctx, cmp.Or(w.timeout, maxWaitTimeout))
	w.cancel = cancel
	s.copyWait.Store(w)
	s.signalMissedEvents()
	s.shared.Stats.BlockedClients.Add(1)
	reply := s.async(cmd.spec, func(_ context.Context, out *resp.Writer) error {
		s.service.pollCopies(ctx, w)
		cancel()
		s.copyWait.Store(nil)
		s.shared.Stats.BlockedClients.Add(-1)
		switch {
		case w.interruptedBy(eventUnblocked):
			return errUnblocked
		case w.interruptedBy(eventStopped):
			return errUnblockedByStop
		case w.interruptedBy(eventIsolated):
			return errIsolated
		case w.interruptedBy(eventHungUp): // as in Redis, don't reply, and ignore later input
		case w.sync:
			out.List(w.got.leader, w.got.replicas)
		default:
			out.Int(w.got.replicas)
		}
		return nil
	}, func() {
		if w.interruptedBy(eventHungUp) {
			s.conn.CloseAfterReplies()
		}
	})
	reply.SlowOnPurpose = true
}

// firstRoundTimeout is the timeout for the first round of pollCopies. It bounds how long an
// unresponsive node can delay a WAIT that the other nodes can satisfy.
const firstRoundTimeout = 100 * time.Millisecond

// pollCopies queries all nodes repeatedly until w is satisfied or ctx is done. The first round
// ignores ctx, so that even a very short wait returns real counts. Each later round has a longer
// timeout, to give slow nodes more time.
func (s *Service) pollCopies(ctx context.Context, w *copyWait) {
	body := (&wire.AdminRequest{Op: wire.AdminConfirm, Slots: uint64(w.slots), Sync: w.sync}).Append(nil)
	parent := s.process.Ctx
	for limit := firstRoundTimeout; ; limit = min(2*limit, wire.ConfirmTimeout) {
		round, cancel := context.WithTimeout(parent, limit)
		got := countCopies(s.queryAllNodes(round, body), w.slots)
		cancel()
		w.got = copies{max(w.got.leader, got.leader), max(w.got.replicas, got.replicas)}
		// Pause briefly between rounds. Sleep returns false once ctx is done.
		if w.satisfied() || !timeutil.Sleep(ctx, limit/8) {
			return
		}
		parent = ctx
	}
}

// queryAllNodes sends an administrative request to all nodes and returns their replies. Errors are
// ignored, because a node that fails has simply confirmed nothing.
func (s *Service) queryAllNodes(ctx context.Context, body []byte) [][]byte {
	if !s.process.HasProxy() {
		reply, _ := s.process.Local.Admin.Execute(ctx, body)
		return [][]byte{reply}
	}
	replies, _ := s.process.Cluster.ForwardToAll(ctx, &wire.Request{Op: wire.OpAdmin, Body: body})
	return replies
}

// countCopies counts the confirmed copies of each slot in the replies to wire.AdminConfirm, and
// returns the minimum over the given slots.
//
// Each confirmation covers a range of slots. Its Leader field is 1 if the node leads them, and
// Replicas is the number of followers that the node knows to hold the writes. For example, if three
// nodes confirm one slot and only two confirm another, the slots have two replicas and one, so WAIT
// reports one.
func countCopies(replies [][]byte, slots ring.SlotSet) copies {
	var bySlot [ring.Slots]struct{ nodes, leader, replicas uint8 }
	for _, reply := range replies {
		var confirmed []wire.Confirmation
		if json.Unmarshal(reply, &confirmed) != nil {
			continue
		}
		for _, c := range confirmed {
			for slot := c.First; slot <= min(c.Last, ring.Slots-1); slot++ {
				count := &bySlot[slot]
				count.leader = max(count.leader, c.Leader)
				// All but one of the nodes that confirmed the slot count as replicas. count.nodes
				// does not include the current node yet.
				count.replicas = max(count.replicas, c.Replicas, count.nodes)
				count.nodes++
			}
		}
	}
	// Start from the highest possible counts. A slot has at most one leader.
	lowest := copies{1, math.MaxInt64}
	for slot, count := range &bySlot {
		if slots.Has(slot) {
			lowest = copies{min(lowest.leader, int64(count.leader)), min(lowest.replicas, int64(count.replicas))}
		}
	}
	return lowest
}
