package blocking

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Handover delays those writes of one connection that would take an element away from a blocked client: see
// request.RecentPushes. A write waits only for the clients that were woken before its first refusal, and for each
// at most request.MaxHandover. So neither a stuck reader nor a busy key can starve it.
type Handover struct {
	waiters *Waiters
	client  request.Client
	pushes  request.RecentPushes
	since   time.Time // the first refusal of the write that waits now
	waiting bool      // since is valid
}

// NewHandover returns the Handover of a client.
func (all *Waiters) NewHandover(client request.Client) Handover {
	return Handover{waiters: all, client: client}
}

// errAwaitedBundle tells a proxy to send the commands of a bundle one by one. Never change it.
var errAwaitedBundle = wire.NewError(wire.TooLarge, "a blocked client must be served between the commands")

// Active reports whether Check is needed. It is small, so that the compiler inlines it.
func (h *Handover) Active() bool { return h.waiting || !h.waiters.queues.Empty() }

// Check returns an error if a request must not be executed yet. pending says that earlier requests of the
// connection have no reply.
func (h *Handover) Check(r *request.Request, pending bool) error {
	if r.AwaitsHandover {
		return h.waiters.checkForwarded(r)
	}
	if state := h.client.State(); state.FromNode || state.NamedRouter {
		return nil // many clients share this connection, and their proxy keeps their pushes apart
	}
	atRisk := h.pushes.AtRisk(r)
	if len(atRisk) > 0 {
		if err := h.checkKeys(atRisk, pending && r.Ordered()); err != nil {
			return err
		}
		h.waiting = false
	}
	h.pushes.Record(r, atRisk, h.client)
	return nil
}

func (h *Handover) checkKeys(keys [][]byte, pending bool) error {
	now := time.Now()
	abandoned := now.Sub(h.since) > 2*request.MaxHandover // a native client need not repeat its request
	if !h.waiting || abandoned {
		h.since = now
	}
	for _, key := range keys {
		switch awaited, fetching := h.waiters.queues.Awaited(key, now.Add(-request.MaxHandover), h.since); {
		case awaited && pending:
			return request.ErrPushPending
		case fetching:
			h.waiting = true
			return request.ErrHandover
		}
	}
	return nil
}

// Trim frees the memory of an idle client.
func (h *Handover) Trim() {
	h.pushes.Reset(h.client)
	h.waiting = false
}

// checkForwarded is Handover.Check for a request that a proxy has marked. A marked read stands in for a write that
// another node will execute, so all its keys count.
func (all *Waiters) checkForwarded(r *request.Request) (err error) {
	if r.DeclaresReads {
		for key := range r.Keys() {
			err = cmp.Or(err, all.checkForwardedKey(r, key))
		}
		return err
	}
	r.EachRemoval(func(key []byte, _ int64, _ bool) { err = cmp.Or(err, all.checkForwardedKey(r, key)) })
	return err
}

func (all *Waiters) checkForwardedKey(r *request.Request, key []byte) error {
	// A write across partitions may have its reply before it is applied here. It wakes the clients before it
	// releases its locks, so the locks are read first.
	locks := all.data.Partition(key).Locks()
	now := time.Now()
	since := now.Add(-time.Duration(r.WaitedMs) * time.Millisecond)
	switch awaited, fetching := all.queues.Awaited(key, now.Add(-request.MaxHandover), since); {
	case !awaited:
	case r.IsBundle():
		return errAwaitedBundle
	case r.Session.After != 0, locks != nil && locks.Writes(key):
		return request.ErrPushPending
	case fetching:
		return request.ErrHandover
	}
	return nil
}
