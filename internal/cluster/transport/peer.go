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

// peer holds the transport's state for one remote node: the queues of outgoing frames, the state of
// the goroutine that sends them (see run), and the connection on which the node's frames arrive.
//
// The node may restart, or a second process may be started with the same node ID. Each process
// therefore has a random boot ID. Once a new process has sent a frame, the previous one is
// considered stale and its connections are rejected.
type peer struct {
	t     *Transport
	node  ring.NodeID
	queue queue
	// urgent holds frames that must not wait behind those in queue; see urgent.go.
	urgent queue
	// replyOn is the urgent connection from the peer, while the Handler is processing one of its frames.
	replyOn atomic.Pointer[conn]

	dialNow chan struct{} // capacity 1; tells run to skip its backoff because the peer is alive

	exited chan struct{} // guarded by t.mu; closed when the most recent run goroutine exits

	usage usage           // used only by run
	epoch context.Context // used only by run; the oldest Options.Epoch that a queued frame can belong to

	version atomic.Uint32 // protocol version of the last handshake, or 0 before the first
	// recoveries counts how often the main connection has been established after a failure.
	recoveries atomic.Uint32

	sentFrames, sentBytes, receivedFrames, receivedBytes, dropped atomic.Uint64

	mu        sync.Mutex
	connected bool      // guarded by mu
	addr      string    // guarded by mu; the address that was last dialed
	lastErr   string    // guarded by mu
	refused   bool      // guarded by mu; whether lastErr proves that the peer is running
	logged    string    // guarded by mu; the last error that was logged
	in        *incoming // guarded by mu
	boot      uint64    // guarded by mu; boot ID of the newest process that has sent a frame, or 0
	stale     []uint64  // guarded by mu; boot IDs of up to maxStale replaced processes
}

// maxStale is the maximum length of peer.stale.
const maxStale = 8

func newPeer(t *Transport, node ring.NodeID) *peer {
	p := &peer{t: t, node: node, dialNow: make(chan struct{}, 1)}
	p.queue.wake = make(chan struct{}, 1)
	p.urgent.wake = make(chan struct{}, 1)
	return p
}

// run is the peer's sender goroutine. It dials the peer, sends the queued frames, and redials with
// backoff after a failure. While the peer is unused, it waits for the next frame without holding a
// connection. It returns when ctx is done or the peer's address is no longer known.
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
		if lasted > t.limits.PauseMax { // the connection was healthy for a while, so restart the backoff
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
		case <-time.After(pause.NextJittered(pauses, rand.Uint64())):
		case <-p.dialNow:
			pause.Reset()
		}
	}
}

// connectAndSend opens the main connection and sends frames over it until it is closed. It returns
// how long the connection lasted, and the error that ended it or prevented it from being opened.
func (p *peer) connectAndSend(ctx context.Context, addr string) (lasted time.Duration, err error) {
	start := time.Now()
	c, reply, err := p.t.open(ctx, addr, p.node, purposeFrames)
	if err != nil {
		return 0, err
	}
	defer c.release()
	p.version.Store(uint32(reply.version))
	p.discardEndedEpoch()
	p.up(addr)
	if p.t.options.Connected != nil {
		p.t.options.Connected(p.node)
	}

	urgentCtx, stopUrgent := context.WithCancel(ctx)
	var urgent sync.WaitGroup
	urgent.Go(func() { p.runUrgent(urgentCtx, addr) })
	// The remote side sends only keepalives. A maximum payload size of 0 makes anything else an error.
	err = p.stream(ctx, c, &p.queue, func() (err error) {
		for frames := c.frames(0, p.t.limits.Idle); err == nil; {
			_, err = frames.next()
		}
		return err
	})
	stopUrgent()
	urgent.Wait()
	return time.Since(start), err
}

// discard empties q and reports whether it held any frames. Raft resends the messages that still
// matter, and stale frames would only delay them.
func (p *peer) discard(q *queue) bool {
	q.take()
	frames, _ := q.done()
	p.dropped.Add(uint64(frames))
	return frames > 0
}

// discardEndedEpoch empties the queue if it may hold frames from an epoch that has ended. An epoch
// is a context supplied by Options.Epoch, which the layer above cancels to withdraw the frames that
// it has queued so far. A node does so when it discovers that it has been working with an expired
// set of users.
func (p *peer) discardEndedEpoch() {
	if p.epoch == nil || p.epoch.Err() == nil {
		return
	}
	p.epoch = p.t.options.Epoch()
	if p.discard(&p.queue) && p.t.options.Lost != nil {
		p.t.options.Lost(p.node)
	}
}

// up records that the main connection has been established, and raises the queue limit accordingly.
func (p *peer) up(addr string) {
	p.queue.setLimit(p.t.limits.QueueBytes)
	p.mu.Lock()
	if p.lastErr != "" {
		p.recoveries.Add(1)
	}
	p.connected = true
	p.addr = addr
	p.lastErr = ""
	p.refused = false
	p.logged = ""
	p.mu.Unlock()
	p.t.log.Info("connected to a peer", "peer", p.node, "addr", addr)
}

// failed records why the peer is disconnected and lowers the queue limit. It logs the error unless
// it repeats the one that was logged last, and reports whether the peer was connected until now.
func (p *peer) failed(addr string, err error) (wasConnected bool) {
	p.queue.setLimit(p.t.limits.OfflineBytes)
	text := err.Error()
	p.mu.Lock()
	wasConnected = p.connected
	shouldLog := wasConnected || (text != p.logged && p.t.logLimiter.allow("dial "+p.node.String()))
	if shouldLog {
		p.logged = text
	}
	p.connected = false
	p.addr = addr
	p.lastErr = text
	p.refused = ProvesRunning(err)
	p.mu.Unlock()

	if shouldLog && err != ErrClosed {
		message := "cannot connect to a peer; will keep trying"
		if wasConnected {
			message = "lost the connection to a peer"
		}
		p.t.log.Warn(message, "peer", p.node, "addr", addr, "error", text)
	}
	return wasConnected
}

// stream sends the frames in q over c until ctx is done or the connection fails. Meanwhile, read must
// consume the input until it fails, which detects a dead connection.
func (p *peer) stream(ctx context.Context, c *conn, q *queue, read func() error) error {
	defer context.AfterFunc(ctx, c.abort)()
	var readErr error
	readDone := make(chan struct{})
	p.t.tasks.Go(func() {
		readErr = read()
		close(readDone)
		c.abort() // interrupt any write in progress
	})
	writeErr := p.write(c, q, readDone)
	c.abort()
	<-readDone
	return cmp.Or(writeErr, readErr)
}

// write sends the greeting (an optional first frame supplied by Options.Greeting), followed by the
// frames in q as they are added, and a keepalive whenever the connection has been quiet for too
// long. It returns nil when stop is closed, and errUnused when the main connection has had no
// frames to send for Limits.Unused.
func (p *peer) write(c *conn, q *queue, stop <-chan struct{}) error {
	var greeting []byte // an empty greeting is sent as a keepalive
	if p.t.options.Greeting != nil {
		greeting = p.t.options.Greeting()
	}
	// The first frame is sent even if it is empty, because it shows the receiver that this process
	// is alive; see confirmBoot.
	if err := c.send(appendFrame(nil, greeting)); err != nil {
		return err
	}
	q.conn.Store(c)
	defer q.conn.Store(nil)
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
			q.done() // matches the final take, which returned nothing

		case <-timer.C:
			q.trim()
			if q == &p.queue && p.unused() {
				return errUnused
			}
			interval := p.t.keepaliveEvery()
			if time.Since(lastWrite) >= interval {
				if err := c.send(keepalive[:]); err != nil {
					return err
				}
				lastWrite = time.Now()
			}
			timer.Reset(interval - time.Since(lastWrite))
		}
	}
}

// sendChunks writes the chunks returned by queue.take to the connection.
func (c *conn) sendChunks(chunks []chunk) error {
	// A frame may span chunks, so keep trySend from writing between them.
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	for _, chunk := range chunks {
		chunk.seal()
		if err := c.sendLocked(chunk.b); err != nil {
			return err
		}
		for _, part := range chunk.large {
			if err := c.sendLocked(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// incoming represents the main connection on which a peer's frames arrive.
type incoming struct {
	c    *conn
	boot uint64
	done chan struct{} // closed after the last Handler call for this connection

	urgentMu sync.Mutex // held while the Handler processes an urgent frame
	up       bool       // guarded by urgentMu; whether urgent frames may be delivered
}

// stalePeer reports whether the process with the given boot ID has been replaced by a newer process
// with the same node ID.
func (p *peer) stalePeer(boot uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.stale, boot)
}

// setIncoming makes in the peer's current incoming connection and returns the previous one, if any.
func (p *peer) setIncoming(in *incoming) *incoming {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.in
	p.in = in
	return old
}

// clearIncoming undoes setIncoming, unless another connection has replaced in since then.
func (p *peer) clearIncoming(in *incoming) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.in == in {
		p.in = nil
	}
}

// confirmBoot records that the process with the given boot ID has sent a frame and is therefore
// alive, and marks the peer's previous process as stale. A hello is not sufficient evidence for
// this, because it may have been waiting in the network buffers since before its sender exited.
//
// confirmBoot returns false if the process was itself replaced between its hello and its first
// frame. Such a process must not replace its successor, or both would be stale and neither could
// connect again.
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
