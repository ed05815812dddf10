package session

import (
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// chooseBackend decides where a session finds its data. The proxy port of a single node needs no proxy,
// because that node has all data.
func (s *Session) chooseBackend() {
	var backend request.Backend = s.Engine
	if s.Proxy != nil && (s.Clustered || s.Engine == nil) {
		backend = s.Proxy
		s.Shared.Options.Cluster.Connect()
		s.Ready = true
		s.Clustered = false // its clients see one server
	} else if s.Clustered && !s.unordered && s.Shared.Options.Cluster != nil {
		if s.dataPort == nil {
			address := func() string { return FormatAddr(s.RemoteAddr) }
			s.dataPort = s.Shared.proxies.ConnectDataPort(backendClient{s}, address, s.Shared.Engine, s.Engine)
		}
		backend = s.dataPort
		if proxy := s.oneShardBackend(); proxy != nil {
			backend = proxy
			s.Clustered = false
		}
	}
	if backend != s.Backend {
		s.Switched = s.Queue.Open > 0
		s.Backend = backend
	}
}

// AttachProxy prepares a session of the proxy port.
func (s *Session) AttachProxy() {
	s.Proxy = s.Shared.proxies.Connect(backendClient{s}, FormatAddr(s.RemoteAddr), s.Shared.Engine, s.Engine)
	s.Status.Proxied.Store(true)
	s.Refresh()
}

// UsesProxy reports whether other nodes have the session's data now. Commands that describe the server
// need to know; requests for data do not.
func (s *Session) UsesProxy() bool {
	return s.Proxy != nil && s.Backend == s.Proxy || s.shardsHidden()
}

// backends returns the backends that the session has.
func (s *Session) backends() (all []request.Backend) {
	for _, b := range []request.Backend{s.Engine, s.Proxy, s.dataPort, s.oneShard} {
		if b != nil {
			all = append(all, b)
		}
	}
	return all
}

// NewRequest returns the session's Request, with its Caller and without contents.
func (s *Session) NewRequest(form request.Form) *request.Request {
	s.RequestReusable = false
	r := &s.Request
	r.Form = form
	r.Commands, r.Checks = nil, nil
	r.Ops, r.Frame = nil, nil
	r.User = s.Login.Rights
	r.OnBehalfOf = nil
	r.Tracker = nil
	r.AtLeader, r.NoRedirect = false, false
	r.Now, r.Clustered = s.Now, s.Clustered
	return r
}

// Execute executes a request that the backend has admitted. If the reply is deferred, Execute returns its
// PendingReply. Otherwise the reply is in s.Reply, and its bytes are in w.
func (s *Session) Execute(r *request.Request, w *resp.Writer) (deferred *PendingReply) {
	out := &s.Reply
	out.W = w
	out.Err = nil
	out.Position = 0
	out.Hits, out.Misses = 0, 0
	if !s.Backend.Execute(r, out) {
		s.NoteReply(out)
		if s.Meter.Batch.Calls() == 0 {
			s.Meter.Batch.FirstKey = r.FirstKey()
		}
		return nil
	}
	deferred = s.Queue.spare
	s.Queue.spare = nil
	deferred.key.Set(r.FirstKey())
	s.beginPending(deferred)
	deferred.Charge(deferred.Reply.Memory)
	s.Paused = s.Paused || s.Backend.Full() && (s.Proxy != nil || s.shardsHidden())
	return deferred
}

// NoteReply records what a complete reply depends on, and its hits and misses.
func (s *Session) NoteReply(out *request.Reply) {
	s.DependOn(out.Position)
	s.Meter.Batch.Hits += uint64(out.Hits)
	s.Meter.Batch.Misses += uint64(out.Misses)
}

// backendClient is a session as its backends see it. It implements request.Client.
type backendClient struct{ s *Session }

func (c backendClient) Defer() *request.Reply {
	q := &c.s.Queue
	if q.spare == nil {
		q.spare = c.s.unusedReply()
	}
	q.spare.reset()
	return &q.spare.Reply
}

func (c backendClient) Complete(later *request.Reply) { c.s.MarkDone(later.Owner.(*PendingReply)) }

func (c backendClient) Signal(run func()) (raise func()) { return new(c.s.NewSignal(run)).Deliver }

func (c backendClient) Unanswered() int { return c.s.Queue.Open }

func (c backendClient) Take(n int) bool { return c.s.Shared.TakeBuffers(&c.s.Account, n) == nil }

func (c backendClient) Give(n int) { c.s.Account.Give(n) }

func (c backendClient) Reserve(bytes int) error { return c.s.Memory.Charge(bytes) }

func (c backendClient) ChargeOutput(charged *int, bytes int) bool {
	c.s.ChargeOutput(charged, bytes)
	return bytes == 0 || !c.s.exceedsBuffers()
}

func (c backendClient) CountCalls(spec *command.Spec, calls, errors uint64, inScript bool) {
	if c.s.State.FromNode && !inScript {
		return // the proxy port has counted them
	}
	counts := &c.s.Meter.Counts.Commands[spec.ID]
	counts.Add(calls, 0)
	if errors > 0 {
		counts.Fail(errors)
	}
}

func (c backendClient) Audit(caller *request.Caller, spec *command.Spec, args [][]byte) {
	if spec.Access == command.AccessAdmin {
		c.s.Login.logAudit(spec.FullName(), subjectOf(spec, args), caller.OnBehalfOf)
	}
}

func (c backendClient) Denied(d *auth.Denial, inScript bool) {
	context := InTransaction
	if inScript {
		context = InScript
	}
	c.s.Login.NoteDenial(d, context)
}

func (c backendClient) PresentUser() *auth.User { return c.s.Login.LoadUser() }

func (c backendClient) State() *request.ClientState { return &c.s.State }

// InCluster reports whether other nodes may have subscribers or replicas that matter to this client.
func (s *Session) InCluster() bool { return s.Clustered || s.UsesProxy() }

// Client returns the session as its backends see it.
func (s *Session) Client() request.Client { return backendClient{s} }
