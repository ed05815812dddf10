package nodeclient

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// The sweeper enforces Options.Timeout without the cost of a timer for each call. It maintains a
// tick counter, and each call stores the tick at which it times out. On every tick, the sweeper
// checks the pending calls on all connections. It sleeps while there are none.
//
// A timeout is meant to detect a lack of progress, so a call's timeout restarts whenever the server
// replies to a call that was sent before it on the same connection. Replies to later calls do not
// count, which ensures that a stuck call times out no matter how busy the connection is.
type sweeper struct {
	tick         time.Duration
	timeoutTicks uint32        // Options.Timeout in ticks, or 0 for no timeout
	now          atomic.Uint32 // number of ticks so far
	awake        atomic.Bool
	wake         chan struct{}              // capacity 1
	bulk         atomic.Pointer[bulkNotice] // latest report of a bulk job, or nil
}

const (
	// ticksPerTimeout determines the precision with which Options.Timeout is enforced.
	ticksPerTimeout = 64
	minTick         = time.Millisecond
	maxTick         = 50 * time.Millisecond
	// maxTicks is the longest possible timeout, in ticks. The limit is needed because tick numbers
	// wrap around and are compared by their difference.
	maxTicks = 1 << 30
	// idleTicks is the number of consecutive ticks without a pending call after which the sweeper
	// goes to sleep.
	idleTicks = 20
	// probeAfter is how long a connection with outstanding requests may receive nothing before the
	// client sends a PING. If nothing arrives for the same period again, the client closes the
	// connection.
	probeAfter = 5 * time.Second
	// silentAfter is how long a connection with outstanding requests may receive nothing before it
	// is considered silent. Calls on a silent connection move to another node if that node now
	// leads their partition.
	silentAfter = time.Second
	// noPosition is the value of conn.oldestReplied when no reply has arrived since the last tick.
	// No call's position is greater.
	noPosition = math.MaxUint64
)

func (s *sweeper) init(timeout time.Duration) {
	s.wake = make(chan struct{}, 1)
	s.tick = maxTick
	if timeout > 0 {
		s.tick = min(max(timeout/ticksPerTimeout, minTick), maxTick)
		// Add one tick, because part of the current tick has already elapsed.
		s.timeoutTicks = uint32(min((timeout+s.tick-1)/s.tick+1, maxTicks))
	}
}

// setTimeout sets the tick at which cl times out. If hasDeadline is true, the call's context has
// its own deadline, so the sweeper does not time it out.
func (s *sweeper) setTimeout(cl *Call, hasDeadline bool) {
	cl.mayExpire = !hasDeadline && s.timeoutTicks > 0
	cl.expires = s.now.Load() + s.timeoutTicks
}

// notify wakes the sweeper if it is asleep. It must be called after a call has been submitted. This
// order guarantees that either the sweeper sees the call before it goes to sleep, or notify sees
// that the sweeper is asleep.
func (s *sweeper) notify() {
	if !s.awake.Load() && s.awake.CompareAndSwap(false, true) {
		s.wake <- struct{}{}
	}
}

// spent returns how much of its timeout the call has used.
func (s *sweeper) spent(cl *Call) time.Duration {
	// cl.expires minus timeoutTicks is the tick at which the timeout last started.
	return time.Duration(s.now.Load()-(cl.expires-s.timeoutTicks)) * s.tick
}

// sweep is the sweeper's goroutine.
func (c *Client) sweep() {
	s := &c.sweeper
	ticker := time.NewTicker(s.tick)
	ticker.Stop()
	defer ticker.Stop()
	for {
		select {
		case <-s.wake:
		case <-c.ctx.Done():
			return
		}
		ticker.Reset(s.tick)
		previous := time.Now()
		for idle := 0; idle < idleTicks; {
			select {
			case <-ticker.C:
			case <-c.ctx.Done():
				return
			}
			idle++
			elapsed := time.Since(previous)
			previous = previous.Add(elapsed)
			if c.sweepOnce(s.now.Add(1), elapsed) {
				idle = 0
			}
		}
		ticker.Stop()
		// A caller may have seen awake set just before it is cleared here, and therefore not woken
		// the sweeper. Check for pending calls once more to avoid missing that call.
		s.awake.Store(false)
		if c.busy() && s.awake.CompareAndSwap(false, true) {
			s.wake <- struct{}{}
		}
	}
}

// sweepOnce performs the work for one tick: it expires calls and releases retired nodes. It reports
// whether the sweeper needs to stay awake. The argument elapsed is the time since the previous
// tick, which is much longer than a tick if the process was paused.
func (c *Client) sweepOnce(now uint32, elapsed time.Duration) (busy bool) {
	for _, n := range *c.all.Load() {
		for cn := range n.conns {
			busy = cn.expire(now, elapsed) || busy
		}
		if n.retired.Load() && !c.releaseRetired(n) {
			busy = true
		}
	}
	return busy
}

// busy reports whether any connection has requests in flight.
func (c *Client) busy() bool {
	for _, n := range *c.all.Load() {
		for cn := range n.conns {
			cn.mu.Lock()
			busy := cn.inFlight > 0
			cn.mu.Unlock()
			if busy {
				return true
			}
		}
	}
	return false
}

// expire performs one sweeper tick for the connection, and reports whether it has requests in
// flight. It completes the calls that have timed out, ends the attempts on a silent connection that
// another node could serve, and closes the connection if it has been silent for too long.
func (cn *Conn) expire(now uint32, elapsed time.Duration) (busy bool) {
	client := cn.link.node.client
	silent := cn.silent.Load()
	sharedInUse := false
	extended := false
	needsPing := false
	alive := cn.reads.Load() != cn.lastSeen
	cn.mu.Lock()
	busy = cn.inFlight > 0
	expired := cn.endCalls(func(cl *Call) retry.Outcome {
		sharedInUse = sharedInUse || cl.sharesContext
		needsPing = client.sweeper.allowForBulkJob(cl, now) || needsPing
		hasExtension := cl.detached.extraTicks > 0 && cl.state == callSent
		if hasExtension {
			cl.detached.extraTicks--
			extended = true
		}
		// Restart the timeout if an earlier call has received a reply, or if the call has been
		// granted extra time (see bulk.go) and the node is still sending data.
		if cl.position > cn.oldestReplied || (hasExtension && alive) {
			cl.expires = now + client.sweeper.timeoutTicks
		}
		if timedOut := cl.mayExpire && int32(now-cl.expires) >= 0; timedOut || cl.detached.isAbandoned() {
			return cl.ifSent(retry.TimedOutSent, retry.TimedOut)
		}
		// A call may move to another node only if it has not been sent, or if sending it twice is
		// safe.
		mayMove := silent && (cl.state == callWaiting || cl.request().Idempotent())
		if mayMove && client.hasOtherNode(cl, cn) {
			cl.cause = errSilent
			return cl.ifSent(retry.Stalled, retry.LostUnsent)
		}
		return retry.Untried
	})
	cn.oldestReplied = noPosition
	if !sharedInUse {
		cn.shared.reset() // allow another context to become the shared one
	}
	cn.mu.Unlock()
	wake(expired)
	// A PING reveals whether a bulk job is delaying the calls, and its reply shows that the node is
	// alive, which keeps extended calls from timing out.
	if needsPing || (extended && cn.silentFor >= min(silentAfter, client.opts.Timeout)/2) {
		cn.sendProbe()
	}
	// An outage of the path can stall the connection just as one during a long pause can, so the
	// server gets the same short time to show that the connection still works.
	if cn.monitored != nil && cn.monitored.PathRecovered() {
		elapsed = max(elapsed, 2*probeAfter)
	}
	// Data that arrived before a long pause says nothing about the connection now. An idle connection
	// may have stalled too, so it is checked before a call has to wait for it.
	if elapsed >= probeAfter {
		cn.lastSeen = cn.reads.Load()
		cn.sendProbe() // the reply to an earlier PING may just have been disregarded
		busy = true
	}
	if busy {
		cn.checkSilence(elapsed)
	} else {
		cn.silentFor = 0
		cn.silent.Store(false)
	}
	return busy
}

// checkSilence tracks how long a connection with outstanding requests has received nothing. Since a
// request may simply be slow, it sends a PING first, and closes the connection only if the silence
// continues.
//
// A pause of this process counts as silence, because the kernel keeps doubling its retransmission
// timeout in the meantime, and a connection can stall for minutes after the network has healed.
// After a pause, the server still has at least silentAfter to show that it is alive.
func (cn *Conn) checkSilence(elapsed time.Duration) {
	if seen := cn.reads.Load(); seen != cn.lastSeen {
		cn.lastSeen = seen
		cn.silentFor = 0
		cn.silent.Store(false)
		return
	}
	before := cn.silentFor
	cn.silentFor = min(before+elapsed, max(before+maxTick, 2*probeAfter-silentAfter))
	becameSilent := cn.silentFor >= silentAfter && cn.silent.CompareAndSwap(false, true)
	if c := cn.link.node.client; becameSilent && c.routes.Load() != nil {
		c.refreshSoon() // the leader may have changed
	}
	// The node's other connections may be idle, so give them a request to reply to. If they have
	// stalled too, they are then replaced together rather than one after another. This also reveals
	// the node's health if only long polls are waiting, for which silence is normal.
	if becameSilent {
		for other := range cn.link.node.conns {
			if other != cn {
				other.sendProbe()
			}
		}
	}
	switch {
	case before < probeAfter && cn.silentFor >= probeAfter:
		cn.sendProbe()
	case cn.silentFor >= 2*probeAfter:
		cn.fail(fmt.Errorf("the server has not responded for %v", 2*probeAfter))
	}
}

// errSilent is the error for an attempt that was abandoned because its node is silent and another
// node now leads the partition.
var errSilent = errors.New("the node is not responding, and the partition now has a different leader")

// hasOtherNode reports whether a different node could execute a call that is waiting on the silent
// connection cn.
func (c *Client) hasOtherNode(cl *Call, cn *Conn) bool {
	r := c.routes.Load()
	if r != nil && cl.keyless() {
		return r.replaced(cn.link.node)
	}
	to := cl.destination()
	return r.has(to) && r.parts[to].Elsewhere(cl.allowsFollower(), cn.link.node, (*Node).health)
}

// sendProbe sends a PING without waiting for the reply. It does nothing if the previous PING is
// still outstanding. Only the sweeper may call it.
func (cn *Conn) sendProbe() {
	p := &cn.probe
	if cn.probing {
		select {
		case <-p.done:
		default:
			return
		}
	}
	p.Req.Op = wire.OpPing
	p.Dst = p.Scratch[:0]
	cn.probing = cn.submit(context.Background(), p)
}
