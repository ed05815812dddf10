package server

import (
	"bytes"
	"context"
	"hash/maphash"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// forwarding is the state of a session whose commands other nodes execute.
type forwarding struct {
	*Session
	cluster    *remote.Cluster
	ctx        context.Context // ends with the connection, because then no client waits for the replies
	cancel     context.CancelFunc
	order      order // for RESP requests
	failed     failedKeys
	scriptTime time.Duration // for one script of the latest request with scripts
	window     window
	bytes      int // size of the requests in progress
	held       int // size of replies that are not in the output yet
}

// forward is a client request that other nodes execute. A wait takes the place of its reply.
//
// The session's goroutine creates it and creates the reply. In between, each part belongs to the worker
// that sends it.
type forward struct {
	ordered
	r        *forwarding
	w        *wait
	parts    []forwardPart // one for each partition
	first    [1]forwardPart
	bytes    int
	started  time.Time
	deadline time.Time
	// ownDeadline is set if the client has sent a deadline. Otherwise request-timeout applies, which the Go
	// client checks itself, because that is cheaper than a timer for each request.
	ownDeadline bool
	session     bool    // for RESP at level SessionReads
	twins       []*wait // equal reads that get the same reply
	joins       joinKind
	joined      []*forward // scripts or writes that are sent with this one
	joinedBytes int
	alone       []byte                          // the body of the request without the joined ones
	declared    []uint64                        // hashes of a script's keys; its place in the order does not depend on them
	skipped     bool                            // it must not be sent: see errSkipped
	stopped     bool                            // not all joined writes were sent
	render      func(f *forward) (reply []byte) // creates the client's reply from the parts' replies
}

// forwardPart is the request to one partition.
type forwardPart struct {
	f         *forward
	partition int
	req       wire.Request // with its own copy of the body
	reply     wire.Response
	err       error  // why there is no reply
	held      int    // bytes of reply that are charged, see bound
	source    []byte // of an EVALSHA: sent if the node does not know the script
}

// errLate is the error of a request whose time is up before a further attempt. Never change it.
var errLate = &wire.Error{Status: wire.Timeout, Text: wire.Timeout.Description()}

// Run sends the request and waits for its reply. It implements remote.Job.
func (p *forwardPart) Run() {
	for again := true; again && p.err == nil; {
		p.reply = wire.Response{}
		if p.err = p.send(); p.err == nil {
			again = p.adapt()
		}
	}
	switch {
	case p.err != nil:
	case p.scattered():
		p.redivide()
	case p.refusedTogether():
		p.sendApart(nil)
	default:
		if executed, cut := p.cutByWorkLimit(); cut {
			p.sendApart(executed)
		}
	}
	p.bound()
	p.f.w.Done()
}

// bound charges a large reply until the session takes it, or drops it if buffer-limit is exceeded.
func (p *forwardPart) bound() {
	if len(p.reply.Body) <= keepWaitBytes {
		return
	}
	s := p.f.r.Session
	s.holdOutput(&p.held, len(p.reply.Body))
	if s.exceedsBuffers() {
		s.holdOutput(&p.held, 0)
		p.reply, p.err = wire.Response{}, errReplyDropped
	}
}

// adapt changes the request of a script that was not executed, so that it can be sent again. It returns false if there is no reason to.
func (p *forwardPart) adapt() (again bool) {
	if p.source == nil || !bytes.HasPrefix(p.reply.Body, []byte("-NOSCRIPT ")) {
		return false
	}
	p.err = p.withSource()
	return true
}

func (p *forwardPart) send() error {
	f := p.f
	if f.ownDeadline {
		ctx, cancel := context.WithDeadline(f.r.ctx, f.deadline)
		defer cancel()
		return f.r.cluster.Forward(ctx, p.partition, &p.req, &p.reply)
	}
	if time.Now().After(f.deadline) {
		return errLate
	}
	return f.r.cluster.Forward(f.r.ctx, p.partition, &p.req, &p.reply)
}

// keySeed is the seed of the hashes in order. It is random, so that no client can choose keys with equal
// hashes.
var keySeed = maphash.MakeSeed()

// newForward returns a forward with n parts.
func (s *forwarding) newForward(w *wait, n int) *forward {
	f := &forward{r: s, w: w}
	if f.parts = f.first[:]; n != 1 {
		f.parts = make([]forwardPart, n)
	}
	for i := range f.parts {
		f.parts[i].f = f
	}
	w.forward = f
	w.keep(n * workerBytes)
	w.parts.expect(n)
	return f
}

// start sends the parts to their partitions. request-timeout begins now, so the time behind earlier
// requests of the connection does not count.
func (f *forward) start() {
	if f.deadline.IsZero() {
		f.started = time.Now()
		f.deadline = f.started.Add(f.r.cluster.RequestTimeout())
	}
	if f.joins == joinsScripts { // each also waits for the joined scripts before it
		f.deadline = f.deadline.Add(2 * f.r.scriptTime * time.Duration(len(f.joined)))
	}
	if len(f.joined) > 0 && !f.skipped {
		f.merge()
	}
	for i := range f.parts {
		if f.skipped {
			f.parts[i].err = errSkipped
		}
		if f.session {
			f.r.askSeen(&f.parts[i])
		}
		f.r.cluster.Start(&f.parts[i])
	}
}

// track counts a request in progress. If there are many or large ones, the session reads no more input.
func (s *forwarding) track(f *forward) {
	for i := range f.parts {
		f.bytes += len(f.parts[i].req.Body)
	}
	f.r.bytes += f.bytes
	s.meta.forwards.Add(1)
	s.parked = s.parked || !s.forwards.roomToForward()
}

// roomToForward reports whether the session may send another request.
func (s *forwarding) roomToForward() bool {
	most := maxForwards
	if s.proto == metrics.ProtocolNative {
		most = maxNativeForwards
	}
	return s.queue.open < s.window.size(most, s.srv.replyBudget()) && int64(s.bytes) < s.srv.live.Current().MaxPipelineBytes
}

// replyBudget returns how many bytes of replies one connection may request at the same time. It is a
// quarter of the connection's limit, and at most its share of a quarter of the total limit.
func (s *Server) replyBudget() int64 {
	open := int64(0)
	for p := range s.stats.Connections {
		open += s.stats.Connections[p].Load()
	}
	c := s.live.Current()
	return min(c.OutputLimit/4, c.BufferLimit/4/max(open, 1))
}

// answered creates the client's reply when all parts are answered. Then it sends the requests that have
// waited for this one.
func (s *forwarding) answered(f *forward) {
	r := f.r
	r.untrack(f)
	for i := range f.parts {
		s.holdOutput(&f.parts[i].held, 0)
		if f.session {
			r.noteForwarded(&f.parts[i])
		}
	}
	if len(f.joined) > 0 {
		r.answerJoined(f)
	} else {
		reply := f.render(f)
		r.answer(f.w, reply)
		for _, twin := range f.twins {
			r.answer(twin, reply)
		}
	}
	if f.joins == joinsScripts {
		r.scriptTime = time.Since(f.started) / time.Duration(1+len(f.joined))
	}
	r.skipFollowers(f)
	for _, next := range r.order.remove(f, nil) {
		next.start()
	}
}

// untrack ends the counting that track has started.
func (s *forwarding) untrack(f *forward) {
	s.cluster.Release()
	s.bytes -= f.bytes
	if s.meta.forwards.Add(-1) == 0 {
		s.meta.lastActive.Store(s.srv.nowMs()) // the client was not idle while it waited
	}
}

func (s *forwarding) answer(w *wait, reply []byte) {
	w.done = true
	s.window.note(len(reply))
	s.holdReply(w, reply)
}

// holdReply stores the reply of a wait. Its size counts until the reply moves to the output (see
// releaseReply), because replies may have to wait for a slow earlier request.
func (s *forwarding) holdReply(w *wait, reply []byte) {
	w.reply.Buf = reply
	w.forward.r.held += len(reply)
	s.holdOutput(&w.held, len(reply))
	s.limitOutput(w.forward.r.held)
}

// failure returns the error of a part: no node has answered, or a node has refused the request.
func (p *forwardPart) failure() error {
	if p.err != nil || p.reply.Status < wire.InvalidArgument {
		return p.err
	}
	text := string(p.reply.Body)
	switch {
	case p.reply.Status.Retry() == wire.RetryUnknown && p.req.Writes():
		text = wire.UnknownText(text)
	case text == "":
		text = p.reply.Status.Description()
	}
	return &wire.Error{Status: p.reply.Status, Text: text}
}

// errBusyCluster refuses a native request when max-requests are in progress. Never change it.
var errBusyCluster = &wire.Error{Status: wire.Busy, Text: "as many requests as max-requests allows wait for the cluster; try again in a moment"}

// serveCluster prepares a session of the proxy port.
func (s *Session) serveCluster() {
	c := s.srv.live.Current()
	s.proxy = &forwarding{Session: s, cluster: s.srv.opts.Cluster, window: newWindow(c.OutputLimit, c.MaxValueBytes)}
	s.proxy.ctx, s.proxy.cancel = context.WithCancel(context.Background()) // forget cancels it
	s.meta.proxied.Store(true)
	s.look()
}

// lookBeyond decides where a session of the proxy port finds its data. A single node has all of it.
func (s *Session) lookBeyond() {
	if s.forwards = nil; s.clustered || !s.srv.hasNode() {
		s.forwards = s.proxy
		s.proxy.cluster.Connect()
		s.ready, s.clustered = true, false
	}
}

// clusterKnown reports whether requests can be sent to the cluster. If not, it has refused the command or, while the cluster may be
// reached in a moment, held it back.
func (s *forwarding) clusterKnown(args [][]byte) bool {
	switch cluster := s.cluster; {
	case cluster.View() != nil:
		return true
	case cluster.Connecting():
		s.resp.retrySoon(args)
	default:
		s.refuse(remote.ErrNotConnected)
	}
	return false
}

// slots says in which partitions the session's data is; in one while that is not known.
func (s *Session) slots() *ring.Table {
	if s.forwards == nil {
		return s.srv.slots.Load()
	}
	if v := s.forwards.cluster.View(); v != nil {
		return v.Slots
	}
	return unknownSlots
}

// unknownSlots never changes.
var unknownSlots = ring.Even(1)

// proxyTopology returns the topology for clients of the proxy port: one node that leads all partitions, at
// the address that the client has used.
func (s *forwarding) proxyTopology() *wire.Topology {
	id, clusterID := s.srv.identity()
	if s.forwards != nil {
		if v := s.cluster.View(); v != nil {
			clusterID = v.ClusterID
		}
	}
	t := &wire.Topology{
		Epoch: 1, ClusterID: clusterID, Nodes: []wire.TopologyNode{{ID: id, Address: s.local.String()}},
		Partitions: make([]wire.TopologyPartition, s.slots().Len()), Firsts: s.slots().Firsts(),
	}
	for p := range t.Partitions {
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

// promise adds the cluster's features to the handshake's reply.
func (s *forwarding) promise(reply *wire.ServerHello) {
	v := s.cluster.View()
	reply.ClusterID = v.ClusterID
	reply.Features &= v.Features & wire.FeatureSessions
	reply.TimeMs += uint64(v.ClockAheadMs) // session ids use the cluster's clock
	l := &reply.Limits
	l.MaxValue, l.MaxKey, l.MaxFrame = min(l.MaxValue, v.Limits.MaxValue), min(l.MaxKey, v.Limits.MaxKey), min(l.MaxFrame, v.Limits.MaxFrame)
	l.MaxInFlight = min(l.MaxInFlight, maxNativeForwards)
}
