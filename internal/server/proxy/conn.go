package proxy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
)

// Proxy holds the dependencies shared by all ConnBackends in a process. All fields except Stored
// are required.
type Proxy struct {
	Cluster  *Cluster
	Commands *command.Table
	Live     *config.Live
	Buffers  *budget.Budget
	// Scripts caches the scripts that clients have sent through this process.
	Scripts *script.Engine
	// Stored looks up a script that is stored in the cluster. It is nil in a router.
	Stored func(digest string) (source []byte, stored bool)
	Limits wire.Limits
	// Connections returns the number of open connections, which share buffer-limit.
	Connections func() int64
	// NowMs returns the node's current time in Unix milliseconds.
	NowMs func() int64
	// SinceLastProbe returns the time since this process last reached a working leader.
	SinceLastProbe func() time.Duration
	// Publish sends a Pub/Sub message to the whole cluster and returns the number of receivers.
	Publish func(ctx context.Context, m wire.Message) (int64, error)
}

// ConnBackend forwards the requests of one client connection to the partition leaders. It
// implements request.Backend.
//
// It is confined to the connection's goroutine, except for post and the fields guarded by mu.
// Requests enter through Execute, and the results of actions come back through post and receive.
type ConnBackend struct {
	proxy      *Proxy
	cluster    *Cluster
	client     request.Client
	address    string // the client's address, for the audit log
	clientLane uint32 // selects the connection to each node; see nodeclient.Attempt
	pipeline   *pipeline.Pipeline

	engine      request.Engine       // nil in a router
	nodeBackend request.LocalBackend // the client's own backend in engine
	local       *localEngine         // nil until the first attempt on this node
	blocked     *waiter              // the client's blocking command, or nil
	lastWait    waitOutcome          // how the client's previous blocking command ended
	pushes      request.RecentPushes

	// now is when the current input or results arrived, and is cleared by Flush. nowMs is the
	// same moment on the node's clock, in Unix ms.
	now   time.Time
	nowMs int64
	// timer posts a tick at tickAt. tickAt is the zero Time unless a tick is outstanding.
	timer  atomic.Pointer[time.Timer]
	tickAt time.Time

	mu sync.Mutex
	// arrived holds the calls whose actions have ended, and nil for a tick. Guarded by mu.
	arrived []*call
	// awake is set from the time wake is called until receive returns. While it is set, post does
	// not have to call wake again, because receive will still pick up new elements of arrived.
	// Guarded by mu.
	awake        bool
	spareArrived []*call // empty buffer that takeArrived swaps with arrived
	wake         func()  // schedules receive on the connection's goroutine

	ctx    context.Context // canceled when the connection closes
	cancel context.CancelFunc

	acquired int  // number of max-requests slots held
	madeCall bool // the current request has become a call of its own, rather than joining a bundle
}

const (
	// firstWindow limits how many requests a new connection may have pending while the size of its
	// replies is still unknown. The limit is reduced, but not below minWindow, if that many
	// maximum-size values would exceed output-limit.
	firstWindow = 32
	minWindow   = 8
)

// Connect returns the backend for a new client connection. address is the client's network address.
// engine is this node's engine and local is the client's backend in that engine. Both are nil in a
// router. Once ctx is canceled, requests are no longer retried.
func (p *Proxy) Connect(
	ctx context.Context, client request.Client, address string, engine request.Engine, local request.LocalBackend,
) *ConnBackend {
	c := &ConnBackend{proxy: p, cluster: p.Cluster, client: client, engine: engine, nodeBackend: local,
		address: address}
	c.clientLane = p.Cluster.lanes.Add(1)
	c.wake = client.Signal(c.receive)
	c.ctx, c.cancel = context.WithCancel(ctx)
	settings := p.Live.Current()
	maxValues := settings.OutputLimit / (2 * max(settings.MaxValueBytes, 1))
	window := int(max(minWindow, min(firstWindow, maxValues)))
	c.pipeline = pipeline.New(environment{c}, &p.Cluster.pipelines, client.State(), window)
	return c
}

// Admit implements request.Backend. Except for commands queued in a transaction, it leaves the
// memory limit for the leader to check.
func (c *ConnBackend) Admit(r *request.Request) error {
	maxValue := c.proxy.Live.Current().MaxValueBytes
	for i := range r.Commands {
		if err := r.CheckAt(c.cluster.version.Load(), &r.Commands[i], maxValue); err != nil {
			return err
		}
	}
	if r.Form != request.Queued {
		return nil
	}
	c.pipeline.RecordShortReply()
	if c.nodeBackend != nil && r.FirstSpec().Flags&command.FlagDenyOOM != 0 {
		// As in Redis, report OOM when the command is queued, without waiting for EXEC.
		if key := r.FirstKey(); key != nil && c.nodeBackend.LacksMemoryFor(key) {
			return request.ErrOutOfMemory
		}
	}
	return nil
}

// errTooManyRequests rejects a native request when all max-requests slots are in use. The value is
// shared and must not be modified.
var errTooManyRequests = wire.NewError(wire.Busy,
	"too many requests are waiting for the cluster; try again later, or raise max-requests")

// Execute implements request.Backend. If a RESP request cannot be forwarded yet, Execute returns
// request.ErrProxyWaits in out, and the front end resubmits the request later. A native request
// fails instead.
func (c *ConnBackend) Execute(r *request.Request, out *request.Reply) (pending bool) {
	if c.nodeBackend != nil && r.Ordered() && c.pipeline.MayReadLocally(r) && c.nodeBackend.TryRead(r, out) {
		c.pipeline.RecordLocalRead(out.Err == request.ErrReadBarrierPending)
		return false
	}
	// Reading the clock once is enough for a whole pipeline.
	if c.now.IsZero() || c.nowMs != r.Now {
		c.now = time.Now()
		c.nowMs = r.Now
	}
	view := c.cluster.View()
	var err error
	switch {
	case view == nil && r.Ordered() && c.cluster.Connecting():
		err = request.ErrProxyWaits
	case view == nil:
		err = c.cluster.notConnected()
	case c.cluster.Acquire():
		c.acquired++
		pending, err = c.forward(r, view.Slots, out)
		c.act(false)
	case r.Ordered():
		err = request.ErrProxyWaits
	default:
		err = errTooManyRequests
	}
	if err != nil {
		out.Err = clientError(err, r.Ordered())
	}
	return pending
}

// forward passes a request to the pipeline. If pending is true, the reply is delivered later.
// Otherwise it is already in out, or err is set.
func (c *ConnBackend) forward(r *request.Request, slots *ring.Table, out *request.Reply) (pending bool, err error) {
	atRisk := c.pushes.AtRisk(r)
	if r.Ordered() {
		err = c.forwardCommands(r, atRisk)
		pending = err == nil
	} else {
		pending, err = nativeRequest{c, r, atRisk}.forward(slots, out)
	}
	if pending {
		c.pushes.Record(r, atRisk, c.client)
	}
	return pending, err
}

// forwardCommands passes a RESP client's request to the pipeline. It returns request.ErrProxyWaits if
// the request must be resubmitted after the earlier replies.
func (c *ConnBackend) forwardCommands(r *request.Request, atRisk [][]byte) error {
	if err := checkKeyspaceCommand(r); err != nil {
		return err
	}
	reply := c.client.Defer()
	in := pipeline.Arrival{Request: r, Reply: reply, Proto: reply.W.Proto, AtRisk: atRisk}
	if c.blocked != nil {
		in.BlocksUntil = c.blocked.until
	}
	c.madeCall = false
	if !c.pipeline.Arrive(c.now, &in) {
		return request.ErrProxyWaits
	}
	if c.madeCall {
		reply.Memory = callBytes
	}
	// Register the keys before they are read, so that the client receives invalidations for them.
	if r.Tracker != nil {
		r.TrackReads()
	}
	for i := range r.Commands {
		cmd := &r.Commands[i]
		if cmd.Spec.Has(command.ScriptBySource) && !c.isSlowToCompile(cmd) {
			reply.Script = cmp.Or(c.rememberSource(cmd), reply.Script)
		}
		// The node may not learn who the client is.
		if r.Form != request.Single {
			c.client.Audit(&r.Caller, cmd.Spec, cmd.Args)
			c.client.RecordFlush(&r.Caller, cmd.Spec)
		}
	}
	return nil
}

// Flush implements request.Backend. It sends the calls that were held back until the end of the input
// in case more requests could join them.
func (c *ConnBackend) Flush() {
	c.pipeline.EndInput(c.now)
	c.act(false)
	c.now = time.Time{}
	if c.local != nil {
		c.local.backend.Flush()
	}
}

// act performs the pipeline's actions. Replies are delivered only if mayDeliver is set, and are
// otherwise left to receive, because the connection does not expect a reply while it is executing
// requests.
func (c *ConnBackend) act(mayDeliver bool) {
	for action, ok := c.pipeline.Next(); ok; action, ok = c.pipeline.Next() {
		f := action.Call.Owner.(*call)
		f.action = action.Kind
		if f.action == pipeline.Deliver && !mayDeliver {
			c.post(f)
		} else {
			f.perform()
		}
	}
	c.holdSlots(c.pipeline.Pending())
	c.scheduleTick()
}

// holdSlots releases the max-requests slots that the connection holds beyond n.
func (c *ConnBackend) holdSlots(n int) {
	if excess := c.acquired - n; excess > 0 {
		c.cluster.Release(excess)
		c.acquired = n
	}
}

// scheduleTick makes sure that a tick is posted by the pipeline's deadline. At most one tick is
// outstanding, and only while a call is pausing, because wake must not be called without a pending
// reply.
func (c *ConnBackend) scheduleTick() {
	at := c.pipeline.Deadline()
	if at.IsZero() {
		return
	}
	// If the timer has already fired, its tick leads to the next call of scheduleTick.
	if !c.tickAt.IsZero() && (!at.Before(c.tickAt) || !c.timer.Load().Stop()) {
		return
	}
	c.tickAt = at
	c.timer.Store(time.AfterFunc(time.Until(at), func() { c.post(nil) }))
}

// post returns a call to the connection's goroutine, where receive processes it. A nil call is a
// tick. post is safe for concurrent use and does not block.
func (c *ConnBackend) post(f *call) {
	c.mu.Lock()
	c.arrived = append(c.arrived, f)
	asleep := !c.awake
	c.awake = true
	c.mu.Unlock()
	if asleep {
		c.wake()
	}
}

// receive reports everything that has been posted to the pipeline. It runs on the connection's
// goroutine.
func (c *ConnBackend) receive() {
	for arrived := c.takeArrived(nil); len(arrived) > 0; arrived = c.takeArrived(arrived) {
		c.readClocks()
		for _, f := range arrived {
			if f == nil {
				c.tickAt = time.Time{}
				c.pipeline.Tick(c.now)
			} else {
				f.report()
			}
			c.act(true)
		}
	}
}

func (c *ConnBackend) readClocks() {
	c.now = time.Now()
	c.nowMs = c.proxy.NowMs()
}

// takeArrived removes and returns all calls queued by post. handled is either nil or the result of
// the previous call, in which case its buffer is reused.
func (c *ConnBackend) takeArrived(handled []*call) (arrived []*call) {
	if handled != nil {
		clear(handled)
		c.spareArrived = handled[:0]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awake = len(c.arrived) > 0
	if c.awake {
		arrived = c.arrived
		c.arrived = c.spareArrived
		c.spareArrived = nil
	}
	return arrived
}

// closed reports whether the client's connection has been closed. After that, receive may run on
// any goroutine, including one that holds the node's locks or is shutting the node down, so it must
// not call into the engine.
func (c *ConnBackend) closed() bool { return c.client.State().Closed.Load() }

// Full implements request.Backend. It reports whether the connection has filled its window or
// reached max-pipeline-bytes.
func (c *ConnBackend) Full() bool { return c.pipeline.Full(c.proxy.Live.Current().MaxPipelineBytes) }

// WantsPrefetch implements request.Backend. Only reads that are served locally are prefetched here,
// because the engine prefetches the keys of a bundle itself.
func (c *ConnBackend) WantsPrefetch() bool {
	return c.pipeline.IsReadingLocally() && c.nodeBackend.WantsPrefetch()
}

// Prefetch implements request.Backend.
func (c *ConnBackend) Prefetch(commands []request.Command, _ []request.Op) {
	c.nodeBackend.Prefetch(commands, nil)
}

// Pipeline returns the connection's pipeline, which the front end consults about the commands that it
// executes itself.
func (c *ConnBackend) Pipeline() *pipeline.Pipeline { return c.pipeline }

// unknownSlots is a placeholder slot table that is used until the cluster has been reached. It must
// not be modified.
var unknownSlots = ring.Even(1)

// Slots implements request.Backend.
func (c *ConnBackend) Slots() *ring.Table { return cmp.Or(c.cluster.Slots(), unknownSlots) }

// Trim implements request.Backend.
func (c *ConnBackend) Trim() {
	c.spareArrived = nil
	c.pipeline.Trim()
	c.pushes.Reset(c.client)
	c.local = nil
}

// Interrupt implements request.Backend. It does nothing, because waiting native requests end at
// their own deadline.
func (c *ConnBackend) Interrupt() {}

// Close implements request.Backend.
func (c *ConnBackend) Close() {
	c.cancel()
	// End any pause now. The pipeline does not retry the calls of a closed connection.
	if timer := c.timer.Load(); timer != nil && timer.Stop() {
		timer.Reset(0)
	}
	if c.local != nil {
		c.local.backend.Close()
	}
}

// RESPError converts an error from this package into a RESP error. It preserves the remote node's
// message, which contains details such as which partition has no leader.
func RESPError(err error) *resp.Error { return request.RESPError(clientError(err, true)) }

// clientError converts err into the error type that a RESP or native client expects.
func clientError(err error, forRESP bool) error {
	if _, isReply := errors.AsType[*resp.Error](err); isReply || request.IsBusy(err) || err == budget.ErrWaited {
		return err
	}
	status, text := StatusOf(err)
	if forRESP {
		return resp.NewError(status.RESPCode(), text)
	}
	return wire.NewError(status, text)
}

// WriteError writes an error from this package to w as a RESP error.
func WriteError(w *resp.Writer, err error) { w.Error(RESPError(err)) }

// NativeError converts an error from this package for a native client. It returns nil if err is
// nil.
func NativeError(err error) error {
	if err == nil {
		return nil
	}
	return clientError(err, false)
}
