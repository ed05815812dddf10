package proxy

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file ensures that a blocked client receives a pushed element before the pushing connection
// can remove it again. This transfer is called a handover.
//
// In Redis, the pipeline RPUSH q last; DEL q delivers the element to a client that is blocked on q.
// In a cluster, the blocked client pops the element with a separate request, which the DEL could
// overtake. Preventing that takes both sides, because only the proxy knows that the same client
// sent both commands (request.RecentPushes), and only the leader knows which clients are blocked.
// The proxy therefore marks the DEL with wire.FlagHandover. If no client is blocked on q, the flag
// has no effect. Otherwise the leader rejects the DEL until that client has been served, and the
// proxy retries it.
//
// Some requests are not sent to the leader of q, such as FLUSHALL, or a cross-partition DEL when
// the coordinator does not lead q. For these, a worker first sends a marked read of q to its
// leader, and forwards the request once that read has succeeded.

// handoverPause is the delay between attempts of a marked request.
const handoverPause = time.Millisecond

// handover is embedded in forwardedRequest. It holds the state of a request that may have to wait
// for blocked clients.
type handover struct {
	marked    []int    // positions of the marked commands; only a bundle has several
	probeKeys [][]byte // keys to pass to awaitHandover if onWorker is set

	firstRejected time.Time // zero if the request has not had to wait
	fetchingSince time.Time // time of the first request.ErrHandover
}

// protectKeys makes a new request wait until the clients that are blocked on keys have received
// their elements.
func (f *forwardedRequest) protectKeys(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	f.probeKeys = keys
	if !f.onWorker {
		// The request is not a bundle yet, so its only command is at position 0.
		f.marked = []int{0}
	}
}

// uncheckedAtCoordinator reports whether the coordinator may have rejected a marked request because
// it does not lead the keys, and so cannot check for blocked clients. It returns false for a bundle
// that requires the coordinator, because such a bundle is split up instead.
func (p *partitionRequest) uncheckedAtCoordinator() bool {
	marked := p.req.Flags&wire.FlagHandover != 0 && p.goesToCoordinator()
	return marked && p.reply.Status == wire.TooLarge && (p.viaCoordinator || len(p.parent.members) == 0)
}

// setHandoverFlag sets wire.FlagHandover for the next attempt if it is needed. The flag is omitted
// once the request has waited for request.MaxHandover. It is also omitted for a write that may
// already have been executed, because that write must not be rejected.
func (p *partitionRequest) setHandoverFlag() {
	f := p.parent
	p.req.Flags &^= wire.FlagHandover
	overdue := !f.firstRejected.IsZero() && time.Since(f.firstRejected) > request.MaxHandover
	if len(f.marked) == 0 || p.mayHaveExecuted || overdue {
		return
	}
	p.req.Flags |= wire.FlagHandover
	if !f.fetchingSince.IsZero() {
		p.req.WaitedMs = uint16(time.Since(f.fetchingSince).Milliseconds())
	}
}

// rejectedWith reports whether the last attempt was rejected with the given error.
func (p *partitionRequest) rejectedWith(busy request.Busy) bool {
	return p.reply.Status == wire.Busy && string(p.reply.Body) == string(busy)
}

// pauseForHandover schedules a retry after the leader has rejected a marked request.
func (p *partitionRequest) pauseForHandover() {
	f := p.parent
	if f.firstRejected.IsZero() {
		f.firstRejected = time.Now()
	}
	if f.fetchingSince.IsZero() && p.rejectedWith(request.ErrHandover) {
		f.fetchingSince = time.Now()
	}
	p.phase = pausing
	time.AfterFunc(handoverPause, p.Deliver)
}

// awaitHandover blocks until the clients that were woken by pushes to keys have fetched their
// elements, or until request.MaxHandover has passed. It sends each leader a marked read, which the
// Go client retries for as long as it is rejected. Errors are ignored, and the write proceeds
// regardless.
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
		req.Consistency = wire.Linearizable // routes the read to the leader
		_ = c.cluster.forward(ctx, partition, &req, new(wire.Response), nodeclient.ForwardOptions{})
	}
}
