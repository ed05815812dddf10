package proxy

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// Proxy has the dependencies that all ConnBackends of a process share. All fields are required.
type Proxy struct {
	Cluster  *Cluster
	Commands *command.Table
	Live     *config.Live
	// Scripts has the sources of the scripts that clients have sent through this process.
	Scripts *script.Engine
	// Stored returns the scripts that the cluster stores. A router has none.
	Stored func(digest string) (source []byte, stored bool)
	Limits wire.Limits
	// Connections returns the number of open connections, which share buffer-limit.
	Connections func() int64
	// NowMs returns the node's time, in unix ms.
	NowMs func() int64
	// Users compiles the rules in VEGA AS.
	Users *auth.Users
	// Publish sends a pub/sub message to the cluster, and returns the number of its receivers.
	Publish func(ctx context.Context, from wire.Publisher, m wire.Message) (int64, error)
}

// ConnBackend lets the leaders of the partitions execute the requests of one connection. It implements
// request.Backend.
type ConnBackend struct {
	proxy      *Proxy
	cluster    *Cluster
	client     request.Client
	address    string // of the client, for the audit log
	clientLane uint32 // selects one of the Go client's connections to a node: see Client.Send

	engine      request.Engine       // nil in a router
	nodeBackend request.LocalBackend // the client's backend in engine; it knows which partitions the node leads
	local       *localEngine         // nil until the first attempt on this node
	blocked     *waiter              // the client's blocking command; nil: none
	// lastWaitFailed is set if the client's previous blocking command has ended without an element.
	lastWaitFailed bool
	// idleKeys is the fingerprint of that command's keys if they were proven to be empty at its timeout, or else 0.
	idleKeys uint64
	nowMs    int64 // unix ms at which the current input or the current replies arrived

	mu      sync.Mutex
	arrived []*partitionRequest // their attempts have ended; guarded by mu
	// awake is set from a call of wake until receive returns. During that time post does not call wake again,
	// because receive will find the new element of arrived anyway. Guarded by mu.
	awake        bool
	spareArrived []*partitionRequest // an empty buffer that takeArrived swaps with arrived
	wake         func()              // lets the connection's goroutine call receive
	ended        []*forwardedRequest // all their parts have results, so receive completes them

	ctx    context.Context // ends with the connection, because then no client waits for the replies
	cancel context.CancelFunc

	pending      int // requests without a reply
	acquired     int // those of them that count against max-requests
	pendingBytes int
	native       bool
	window       request.Window

	// unsent has the bundles, scripts and transactions of the current input, in order. Flush sends them.
	unsent   []*forwardedRequest
	order    order
	reads    readRun
	maxDepth int // the most requests of a stream that may be in flight: see firstMaxDepth
	pushes   request.RecentPushes
	atRisk   [][]byte // pushes.AtRisk of the current request
	// streamsScripts is set if the last script or transaction was part of a stream.
	streamsScripts bool
	noScriptAt     int64 // unix ms of the last NOSCRIPT from a node
	// sessionIndexes has, for each partition, the highest log index that a reply has shown. At the consistency
	// level SessionReads, later reads must see at least that index (read your writes).
	sessionIndexes    []uint64
	sessionPartitions int // the number of partitions for which sessionIndexes is valid
}

const (
	// maxForwards and MaxNativeForwards are the numbers of requests that a connection may have pending.
	maxForwards       = 1024
	MaxNativeForwards = 4096
	// firstWindow limits the requests that a connection may send before its first reply, when the size of its
	// replies is still unknown. The limit is lower, down to minWindow, if so many replies with the largest
	// possible values would exceed output-limit.
	firstWindow = 32
	minWindow   = 8
)

// Connect returns the backend of a new connection. address is the client's network address. engine is the
// engine of this node, and own is the client's backend in that engine. Both are nil in a router. After the end of
// ctx, no request is retried.
func (p *Proxy) Connect(
	ctx context.Context, client request.Client, address string, engine request.Engine, own request.LocalBackend,
) *ConnBackend {
	c := &ConnBackend{proxy: p, cluster: p.Cluster, client: client, engine: engine, nodeBackend: own, address: address}
	c.clientLane = p.Cluster.lanes.Add(1)
	c.maxDepth = firstMaxDepth
	c.wake = client.Signal(c.receive)
	c.ctx, c.cancel = context.WithCancel(ctx)
	settings := p.Live.Current()
	fitting := settings.OutputLimit / (2 * max(settings.MaxValueBytes, 1))
	c.window.Allowed = int(max(minWindow, min(firstWindow, fitting)))
	return c
}

// Admit implements request.Backend. The leader checks the memory limit.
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
	c.window.Widen() // the reply QUEUED is short, so it does not count against the window
	if c.nodeBackend != nil && r.FirstSpec().Flags&command.FlagDenyOOM != 0 {
		// As in Redis, the client gets the OOM error when it queues the command, not only at EXEC.
		if key := r.FirstKey(); key != nil && c.nodeBackend.LacksMemoryFor(key) {
			return request.ErrOutOfMemory
		}
	}
	return nil
}

// errTooManyRequests refuses a native request while max-requests are in progress. Never change it.
var errTooManyRequests = wire.NewError(wire.Busy,
	"as many requests as max-requests allows wait for the cluster; try again, or raise it")

// Execute implements request.Backend.
func (c *ConnBackend) Execute(r *request.Request, out *request.Reply) (pending bool) {
	if c.tryLocalRead(r, out) {
		return false
	}
	c.nowMs = r.Now
	view := c.cluster.View()
	var err error
	switch {
	case view == nil && r.Ordered() && c.cluster.Connecting():
		err = request.ErrProxyWaits
	case view == nil:
		err = c.cluster.notConnected()
	case c.cluster.Acquire():
		c.atRisk = c.pushes.AtRisk(r)
		pending, err = c.startForwarding(r, view.Slots, out)
		if pending {
			c.pushes.Record(r, c.atRisk, c.client)
		} else {
			c.cluster.Release(1)
		}
	case r.Ordered():
		err = request.ErrProxyWaits
	default:
		err = errTooManyRequests
	}
	if err != nil {
		out.Err = clientError(err, r.Ordered())
		return false
	}
	if pending {
		c.pending++
		c.acquired++
		c.native = !r.Ordered()
	}
	return pending
}

// startForwarding starts a request for which Cluster.Acquire has succeeded.
func (c *ConnBackend) startForwarding(
	r *request.Request, slots *ring.Table, out *request.Reply,
) (pending bool, err error) {
	if !r.Ordered() {
		return c.forwardFrame(r, slots, out)
	}
	c.forgetOldPipeline()
	to := routeOf(r, slots)
	to.onePartition = to.scope >= 0
	if r.Form == request.Single && r.FirstSpec().Has(command.QueriesIndex) {
		// Like any read across partitions, a query runs on this node. A router spreads its clients over the leaders.
		to.partition = int(c.clientLane) % slots.Len()
		to.crossPartition = true
	}
	switch {
	case r.Form == request.Single && r.FirstSpec().Access == command.AccessRead:
	case to.scope >= 0:
		c.client.State().Written |= slots.SlotSet(to.partition)
	default:
		c.client.State().Written = ring.AllSlots
	}
	c.serialize(r, &to)
	switch {
	case !c.mayEnter(r, to.scope, slots):
	case to.scope <= exclusive && r.FirstSpec().Kind == command.KindServer:
		return c.forwardKeyspace(r, to, slots)
	case c.forwardCommands(r, to, slots):
		return true, nil
	}
	c.order.serial.stalled = true
	return false, request.ErrProxyWaits // the front end submits it again after the earlier replies
}

// post hands a partition request back to the connection's goroutine, which continues in receive. It is safe for
// concurrent use, and does not block.
func (c *ConnBackend) post(p *partitionRequest) {
	c.mu.Lock()
	c.arrived = append(c.arrived, p)
	asleep := !c.awake
	c.awake = true
	c.mu.Unlock()
	if asleep {
		c.wake()
	}
}

// receive handles the partition requests that post has queued, and completes the requests that now have all
// their results. It runs on the connection's goroutine.
func (c *ConnBackend) receive() {
	for arrived := c.takeArrived(nil); len(arrived) > 0; arrived = c.takeArrived(arrived) {
		c.nowMs = c.proxy.NowMs()
		for _, p := range arrived {
			p.handleReturn()
			for i := 0; i < len(c.ended); i++ { // completing a request may append its successor
				c.ended[i].completeAndStartNext()
			}
			clear(c.ended)
			c.ended = c.ended[:0]
		}
	}
}

// takeArrived empties the queue that post fills, and returns its contents. handled is the result of the
// previous call, whose buffer is reused, or nil.
func (c *ConnBackend) takeArrived(handled []*partitionRequest) (arrived []*partitionRequest) {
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

// closed reports whether the client has left. receive may then run on any goroutine, even while the node
// holds its locks or stops. So it must not call the engine.
func (c *ConnBackend) closed() bool { return c.client.State().Closed.Load() }

// releasePending records that n requests have their replies, so they no longer count against any limit.
func (c *ConnBackend) releasePending(n int) {
	c.pending -= n
	if excess := c.acquired - c.pending; excess > 0 {
		c.cluster.Release(excess)
		c.acquired = c.pending
	}
}

// Full implements request.Backend.
func (c *ConnBackend) Full() bool {
	requests, _ := c.windowSize()
	// Finished replies count too, not only c.pending. Otherwise they would pile up without a limit behind one
	// slow request.
	inWindow := c.client.Unanswered()
	return inWindow >= requests || int64(c.pendingBytes) >= c.proxy.Live.Current().MaxPipelineBytes
}

// unknownSlots is a placeholder for the table of slots until the cluster has answered. It never changes.
var unknownSlots = ring.Even(1)

// Slots implements request.Backend.
func (c *ConnBackend) Slots() *ring.Table { return cmp.Or(c.cluster.Slots(), unknownSlots) }

// Trim implements request.Backend.
func (c *ConnBackend) Trim() {
	c.spareArrived = nil
	c.ended = nil
	c.unsent = nil
	c.order.last = nil
	c.pushes.Reset(c.client)
	c.atRisk = nil
	c.local = nil
}

// Interrupt implements request.Backend. Native requests that wait end at their deadline.
func (c *ConnBackend) Interrupt() {}

// Close implements request.Backend.
func (c *ConnBackend) Close() {
	c.cancel()
	if c.local != nil {
		c.local.backend.Close()
	}
}

// RESPError converts an error of this package for a RESP client. It keeps the text from the other node, because
// that has the details, such as which partition has no leader.
func RESPError(err error) *resp.Error { return request.RESPError(clientError(err, true)) }

// clientError converts an error to the type that a RESP client or a native client expects.
func clientError(err error, forRESP bool) error {
	if _, isReply := errors.AsType[*resp.Error](err); isReply || request.IsBusy(err) {
		return err
	}
	status, text := StatusOf(err)
	if forRESP {
		return resp.NewError(status.RESPCode(), text)
	}
	return wire.NewError(status, text)
}

// WriteError writes an error of this package for a RESP client.
func WriteError(w *resp.Writer, err error) { w.Error(RESPError(err)) }

// NativeError returns an error of this package, or nil, for a native client.
func NativeError(err error) error {
	if err == nil {
		return nil
	}
	return clientError(err, false)
}
