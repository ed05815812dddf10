package client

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

// sweeper ends calls whose time is up, without a timer for each call. It counts ticks, and each call stores
// the tick at which it times out. At every tick, the sweeper checks the calls of all connections. It sleeps
// while there are none.
//
// A timeout means that nothing is moving. So the timeout of a call starts again whenever the server answers a
// call that was sent before it on the same connection. Replies to later calls do not count, so a call that is
// stuck times out however busy the connection is.
type sweeper struct {
	tick         time.Duration
	timeoutTicks uint32        // Options.Timeout in ticks; 0: none
	now          atomic.Uint32 // number of ticks so far
	awake        atomic.Bool
	wake         chan struct{}              // capacity 1
	bulk         atomic.Pointer[bulkNotice] // the latest; nil: none
}

const (
	// ticksPerTimeout sets the precision of Options.Timeout.
	ticksPerTimeout = 64
	minTick         = time.Millisecond
	maxTick         = 50 * time.Millisecond
	// maxTicks limits a timeout, because tick numbers wrap around and are compared by their difference.
	maxTicks = 1 << 30
	// After idleTicks ticks without a call, the sweeper sleeps.
	idleTicks = 20
	// If replies are missing and nothing arrives for probeAfter, the client sends a PING. After the same
	// time again, it closes the connection.
	probeAfter = 5 * time.Second
	// If replies are missing and nothing arrives for silentAfter, calls move to other nodes that lead the
	// partitions now.
	silentAfter = time.Second
	// noneAnswered is conn.oldestAnswered until a reply arrives. No call is behind it.
	noneAnswered = math.MaxUint64
)

func (s *sweeper) init(timeout time.Duration) {
	s.wake = make(chan struct{}, 1)
	s.tick = maxTick
	if timeout > 0 {
		s.tick = min(max(timeout/ticksPerTimeout, minTick), maxTick)
		// Add one, because the current tick has already begun.
		s.timeoutTicks = uint32(min((timeout+s.tick-1)/s.tick+1, maxTicks))
	}
}

// setTimeout sets the tick at which the call times out, unless its context has a deadline.
func (s *sweeper) setTimeout(cl *call, bounded bool) {
	cl.mayExpire = !bounded && s.timeoutTicks > 0
	cl.expires = s.now.Load() + s.timeoutTicks
}

// notify wakes the sweeper. Call it after submitting a call. Then either the sweeper sees the call before it
// sleeps, or the caller sees that it sleeps.
func (s *sweeper) notify() {
	if !s.awake.Load() && s.awake.CompareAndSwap(false, true) {
		s.wake <- struct{}{}
	}
}

// spent returns how much of its time the call has used.
func (s *sweeper) spent(cl *call) time.Duration {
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
		for idle := 0; idle < idleTicks; {
			select {
			case <-ticker.C:
			case <-c.ctx.Done():
				return
			}
			idle++
			if c.sweepOnce(s.now.Add(1)) {
				idle = 0
			}
		}
		ticker.Stop()
		// A caller may have seen awake just before this line and not woken the sweeper. So check for calls
		// again.
		s.awake.Store(false)
		if c.busy() && s.awake.CompareAndSwap(false, true) {
			s.wake <- struct{}{}
		}
	}
}

// sweepOnce does the work of one tick. It reports whether the sweeper is still needed.
func (c *Client) sweepOnce(now uint32) (busy bool) {
	for _, n := range *c.all.Load() {
		for cn := range n.conns {
			busy = cn.expire(now, c.sweeper.tick) || busy
		}
		if n.retired.Load() && !c.releaseRetired(n) {
			busy = true
		}
	}
	return busy
}

// busy reports whether any connection has unanswered or waiting calls.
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

// expire completes the calls whose time is up, and closes a connection that was silent for too
// long. It reports whether the connection has open calls.
func (cn *conn) expire(now uint32, tick time.Duration) (busy bool) {
	client := cn.link.node.client
	silent := cn.silent.Load()
	sharedInUse := false
	extended := false
	unexplained := false
	alive := cn.reads.Load() != cn.lastSeen
	cn.mu.Lock()
	busy = cn.inFlight > 0
	late := cn.endCalls(func(cl *call) retry.Outcome {
		sharedInUse = sharedInUse || cl.sharesContext
		unexplained = client.sweeper.allowForBulkJob(cl, now) || unexplained
		extends := cl.detached.extraTicks > 0 && cl.state == callSent
		if extends {
			cl.detached.extraTicks--
			extended = true
		}
		if cl.position > cn.oldestAnswered || (extends && alive) {
			cl.expires = now + client.sweeper.timeoutTicks
		}
		if timedOut := cl.mayExpire && int32(now-cl.expires) >= 0; timedOut {
			return cl.ifSent(retry.TimedOutSent, retry.TimedOut)
		}
		mayMove := silent && (cl.state == callWaiting || cl.request().Repeatable())
		if mayMove && client.hasOtherNode(cl, cn) {
			cl.cause = errSilent
			return cl.ifSent(retry.Stalled, retry.LostUnsent)
		}
		return retry.Untried
	})
	cn.oldestAnswered = noneAnswered
	if !sharedInUse {
		cn.shared.reset() // another context may be shared now
	}
	cn.mu.Unlock()
	wake(late)
	if unexplained || (extended && cn.silentFor >= min(silentAfter, client.opts.Timeout)/2) {
		cn.sendProbe()
	}
	if busy {
		cn.checkSilence(tick)
	} else {
		cn.silentFor = 0
		cn.silent.Store(false)
	}
	return busy
}

// checkSilence checks a peer that has not answered all requests. A request may just be slow, so the
// client sends a PING before it closes the connection.
func (cn *conn) checkSilence(tick time.Duration) {
	if seen := cn.reads.Load(); seen != cn.lastSeen {
		cn.lastSeen = seen
		cn.silentFor = 0
		cn.silent.Store(false)
		return
	}
	before := cn.silentFor
	cn.silentFor += tick
	becameSilent := cn.silentFor >= silentAfter && cn.silent.CompareAndSwap(false, true)
	if c := cn.link.node.client; becameSilent && c.routes.Load() != nil {
		c.refreshSoon() // the leader may have changed
	}
	switch {
	case before < probeAfter && cn.silentFor >= probeAfter:
		cn.sendProbe()
	case cn.silentFor >= 2*probeAfter:
		cn.fail(fmt.Errorf("the server has not answered for %v", 2*probeAfter))
	}
}

// errSilent is the error of an attempt on a silent node, when another node leads the partition.
var errSilent = errors.New("the node does not answer, and another node leads the partition now")

// hasOtherNode reports whether another node can execute a call that waits on a silent connection.
func (c *Client) hasOtherNode(cl *call, cn *conn) bool {
	r := c.routes.Load()
	if r != nil && cl.keyless() {
		return r.replaced(cn.link.node)
	}
	to := cl.destination()
	return r.has(to) && r.parts[to].Elsewhere(cl.allowsFollower(), cn.link.node, (*node).health)
}

// sendProbe sends a PING without waiting for the reply, unless the previous one is not complete yet. Only the sweeper
// calls it.
func (cn *conn) sendProbe() {
	p := &cn.probe
	if cn.probing {
		select {
		case <-p.done:
		default:
			return
		}
	}
	p.req.Op = wire.OpPing
	p.dst = p.scratch[:0]
	cn.probing = cn.submit(context.Background(), p)
}
