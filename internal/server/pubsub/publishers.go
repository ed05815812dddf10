package pubsub

import (
	"cmp"
	"sync"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// recentPublishers is the minimum number of recently active publishers that a process tracks. It
// tracks at most twice as many, which uses about 5 MiB.
const recentPublishers = 32768

// Publishers preserves the order of each Pub/Sub publisher's messages when they are forwarded in
// the native protocol, even if they arrive on different connections or from different nodes. It is
// safe for concurrent use.
//
// Each message carries a wire.Publisher, which consists of the sender's random ID and two counters.
// Request increases with each of the sender's requests, and Generation increases whenever the
// sending process gives up on a message. Messages are ordered by Request and then by Generation,
// and a message that has been overtaken by a later one is dropped.
//
// For example, suppose that request 5 is delayed in the network until it times out, and the sender
// continues with request 6. If 5 arrives after 6, it is dropped. Pub/Sub may lose a message, but
// must not deliver it out of order.
type Publishers struct {
	mu sync.Mutex
	// recent and older map IDs to publishers. When recent is full, it replaces older, which evicts
	// the publishers that have been inactive the longest. mu guards both.
	recent, older map[uint64]*publisher
}

// A publisher records the latest message that was seen from one sender.
type publisher struct {
	// sending is read-locked while a message is being sent, and write-locked to update latest.
	sending sync.RWMutex
	latest  wire.Publisher
}

// InOrder calls send, unless req's publisher has already sent a later message. Before calling send,
// it waits for any earlier messages from that publisher that are still being sent.
func (ps *Publishers) InOrder(req *wire.Request, send func()) {
	if req.Flags&wire.FlagPublisher == 0 {
		send()
		return
	}
	from := req.Publisher
	p := ps.find(from.ID)
	p.sending.RLock()
	defer p.sending.RUnlock()
	// A read lock cannot be upgraded, so release it while advance takes the write lock.
	if p.isBehind(from) {
		p.sending.RUnlock()
		p.advance(from)
		p.sending.RLock()
	}
	// If they differ, a later message has overtaken this one, and it is dropped.
	if from == p.latest {
		send()
	}
}

// isBehind reports whether m is later than every message seen from p so far. p.sending must be
// held.
func (p *publisher) isBehind(m wire.Publisher) bool {
	return cmp.Or(cmp.Compare(m.Request, p.latest.Request), cmp.Compare(m.Generation, p.latest.Generation)) > 0
}

// advance records a new latest message, unless a later one has been seen in the meantime. Taking
// the write lock makes it wait for the messages that are still being sent.
func (p *publisher) advance(to wire.Publisher) {
	p.sending.Lock()
	defer p.sending.Unlock()
	if p.isBehind(to) {
		p.latest = to
	}
}

// find returns the publisher with the given ID, creating it if necessary, and marks it as recently
// active.
func (ps *Publishers) find(id uint64) *publisher {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := cmp.Or(ps.recent[id], ps.older[id])
	if p == nil {
		p = &publisher{latest: wire.Publisher{ID: id}}
	}
	if ps.recent == nil || len(ps.recent) == recentPublishers {
		ps.older = ps.recent
		ps.recent = map[uint64]*publisher{}
	}
	ps.recent[id] = p
	return p
}
