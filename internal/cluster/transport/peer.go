package transport

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// peer is the state for another node: the queue of frames for it, the goroutine (run) that sends them, and
// the connection on which its frames arrive.
type peer struct {
	t     *Transport
	node  ring.NodeID
	queue queue
	// urgent are frames that must not wait behind others: see urgent.go.
	urgent  queue
	dialNow chan struct{} // capacity 1: the other side is alive, dial now

	ended chan struct{} // guarded by t.mu; closed when the last run has ended

	usage usage           // only used by run
	epoch context.Context // only used by run; no queued frame is from an earlier Options.Epoch

	version atomic.Uint32 // protocol version of the last handshake; 0: none yet

	sentFrames, sentBytes, receivedFrames, receivedBytes, dropped atomic.Uint64

	mu        sync.Mutex
	connected bool      // guarded by mu
	addr      string    // guarded by mu; last dialled address
	lastErr   string    // guarded by mu
	logged    string    // guarded by mu; error that was already logged
	in        *incoming // guarded by mu
	boot      uint64    // guarded by mu; newest process that has connected and sent a frame; zero: none
	stale     []uint64  // guarded by mu; processes that were replaced by a newer one, at most maxStale
}

// maxStale is the maximum length of peer.stale.
const maxStale = 8

func newPeer(t *Transport, node ring.NodeID) *peer {
	p := &peer{t: t, node: node, dialNow: make(chan struct{}, 1)}
	p.queue.wake = make(chan struct{}, 1)
	p.urgent.wake = make(chan struct{}, 1)
	return p
}

// run connects, and connects again after failures, until ctx ends or no address is known. It waits
// without a connection while the peer is unused.
func (p *peer) run(ctx context.Context) {
	t := p.t
	defer p.discard(&p.queue)
	defer p.queue.stop()
	var pause backoff.Pause
	pauses := backoff.Bounds{First: t.limits.PauseMin, Last: t.limits.PauseMax}
	p.usage.at = time.Now()
	if t.options.Epoch != nil {
		p.epoch = t.options.Epoch()
	}
	for ctx.Err() == nil {
		addr, ok := t.options.Resolve(p.node)
		if !ok {
			p.failed(addr, ErrUnknownNode)
			return
		}
		lasted, err := p.connectAndSend(ctx, addr)
		if lasted > t.limits.PauseMax { // the connection has worked, so the backoff starts again
			pause.Reset()
		}
		if ctx.Err() != nil {
			p.failed(addr, ErrClosed)
			return
		}
		if err != errUnused {
			wasConnected := p.failed(addr, err)
			discarded := p.discard(&p.queue)
			if (wasConnected || discarded) && t.options.Lost != nil {
				t.options.Lost(p.node)
			}
		}
		if err == errUnused || p.unused() {
			p.awaitFrame(ctx)
			pause.Reset()
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause.Take(pauses, rand.Uint64())):
		case <-p.dialNow:
			pause.Reset()
		}
	}
}

// connectAndSend opens a connection and sends frames over it. It returns why the connection has ended or could not
// be opened, and the time for which it has existed.
func (p *peer) connectAndSend(ctx context.Context, addr string) (lasted time.Duration, err error) {
	began := time.Now()
	c, a, err := p.t.open(ctx, addr, p.node, purposeFrames)
	if err != nil {
		return 0, err
	}
	defer c.release()
	p.version.Store(uint32(a.version))
	p.discardEndedEpoch()
	p.up(addr)
	if p.t.options.Connected != nil {
		p.t.options.Connected(p.node)
	}

	urgentCtx, stopUrgent := context.WithCancel(ctx)
	var urgent sync.WaitGroup
	urgent.Go(func() { p.runUrgent(urgentCtx, addr) })
	err = p.stream(ctx, c, &p.queue)
	stopUrgent()
	urgent.Wait()
	return time.Since(began), err
}

// discard drops the queued frames, and reports whether there were any. Raft repeats the messages
// that still matter, and old frames would only delay them.
func (p *peer) discard(q *queue) bool {
	q.take()
	frames, _ := q.done()
	p.dropped.Add(uint64(frames))
	return frames > 0
}

// discardEndedEpoch drops the queued frames if some may be from an epoch that has ended.
func (p *peer) discardEndedEpoch() {
	if p.epoch == nil || p.epoch.Err() == nil {
		return
	}
	p.epoch = p.t.options.Epoch()
	if p.discard(&p.queue) && p.t.options.Lost != nil {
		p.t.options.Lost(p.node)
	}
}

// up records a new connection.
func (p *peer) up(addr string) {
	p.queue.setLimit(p.t.limits.QueueBytes)
	p.mu.Lock()
	p.connected = true
	p.addr = addr
	p.lastErr = ""
	p.logged = ""
	p.mu.Unlock()
	p.t.log.Info("connected to a peer", "peer", p.node, "addr", addr)
}

// failed records why there is no connection, and logs it unless the reason is the same as before.
func (p *peer) failed(addr string, err error) (wasConnected bool) {
	p.queue.setLimit(p.t.limits.OfflineBytes)
	text := err.Error()
	p.mu.Lock()
	wasConnected = p.connected
	isNews := wasConnected || (text != p.logged && p.t.logLimiter.allow("dial "+p.node.String()))
	if isNews {
		p.logged = text
	}
	p.connected = false
	p.addr = addr
	p.lastErr = text
	p.mu.Unlock()

	if isNews && err != ErrClosed {
		message := "cannot connect to a peer; will keep trying"
		if wasConnected {
			message = "lost the connection to a peer"
		}
		p.t.log.Warn(message, "peer", p.node, "addr", addr, "error", text)
	}
	return wasConnected
}

// stream writes a queue to a connection until ctx ends or the connection fails.
func (p *peer) stream(ctx context.Context, c *conn, q *queue) error {
	defer context.AfterFunc(ctx, c.abort)()
	// The other side sends only keepalives. Reading them detects a dead connection.
	var readErr error
	readEnded := make(chan struct{})
	p.t.tasks.Go(func() {
		frames := c.frames(0, p.t.limits.Idle)
		for readErr == nil {
			_, readErr = frames.next()
		}
		close(readEnded)
		c.abort() // stops a write in progress
	})
	writeErr := p.write(c, q, readEnded)
	c.abort()
	<-readEnded
	return cmp.Or(writeErr, readErr)
}

// write sends the greeting, and then the queued frames and keepalives. It returns nil when stop is closed.
func (p *peer) write(c *conn, q *queue, stop <-chan struct{}) error {
	var greeting []byte // without one, the frame is a keepalive
	if p.t.options.Greeting != nil {
		greeting = p.t.options.Greeting()
	}
	if err := c.send(appendFrame(nil, greeting)); err != nil { // the first frame confirms that this process is alive
		return err
	}
	timer := time.NewTimer(p.t.keepaliveEvery())
	defer timer.Stop()
	lastWrite := time.Now()
	for {
		select {
		case <-stop:
			return nil

		case <-q.wake:
			for chunks := q.take(); len(chunks) > 0; chunks = q.take() {
				lastWrite = time.Now()
				err := c.sendChunks(chunks)
				frames, bytes := q.done()
				if err != nil {
					p.dropped.Add(uint64(frames))
					return err
				}
				p.sentFrames.Add(uint64(frames))
				p.sentBytes.Add(uint64(bytes))
			}
			q.done() // ends the last take, which was empty

		case <-timer.C:
			q.trim()
			if isMain := q == &p.queue; isMain && p.unused() {
				return errUnused
			}
			every := p.t.keepaliveEvery()
			if time.Since(lastWrite) >= every {
				if err := c.send(keepalive[:]); err != nil {
					return err
				}
				lastWrite = time.Now()
			}
			timer.Reset(every - time.Since(lastWrite))
		}
	}
}

// sendChunks writes the result of queue.take.
func (c *conn) sendChunks(chunks []chunk) error {
	for _, chunk := range chunks {
		chunk.seal()
		if err := c.send(chunk.b); err != nil {
			return err
		}
		for _, part := range chunk.large {
			if err := c.send(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// incoming is the connection on which a peer's frames arrive.
type incoming struct {
	c    *conn
	boot uint64
	done chan struct{} // closed after the last call of the Handler for this connection

	urgentMu sync.Mutex // held while an urgent frame is handled
	up       bool       // guarded by urgentMu: urgent frames may be handled
}

// stalePeer reports whether a newer process with the same node id has replaced this one.
func (p *peer) stalePeer(boot uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.stale, boot)
}

// setIncoming makes in the current connection, and returns the previous one.
func (p *peer) setIncoming(in *incoming) *incoming {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.in
	p.in = in
	return old
}

// clearIncoming removes a connection that setIncoming has set.
func (p *peer) clearIncoming(in *incoming) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.in == in {
		p.in = nil
	}
}

// confirmBoot records that the process of this boot is alive, because it has sent a frame. Only then the
// previous process counts as replaced. A hello is not enough: it may have waited in the network buffers
// after its sender had ended.
//
// It reports false for a process that was replaced between its hello and its first frame. That process
// must not replace its own successor, or both would be refused from then on.
func (p *peer) confirmBoot(boot uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Contains(p.stale, boot) {
		return false
	}
	if p.boot != 0 && p.boot != boot {
		if len(p.stale) == maxStale {
			p.stale = slices.Delete(p.stale, 0, 1)
		}
		p.stale = append(p.stale, p.boot)
	}
	p.boot = boot
	return true
}
