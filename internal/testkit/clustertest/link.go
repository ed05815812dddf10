//go:build unix

package clustertest

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A Link represents the connections that one node opens to another on a Proxied network, and holds
// the faults that apply to them. It is safe for concurrent use.
//
// The proxy forwards each of these connections with a relay. For each direction, one goroutine
// reads chunks of data and stamps them with a delivery time, and another writes them once the
// link's faults allow it.
type Link struct {
	blocked atomic.Bool  // whether data is held back until the link is unblocked
	delay   atomic.Int64 // a time.Duration
	rate    atomic.Int64 // in bytes per second; zero means no limit
	bytes   atomic.Int64 // bytes delivered so far, in both directions

	relays     sync.Map     // set of the *relay values that use the link
	stallAbove atomic.Int64 // size limit set by StallAbove; zero means no limit

	shuffling      atomic.Bool  // whether frames are being duplicated and reordered
	shuffledFrames atomic.Int64 // number of frames duplicated or reordered so far
}

// Slow delays the link's data and limits its bandwidth. A zero argument removes the corresponding
// restriction.
func (l *Link) Slow(delay time.Duration, bytesPerSecond int64) {
	l.delay.Store(int64(delay))
	l.rate.Store(bytesPerSecond)
}

// Bytes returns the number of bytes that the link has delivered so far, in both directions.
func (l *Link) Bytes() int64 { return l.bytes.Load() }

// Proxy returns a loopback address whose connections are forwarded over the link to target, until
// ctx is done. It makes a link available to other servers, such as a Redis replica. The zero Link
// is ready for this use.
func (l *Link) Proxy(ctx context.Context, target string) (*net.TCPAddr, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return // the listener was closed
			}
			go l.connect(ctx, caller, target, nil)
		}
	}()
	return listener.Addr().(*net.TCPAddr), nil
}

// connect forwards the caller's connection to target until it ends or ctx is done, and then closes
// it. hello holds the bytes that were already read from the caller, if the caller is a node.
func (l *Link) connect(ctx context.Context, caller net.Conn, target string, hello []byte) {
	defer caller.Close()
	callee, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	r := &relay{link: l, ends: [2]net.Conn{caller, callee}}
	r.ctx, r.cancel = context.WithCancel(ctx)
	defer context.AfterFunc(ctx, r.close)()
	l.relays.Store(r, nil)
	defer l.relays.Delete(r)
	r.run(hello)
}

// StallAbove makes a connection stall as soon as a single read exceeds the given number of bytes,
// which simulates a network that drops large packets. The receiver does not see an error. Passing
// zero removes the limit, but does not revive stalled connections.
func (l *Link) StallAbove(bytes int64) { l.stallAbove.Store(bytes) }

// Reset closes the link's current connections. The node is free to open new ones.
func (l *Link) Reset() {
	for r := range l.relays.Range {
		r.(*relay).close()
	}
}

// A relay forwards one connection over a link. ends holds the connection from the caller, followed
// by the connection to the destination.
type relay struct {
	link   *Link
	ends   [2]net.Conn
	ctx    context.Context // canceled when the connection is broken
	cancel context.CancelFunc
}

// close closes both ends of the connection.
func (r *relay) close() {
	r.cancel()
	r.ends[0].Close()
	r.ends[1].Close()
}

// run forwards data in both directions until both sides have finished or one has failed. first
// holds the bytes that were already read from the caller.
func (r *relay) run(first []byte) {
	defer r.close()
	var wg sync.WaitGroup
	// Only the direction from the caller is shuffled, because a node sends messages only on
	// connections that it opened.
	wg.Go(func() { r.forward(r.ends[0], r.ends[1], first, newShuffler(r.link, first)) })
	wg.Go(func() { r.forward(r.ends[1], r.ends[0], nil, nil) })
	wg.Wait()
}

// A chunk is a run of bytes in flight on a link.
type chunk struct {
	bytes []byte
	due   time.Time // earliest delivery time
}

const (
	chunkBytes = 32 << 10
	maxChunks  = 32 // chunks in flight before the sender blocks
)

// forward copies data in one direction, starting with first, and applies the link's faults. If s is
// non-nil, it may duplicate and reorder the frames that follow first.
func (r *relay) forward(from, to net.Conn, first []byte, s *shuffler) {
	inFlight := make(chan chunk, maxChunks)
	var wg sync.WaitGroup
	wg.Go(func() { r.deliver(to, inFlight) })
	if len(first) > 0 {
		inFlight <- chunk{first, r.due()}
	}
	scratch := make([]byte, chunkBytes)
	for {
		n, err := from.Read(scratch)
		buf := slices.Clone(scratch[:n])
		if limit := r.link.stallAbove.Load(); limit > 0 && int64(n) > limit {
			// TCP would retransmit the dropped packet forever, so no later data can arrive either.
			<-r.ctx.Done()
			break
		}
		if n > 0 && s != nil {
			buf = s.process(buf)
		}
		for part := range slices.Chunk(buf, chunkBytes) {
			// Split large frames, because on a throttled link the receiver would otherwise wait too
			// long for the first byte.
			inFlight <- chunk{part, r.due()}
		}
		if err != nil {
			if err != io.EOF {
				r.close()
			}
			break
		}
	}
	close(inFlight)
	wg.Wait()
}

// due returns the earliest delivery time for data that is read now.
func (r *relay) due() time.Time { return time.Now().Add(time.Duration(r.link.delay.Load())) }

// deliver writes each chunk to the connection when it is due, and then closes the connection's
// write side.
func (r *relay) deliver(to net.Conn, inFlight <-chan chunk) {
	for p := range inFlight {
		if !r.awaitDue(p) {
			continue // the connection is broken, so just drain the channel
		}
		r.link.bytes.Add(int64(len(p.bytes)))
		if _, err := to.Write(p.bytes); err != nil {
			r.close()
		}
	}
	if r.ctx.Err() == nil {
		to.(*net.TCPConn).CloseWrite() // an error means that the connection is already broken
	}
}

// awaitDue waits until the link's delay, bandwidth limit and blocking allow p to be delivered. It
// returns false if the connection breaks first.
func (r *relay) awaitDue(p chunk) bool {
	pause := time.Until(p.due)
	if rate := r.link.rate.Load(); rate > 0 {
		// Add the time that it takes to transmit the chunk at the link's bandwidth.
		pause = max(pause, 0) + time.Duration(len(p.bytes))*time.Second/time.Duration(rate)
	}
	if pause > 0 {
		sleepPrecisely(r.ctx, pause)
	}
	// Poll until the link is unblocked. Sleep returns false if the connection breaks first.
	for r.link.blocked.Load() && timeutil.Sleep(r.ctx, pollInterval) {
	}
	return r.ctx.Err() == nil
}
