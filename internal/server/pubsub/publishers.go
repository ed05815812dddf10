package pubsub

import (
	"cmp"
	"sync"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// recentPublishers is how many of the latest publishers a process remembers at least. It keeps up to twice as
// many, in about 5 MiB.
const recentPublishers = 32768

// Publishers keeps the order of the messages that arrive in the native protocol, also if they take different
// connections or come from different nodes. A message is dropped if a later one of its publisher has overtaken it.
// It is safe for concurrent use.
type Publishers struct {
	mu sync.Mutex
	// recent and older have the publishers by their IDs. When recent is full, it replaces older. mu guards both.
	recent, older map[uint64]*publisher
}

type publisher struct {
	// sending is locked for reading while a message is sent, and for writing to change latest.
	sending sync.RWMutex
	latest  wire.Publisher
}

// InOrder calls send, unless the publisher of req has already sent a later message. It first waits for the
// earlier messages that are being sent.
func (ps *Publishers) InOrder(req *wire.Request, send func()) {
	if req.Flags&wire.FlagPublisher == 0 {
		send()
		return
	}
	from := req.Publisher
	p := ps.find(from.ID)
	p.sending.RLock()
	defer p.sending.RUnlock()
	if p.isBehind(from) {
		p.sending.RUnlock()
		p.advance(from)
		p.sending.RLock()
	}
	if from == p.latest {
		send()
	}
}

// isBehind reports whether a message is later than all so far. It needs p.sending.
func (p *publisher) isBehind(m wire.Publisher) bool {
	return cmp.Or(cmp.Compare(m.Request, p.latest.Request), cmp.Compare(m.Generation, p.latest.Generation)) > 0
}

func (p *publisher) advance(to wire.Publisher) {
	p.sending.Lock()
	defer p.sending.Unlock()
	if p.isBehind(to) {
		p.latest = to
	}
}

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
