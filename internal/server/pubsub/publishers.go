package pubsub

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// maxPublishers limits the publishers that a process remembers, to about 1.5 MiB. At the limit it forgets all of
// them, and the next message of each publisher restores its entry.
const maxPublishers = 16384

// Publishers keeps the order of the messages that arrive in the native protocol, also if they take different
// connections. A publisher raises its generation after it has given up on a message. That message is dropped if
// it arrives after one of a later generation. It is safe for concurrent use.
type Publishers struct {
	mu   sync.Mutex
	byID map[wire.SessionID]*publisher // guarded by mu
}

type publisher struct {
	// sending is locked for reading while a message is sent, and for writing to raise generation.
	sending    sync.RWMutex
	generation atomic.Uint64
}

// InOrder calls send, unless the publisher of req has already sent a message of a later generation. It first
// waits for the messages of earlier generations that are being sent.
func (ps *Publishers) InOrder(req *wire.Request, send func()) {
	if req.Flags&wire.FlagSession == 0 {
		send()
		return
	}
	p := ps.find(req.Session)
	if req.Sequence > p.generation.Load() {
		p.sending.Lock()
		p.generation.Store(max(p.generation.Load(), req.Sequence))
		p.sending.Unlock()
	}
	p.sending.RLock()
	defer p.sending.RUnlock()
	if req.Sequence == p.generation.Load() {
		send()
	}
}

func (ps *Publishers) find(id wire.SessionID) *publisher {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byID[id] == nil {
		if ps.byID == nil || len(ps.byID) == maxPublishers {
			ps.byID = map[wire.SessionID]*publisher{}
		}
		ps.byID[id] = new(publisher)
	}
	return ps.byID[id]
}
