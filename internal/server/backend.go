package server

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// chooseBackend decides where a session finds its data. The proxy port of a single node needs no proxy,
// because that node has all data.
func (s *Session) chooseBackend() {
	backend := s.engine
	if s.proxy != nil && (s.clustered || s.engine == nil) {
		backend = s.proxy
		s.srv.opts.Cluster.Connect()
		s.ready = true
		s.clustered = false // its clients see one server
	}
	if backend != s.backend {
		s.switched = s.queue.open > 0
		s.backend = backend
	}
}

// serveCluster prepares a session of the proxy port.
func (s *Session) serveCluster() {
	s.proxy = s.srv.proxies.Connect(backendClient{s}, shownAddr(s.remote))
	s.meta.proxied.Store(true)
	s.refresh()
}

// usesProxy reports whether other nodes have the session's data now. Commands that describe the server
// need to know; requests for data do not.
func (s *Session) usesProxy() bool { return s.proxy != nil && s.backend == s.proxy }

// backends returns the backends that the session has.
func (s *Session) backends() (all []request.Backend) {
	for _, b := range []request.Backend{s.engine, s.proxy} {
		if b != nil {
			all = append(all, b)
		}
	}
	return all
}

// newRequest returns the session's Request, with its Caller and without contents.
func (s *Session) newRequest(form request.Form) *request.Request {
	s.samePipeline = false
	r := &s.request
	r.Form = form
	r.Commands, r.Checks = nil, nil
	r.Ops, r.Frame = nil, nil
	r.User = nil
	if s.login.required {
		r.User = cmp.Or(s.login.user, nobody)
	}
	r.OnBehalfOf = nil
	r.Tracker = nil
	r.AtLeader = false
	r.Now, r.Clustered = s.now, s.clustered
	return r
}

// nobody is a user without rights. Never change it.
var nobody = &auth.User{}

// execute executes a request that the backend has admitted. If the reply is deferred, execute returns its
// wait. Otherwise the reply is in s.reply, and its bytes are in w.
func (s *Session) execute(r *request.Request, w *resp.Writer) (deferred *wait) {
	out := &s.reply
	out.W = w
	out.Err = nil
	out.Position = 0
	out.Hits, out.Misses = 0, 0
	if !s.backend.Execute(r, out) {
		s.noteReply(out)
		return nil
	}
	deferred = s.queue.spare
	s.queue.spare = nil
	s.begin(deferred)
	deferred.keep(deferred.reply.Memory)
	s.parked = s.parked || s.backend.Full() && s.proxy != nil
	return deferred
}

// noteReply records what a complete reply depends on, and its hits and misses.
func (s *Session) noteReply(out *request.Reply) {
	s.depend(out.Position)
	s.batch.Hits += uint64(out.Hits)
	s.batch.Misses += uint64(out.Misses)
}

// backendClient is a session as its backends see it. It implements request.Client.
type backendClient struct{ s *Session }

func (c backendClient) Defer() *request.Reply {
	q := &c.s.queue
	if q.spare == nil {
		q.spare = c.s.freeWait()
	}
	q.spare.reset()
	return &q.spare.reply
}

func (c backendClient) Complete(later *request.Reply) { c.s.complete(later.Owner.(*wait)) }

func (c backendClient) Take(n int) bool         { return c.s.srv.takeBuffers(&c.s.account, n) == nil }
func (c backendClient) Give(n int)              { c.s.account.Give(n) }
func (c backendClient) Reserve(bytes int) error { return c.s.charge(bytes) }

func (c backendClient) ChargeOutput(charged *int, bytes int) bool {
	c.s.holdOutput(charged, bytes)
	return bytes == 0 || !c.s.exceedsBuffers()
}

func (c backendClient) CountCalls(spec *command.Spec, calls, errors uint64, inScript bool) {
	if c.s.state.FromNode && !inScript {
		return // the proxy port has counted them
	}
	counts := &c.s.counts.Commands[spec.ID]
	counts.Add(calls, 0)
	if errors > 0 {
		counts.Fail(errors)
	}
}

func (c backendClient) Audit(caller *request.Caller, spec *command.Spec, args [][]byte) {
	if spec.Access == command.AccessAdmin {
		c.s.logAudit(spec.FullName(), subjectOf(spec, args), caller.OnBehalfOf)
	}
}

func (c backendClient) PresentUser() *auth.User     { return c.s.sharedUser() }
func (c backendClient) State() *request.ClientState { return &c.s.state }
