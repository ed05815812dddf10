package proxy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// Proxy holds the dependencies shared by all ConnBackends in a process. All fields except Stored
// are required.
type Proxy struct {
	Cluster  *Cluster
	Commands *command.Table
	Live     *config.Live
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
	// Users compiles the ACL rules carried by VEGA AS.
	Users *auth.Users
	// Publish sends a Pub/Sub message to the whole cluster and returns the number of receivers.
	Publish func(ctx context.Context, m wire.Message) (int64, error)
}

// ConnBackend forwards the requests of one client connection to the partition leaders. It
// implements request.Backend.
//
// It is confined to the connection's goroutine, except for post and the fields guarded by mu.
// Requests enter through Execute, and the results of their attempts come back through post and
// receive.
type ConnBackend struct {
	proxy      *Proxy
	cluster    *Cluster
	client     request.Client
	address    string // the client's address, for the audit log
	clientLane uint32 // selects the Go client's connection to each node; see Client.Send

	engine      request.Engine       // nil in a router
	nodeBackend request.LocalBackend // the client's own backend in engine
	local       *localEngine         // nil until the first attempt on this node
	blocked     *waiter              // the client's blocking command, or nil
	lastWait    waitOutcome          // how the client's previous blocking command ended
	nowMs       int64                // arrival time of the current input or replies, in Unix ms

	mu      sync.Mutex
	arrived []*partitionRequest // requests whose attempts have ended; guarded by mu
	// awake is set from the time wake is called until receive returns. While it is set, post does
	// not have to call wake again, because receive will still pick up new elements of arrived.
	// Guarded by mu.
	awake        bool
	spareArrived []*partitionRequest // empty buffer that takeArrived swaps with arrived
	wake         func()              // schedules receive on the connection's goroutine
	ended        []*forwardedRequest // all parts have finished; receive completes them

	ctx    context.Context // canceled when the connection closes
	cancel context.CancelFunc

	pending      int // number of requests that have not completed
	acquired     int // number of max-requests slots held
	pendingBytes int
	native       bool
	// window limits the number of pending requests, based on the size of recent replies.
	window request.Window

	// unsent holds the bundles, scripts and transactions from the current input, in order, until
	// Flush sends them.
	unsent   []*forwardedRequest
	order    order
	reads    readRun
	maxDepth int // maximum length of a stream in flight; see initialMaxDepth
	pushes   request.RecentPushes
	atRisk   [][]byte // result of pushes.AtRisk for the current request
	// streamsScripts is set if the last script or transaction was part of a stream.
	streamsScripts bool
	noScriptAt     int64 // time of the last NOSCRIPT from a node, in Unix ms
	// sessionIndexes holds the highest log index that a reply has reported for each partition. At
	// the SessionReads consistency level, later reads must reflect at least that index, so that the
	// client reads its own writes.
	sessionIndexes    []uint64
	sessionPartitions int // partition count that sessionIndexes is valid for
}

const (
	// maxForwards and MaxNativeForwards limit the number of pending requests on a RESP connection
	// and a native connection, respectively.
	maxForwards       = 1024
	MaxNativeForwards = 4096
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
	c.maxDepth = initialMaxDepth
	c.wake = client.Signal(c.receive)
	c.ctx, c.cancel = context.WithCancel(ctx)
	settings := p.Live.Current()
	maxValues := settings.OutputLimit / (2 * max(settings.MaxValueBytes, 1))
	c.window.Allowed = int(max(minWindow, min(firstWindow, maxValues)))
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
	c.window.Widen() // the QUEUED reply is short, so exempt it from the window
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
		// Find the keys from which r could remove an element that this connection has just pushed,
		// before a blocked client receives it (see handover.go).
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

// startForwarding routes a request and starts forwarding it. The caller must have acquired a slot
// with Cluster.Acquire.
func (c *ConnBackend) startForwarding(
	r *request.Request, slots *ring.Table, out *request.Reply,
) (pending bool, err error) {
	if !r.Ordered() {
		return c.forwardFrame(r, slots, out)
	}
	c.resetOldPipeline()
	to := routeOf(r, slots)
	to.onePartition = to.scope >= 0
	if r.Form == request.Single && r.FirstSpec().Has(command.QueriesIndex) {
		// Like any cross-partition read, a search query runs on this node. A router has no node of
		// its own, so it spreads its clients across the leaders.
		to.partition = int(c.clientLane) % slots.Len()
		to.crossPartition = true
	}
	switch {
	// A read leaves Written, the set of slots that the client may have modified, unchanged.
	case r.Form == request.Single && r.FirstSpec().Access == command.AccessRead:
	case to.scope >= 0:
		c.client.State().Written |= slots.SlotSet(to.partition)
	default:
		c.client.State().Written = ring.AllSlots
	}
	c.serialize(r, &to)
	switch {
	// A request that may not enter its queue yet is reported as waiting below.
	case !c.mayEnter(r, to.scope, slots):
	// These are keyless commands that act on the whole keyspace, such as DBSIZE and FLUSHALL.
	case to.scope <= exclusive && r.FirstSpec().Kind == command.KindServer:
		return c.forwardKeyspace(r, to, slots)
	case c.forwardCommands(r, to, slots):
		return true, nil
	}
	c.order.serial.stalled = true
	return false, request.ErrProxyWaits // resubmitted after the earlier replies
}

// post returns a partition request to the connection's goroutine, where receive processes it. It is
// safe for concurrent use and does not block.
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

// receive processes the partition requests queued by post, and completes every request whose parts
// have all finished. It runs on the connection's goroutine.
func (c *ConnBackend) receive() {
	for arrived := c.takeArrived(nil); len(arrived) > 0; arrived = c.takeArrived(arrived) {
		c.nowMs = c.proxy.NowMs()
		for _, p := range arrived {
			p.handleReturn()
			for i := 0; i < len(c.ended); i++ { // c.ended can grow during the loop
				c.ended[i].completeAndStartNext()
			}
			clear(c.ended)
			c.ended = c.ended[:0]
		}
	}
}

// takeArrived removes and returns all requests queued by post. handled is either nil or the result
// of the previous call, in which case its buffer is reused.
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

// closed reports whether the client's connection has been closed. After that, receive may run on
// any goroutine, including one that holds the node's locks or is shutting the node down, so it must
// not call into the engine.
func (c *ConnBackend) closed() bool { return c.client.State().Closed.Load() }

// releasePending records that n requests have completed, and releases any max-requests slots that
// are no longer needed.
func (c *ConnBackend) releasePending(n int) {
	c.pending -= n
	if excess := c.acquired - c.pending; excess > 0 {
		c.cluster.Release(excess)
		c.acquired = c.pending
	}
}

// Full implements request.Backend. It reports whether the connection has filled its window or
// reached max-pipeline-bytes.
func (c *ConnBackend) Full() bool {
	requests, _ := c.windowSize()
	// Unlike c.pending, this count includes finished replies that are waiting for an earlier one.
	// Without that, they could pile up without limit behind one slow request.
	inWindow := c.client.Unanswered()
	return inWindow >= requests || int64(c.pendingBytes) >= c.proxy.Live.Current().MaxPipelineBytes
}

// unknownSlots is a placeholder slot table that is used until the cluster has been reached. It must
// not be modified.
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

// Interrupt implements request.Backend. It does nothing, because waiting native requests end at
// their own deadline.
func (c *ConnBackend) Interrupt() {}

// Close implements request.Backend.
func (c *ConnBackend) Close() {
	c.cancel()
	if c.local != nil {
		c.local.backend.Close()
	}
}

// RESPError converts an error from this package into a RESP error. It preserves the remote node's
// message, which contains details such as which partition has no leader.
func RESPError(err error) *resp.Error { return request.RESPError(clientError(err, true)) }

// clientError converts err into the error type that a RESP or native client expects.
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
