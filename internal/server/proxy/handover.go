package proxy

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// In RPUSH q last; DEL q, a client that is blocked on q must get its element before the DEL. Only the proxy knows
// that one client has sent both (request.RecentPushes), and only the leader knows the blocked clients. So the proxy
// marks the DEL with wire.FlagHandover. If no client waits for q, the mark changes nothing. Otherwise the leader
// refuses the DEL until that client is served, and the proxy repeats it.
//
// Some requests do not go to the leader of q: FLUSHALL, or a DEL of keys in several partitions if the coordinator does
// not lead q. A worker first sends a marked read of q in their place.

// handoverPause is the time between the attempts of a marked request.
const handoverPause = time.Millisecond

// handover has the fields of a forwardedRequest that may have to wait for blocked clients.
type handover struct {
	marked    []int    // the positions of its commands that need the mark; only a bundle has more than one
	probeKeys [][]byte // the keys for awaitHandover, if onWorker is set

	firstRefusal  time.Time // zero: it has not waited
	fetchingSince time.Time // its first request.ErrHandover
}

// protectKeys makes a new request wait for the clients that are blocked on some keys.
func (f *forwardedRequest) protectKeys(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	f.probeKeys = keys
	f.onWorker = f.onWorker || (f.parts[0].destination() == atCoordinator && !f.conn.jobsTakeAnything())
	if !f.onWorker {
		f.marked = []int{0}
	}
}

// uncheckedAtCoordinator reports whether the coordinator may have rejected a marked request because it does not lead
// the keys. A bundle that needs the coordinator is split instead.
func (p *partitionRequest) uncheckedAtCoordinator() bool {
	marked := p.req.Flags&wire.FlagHandover != 0 && p.goesToCoordinator()
	return marked && p.reply.Status == wire.TooLarge && (p.viaCoordinator || len(p.parent.members) == 0)
}

// setHandoverFlag marks the next attempt if necessary. A write that may have been executed must not be refused.
func (p *partitionRequest) setHandoverFlag() {
	f := p.parent
	p.req.Flags &^= wire.FlagHandover
	overdue := !f.firstRefusal.IsZero() && time.Since(f.firstRefusal) > request.MaxHandover
	if len(f.marked) == 0 || p.mayHaveExecuted || overdue {
		return
	}
	p.req.Flags |= wire.FlagHandover
	if !f.fetchingSince.IsZero() {
		p.req.WaitedMs = uint16(time.Since(f.fetchingSince).Milliseconds())
	}
}

// refusedWith reports whether the last attempt has ended with this error.
func (p *partitionRequest) refusedWith(busy request.Busy) bool {
	return p.reply.Status == wire.Busy && string(p.reply.Body) == string(busy)
}

// pauseForHandover repeats a refused request in a moment.
func (p *partitionRequest) pauseForHandover() {
	f := p.parent
	if f.firstRefusal.IsZero() {
		f.firstRefusal = time.Now()
	}
	if f.fetchingSince.IsZero() && p.refusedWith(request.ErrHandover) {
		f.fetchingSince = time.Now()
	}
	p.phase = pausing
	time.AfterFunc(handoverPause, p.Deliver)
}

// awaitHandover blocks until the woken clients have fetched their elements from some keys, or for
// request.MaxHandover. The Go client repeats a refused read. After an error, the write proceeds anyway.
func (c *ConnBackend) awaitHandover(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, request.MaxHandover)
	defer cancel()
	slots := c.Slots()
	byPartition := make([][][]byte, slots.Len())
	for _, key := range keys {
		partition := slots.Of(key)
		byPartition[partition] = append(byPartition[partition], key)
	}
	for partition, keys := range byPartition {
		if len(keys) == 0 {
			continue
		}
		req := newCommandRequest(wire.CommandReads, append(resp.Args("exists"), keys...))
		req.Flags = wire.FlagHandover | wire.FlagConsistency
		req.Consistency = wire.Linearizable // so that it goes to the leader
		_ = c.cluster.forward(ctx, partition, &req, new(wire.Response), false)
	}
}
