package server

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// waiting is what all requests that wait for keys have in common. The session's goroutine uses all fields, unless a comment says otherwise.
type waiting struct {
	keyqueue.Ticket
	s    *respSession
	spec *command.Spec
	args [][]byte

	timer *time.Timer // nil: it has not waited yet
	over  bool
	tried bool // an attempt has found nothing

	events atomic.Uint32 // events that the session has not handled yet
	event  wait          // passes them to the session's goroutine
}

// Events of a waiting request.
const (
	eventWoken     = 1 << iota // one of its keys may have something for it
	eventExecuted              // the result of an attempt has arrived
	eventLate                  // it has waited as long as it may
	eventUnblocked             // CLIENT UNBLOCK with ERROR
	eventHungUp                // the client sends nothing more, so it has probably disconnected
	eventStopped               // the server stops
)

var (
	errUnblocked     = &resp.Error{Code: "UNBLOCKED", Text: "client unblocked via CLIENT UNBLOCK"}
	errNoLongerHere  = &resp.Error{Code: "UNBLOCKED", Text: "force unblock from blocking operation, instance state changed (master -> replica?)"}
	errHungUp        = &resp.Error{Code: "UNBLOCKED", Text: "the client has closed its side of the connection"}
	errStopsBlocking = &resp.Error{Code: "UNBLOCKED", Text: "force unblock from blocking operation, the server is shutting down"}
)

// prepare registers the request with its session. happened handles its events, on the session's goroutine.
func (r *waiting) prepare(s *respSession, spec *command.Spec, args [][]byte, happened func()) {
	r.s, r.spec, r.args = s, spec, cloneArgs(args)
	r.Wake = func() { r.tell(eventWoken) }
	r.event.s, r.event.push = s.Session, happened
	s.meta.blocked.add(r)
}

// tell passes an event to the session's goroutine. It is safe for concurrent use.
func (r *waiting) tell(event uint32) {
	if r.events.Or(event) == 0 {
		r.s.link.deliver(&r.event)
	}
}

// begin prepares the request for waiting, for some time or (0) for ever.
func (r *waiting) begin(limit time.Duration, since time.Time) {
	srv := r.s.srv
	srv.observation.Interest(1)
	srv.blockedClients.Add(1)
	left := time.Duration(math.MaxInt64)
	if limit > 0 {
		left = limit - time.Since(since)
	}
	r.timer = time.AfterFunc(left, func() { r.tell(eventLate) })
	switch {
	case r.s.meta.hungUp.Load():
		r.tell(eventHungUp)
	case srv.Draining():
		r.tell(eventStopped)
	}
}

// look returns the command to execute now; nil: there is nothing, or a refusal. After begin, the request then waits in the queues of its keys.
func (r *waiting) look() (found [][]byte, refusal []byte) {
	refusal = r.s.find(r.spec, r.args, r.timer != nil || r.tried, func(f command.Found, refused bool) {
		queues := &r.s.srv.keyQueues
		if f.Args != nil && queues.Take(&r.Ticket, r.spec.Wait.Kind, f.Key, f.N) {
			found = f.Args
			return
		}
		if f.Later != nil {
			r.args = f.Later
		}
		if !refused && r.timer != nil {
			queues.Wait(&r.Ticket, r.spec.Wait.Kind, r.sources())
		}
	})
	return found, refusal
}

// find calls then with what a command such as BLPOP would find, while its keys are locked. See command.Call.Ready.
func (s *respSession) find(spec *command.Spec, args [][]byte, again bool, then func(f command.Found, refused bool)) (refusal []byte) {
	m := &s.multi
	m.collect(s.srv, spec, args)
	m.lock(args)
	defer m.release()
	defer m.unlock()
	f, refusal := s.reader().call.Ready(spec, args, sessionData{s}, s.now, again)
	then(f, refusal != nil)
	return refusal
}

// sources returns the keys that the request waits for.
func (r *waiting) sources() (all [][]byte) {
	keys := r.spec.KeysOf(r.args)
	n := r.spec.Wait.Sources
	if n == 0 {
		n = keys.Len()
	}
	for i := range n {
		all = append(all, keys.At(i))
	}
	return all
}

// leave ends the waiting. left says that the element for which the request was woken may still be there.
func (r *waiting) leave(left bool) {
	r.s.srv.keyQueues.Leave(&r.Ticket, left)
	r.close()
}

// close is leave without a word to the queues.
func (r *waiting) close() {
	r.over = true
	r.s.meta.blocked.remove(r)
	if r.timer != nil {
		r.timer.Stop()
		r.s.srv.observation.Interest(-1)
		r.s.srv.blockedClients.Add(-1)
	}
}

// waitingRequests are those of a session. They are safe for concurrent use.
type waitingRequests struct {
	mu  sync.Mutex
	all map[*waiting]struct{}
}

func (w *waitingRequests) add(r *waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.all == nil {
		w.all = map[*waiting]struct{}{}
	}
	w.all[r] = struct{}{}
}

func (w *waitingRequests) remove(r *waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.all, r)
}

func (w *waitingRequests) list() (all []*waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for r := range w.all {
		all = append(all, r)
	}
	return all
}

// tell passes an event to all requests, and returns false if there is none.
func (w *waitingRequests) tell(event uint32) bool {
	all := w.list()
	for _, r := range all {
		r.tell(event)
	}
	return len(all) > 0
}

// hangUp ends the waiting of a client that has closed its side of the connection. Otherwise an element could be removed for nobody. A script may
// go on for a while, because the client may still read its reply.
func (s *Session) hangUp() {
	s.meta.hungUp.Store(true)
	s.meta.blocked.tell(eventHungUp)
}

// checkLeaders wakes the requests that wait for keys of partitions that this node no longer leads. They get an error.
//
// Clients with caches are told that all keys may have changed when this node has lost a partition, because it could learn of changes late.
func (s *Server) checkLeaders() {
	if !s.local.Clustered() {
		return
	}
	s.keyQueues.WakeIf(func(key string) bool { return !s.node.Leads(s.partition([]byte(key))) })
	led, slots := make([]bool, len(s.partitions)), s.slots.Load()
	lost := s.ledBy != nil && s.ledBy != slots // another node may lead a partition that was split off
	s.ledBy = slots
	for i, p := range s.partitions {
		led[i] = s.node.Leads(p)
		lost = lost || i < len(s.led) && s.led[i] && !led[i]
	}
	if s.led = led; lost {
		s.hub.LeadershipLost()
	}
}

// KeyChanged implements store.Observer.
func (s *Server) KeyChanged(c *store.Change) {
	if c.Class != command.ClassNew {
		s.keyQueues.Changed(c.Kind, c.Key, c.Len, c.Gone)
	}
	s.hub.KeyChanged(c)
}

// Swapped implements store.Observer. Requests that wait for a key look again, because it may have other elements now.
func (s *Server) Swapped() {
	s.swaps.Add(1)
	s.Cleared()
}

// Cleared implements store.Observer.
func (s *Server) Cleared() {
	s.keyQueues.WakeIf(func(string) bool { return true })
	s.hub.AllChanged()
}
