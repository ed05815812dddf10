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

// Link is one direction between two nodes of a Proxied network, with its faults. It is safe for concurrent use.
type Link struct {
	blocked atomic.Bool  // no bytes pass; they arrive when the block ends
	delay   atomic.Int64 // a time.Duration
	rate    atomic.Int64 // bytes per second; 0: no limit

	relays  sync.Map     // its keys are the *relay that use the link
	largest atomic.Int64 // bytes that may pass in one read; 0: any number

	shuffling atomic.Bool  // frames are repeated and reordered
	frames    atomic.Int64 // number of repeated or reordered frames
}

// Slow delays the data, and limits it to a number of bytes per second. Zeros end that.
func (l *Link) Slow(delay time.Duration, bytesPerSecond int64) {
	l.delay.Store(int64(delay))
	l.rate.Store(bytesPerSecond)
}

// Swallow stops a connection when a single read has more than this many bytes, as when large packets are dropped.
// The receiver gets no error. 0 ends that for new connections.
func (l *Link) Swallow(bytes int64) { l.largest.Store(bytes) }

// Reset closes the connections. The node can open new ones.
func (l *Link) Reset() {
	for r := range l.relays.Range {
		r.(*relay).cut()
	}
}

// relay forwards one connection over a link.
type relay struct {
	link   *Link
	ends   [2]net.Conn
	ctx    context.Context // ends when the connection is broken
	cancel context.CancelFunc
}

// cut closes the connection.
func (r *relay) cut() {
	r.cancel()
	r.ends[0].Close()
	r.ends[1].Close()
}

// run forwards data in both directions until both sides have ended, or one has failed. first are the bytes
// already read from the caller.
func (r *relay) run(first []byte) {
	defer r.cut()
	var wg sync.WaitGroup
	wg.Go(func() { r.carry(r.ends[0], r.ends[1], first, newShuffler(r.link, first)) })
	wg.Go(func() { r.carry(r.ends[1], r.ends[0], nil, nil) })
	wg.Wait()
}

// piece is a part of the data on a link.
type piece struct {
	bytes []byte
	due   time.Time // earliest time of arrival
}

const (
	pieceBytes = 32 << 10
	maxPieces  = 32 // maximum number on the link; then the sender has to wait
)

// carry reads from one side and writes to the other, with the delays of the link. s may repeat and reorder
// frames after first.
func (r *relay) carry(from, to net.Conn, first []byte, s *shuffler) {
	way := make(chan piece, maxPieces)
	var wg sync.WaitGroup
	wg.Go(func() { r.deliver(to, way) })
	if len(first) > 0 {
		way <- piece{first, r.due()}
	}
	for {
		buf := make([]byte, pieceBytes)
		n, err := from.Read(buf)
		buf = buf[:n]
		if largest := r.link.largest.Load(); largest > 0 && int64(n) > largest {
			<-r.ctx.Done() // TCP sends it again and again, and nothing behind it arrives
			break
		}
		if n > 0 && s != nil {
			buf = s.pass(buf)
		}
		for part := range slices.Chunk(buf, pieceBytes) {
			// a whole frame would let the receiver wait too long for its first byte
			way <- piece{part, r.due()}
		}
		if err != nil {
			if err != io.EOF {
				r.cut()
			}
			break
		}
	}
	close(way)
	wg.Wait()
}

func (r *relay) due() time.Time { return time.Now().Add(time.Duration(r.link.delay.Load())) }

// deliver writes the pieces that arrive, and then signals the end.
func (r *relay) deliver(to net.Conn, way <-chan piece) {
	for p := range way {
		if !r.ripe(p) {
			continue // the connection is broken: discard the rest
		}
		if _, err := to.Write(p.bytes); err != nil {
			r.cut()
		}
	}
	if r.ctx.Err() == nil {
		to.(*net.TCPConn).CloseWrite() // an error means that the connection is already broken
	}
}

// ripe waits until a piece may arrive. It returns false if the connection breaks first.
func (r *relay) ripe(p piece) bool {
	pause := time.Until(p.due)
	if rate := r.link.rate.Load(); rate > 0 {
		pause = max(pause, 0) + time.Duration(len(p.bytes))*time.Second/time.Duration(rate)
	}
	if pause > 0 {
		timeutil.Sleep(r.ctx, pause)
	}
	for r.link.blocked.Load() && timeutil.Sleep(r.ctx, pollEvery) {
	}
	return r.ctx.Err() == nil
}
