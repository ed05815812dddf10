package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// CallTimeout is the default timeout for a call to another node and for a proposal to the meta
	// group.
	CallTimeout = 5 * time.Second
	// CatchUpTimeout is how long AwaitPeers waits for the other nodes.
	CatchUpTimeout = time.Second
)

// Handlers for messages from peers. See transport.Handler for the meaning of their arguments.
type (
	// FrameHandler processes a frame. The body excludes the kind byte.
	FrameHandler func(from ring.NodeID, body []byte)
	// CallHandler processes a call and returns the reply.
	CallHandler func(ctx context.Context, body []byte) ([]byte, error)
	// SnapshotHandler reads an incoming snapshot from body.
	SnapshotHandler func(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error
)

// NoReply adapts handle to a CallHandler that replies only with success or an error.
func NoReply(handle func(body []byte) error) CallHandler {
	return func(_ context.Context, body []byte) ([]byte, error) { return nil, handle(body) }
}

// ReplyJSON returns a CallHandler that ignores the request body and replies with the JSON encoding
// of the value that get returns.
func ReplyJSON[T any](get func() T) CallHandler {
	return func(context.Context, []byte) ([]byte, error) { return json.Marshal(get()) }
}

// HandleJSON adapts handle to a CallHandler whose request and reply are encoded as JSON. Use
// Network.CallJSON to make such a call.
func HandleJSON[Request any](handle func(context.Context, *Request) (reply any, err error)) CallHandler {
	return func(ctx context.Context, body []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, err
		}
		reply, err := handle(ctx, &request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

// Local bundles the dependencies that most of a node's cluster components share: the node's
// identity, its view of the cluster and its connections.
type Local struct {
	Dir      *datadir.Dir
	Loop     *raftgroup.Loop
	Meta     *metagroup.Replica
	Network  *Network
	Gossip   *Gossip
	Peers    *States
	Leaders  *Leaders
	Own      *Own
	Schedule *timeutil.Schedule
	Logger   *slog.Logger
}

// OnLoop runs f on the Raft loop, waits for it and returns its error. It returns nodeapi.ErrClosed
// if the loop has stopped.
func (l *Local) OnLoop(f func() error) (err error) {
	if !l.Loop.DoAndWait(func() { err = f() }) {
		return nodeapi.ErrClosed
	}
	return err
}

// Network wraps a node's transport and dispatches incoming messages to their handlers. A message is
// either a frame, which is one-way, or a call, which receives a reply. Network uses the meta state,
// the replicated cluster metadata that includes the member list, to look up and validate peers.
//
// All handlers must be registered before Listen is called. After that, a Network is safe for
// concurrent use.
type Network struct {
	*transport.Transport // set by Listen
	// Starts must be set before Listen. If it is nil, peers are not checked for a rolled-back data
	// directory.
	Starts *Starts
	// Trust must be set before Listen. It may be nil only on a node that does not serve clients.
	Trust *Trust
	// ReceiveSnapshot handles incoming snapshots. It must be set before Listen.
	ReceiveSnapshot SnapshotHandler
	// Admission names the method by which other nodes prove that they belong to the cluster. It is
	// set by Listen, and is empty if the node has no peer port.
	Admission string
	// NewestVersion is the newest peer protocol version that this node supports. It is set by
	// Listen.
	NewestVersion uint8

	meta           *metagroup.Replica
	states         *States
	gossip         *Gossip // set by NewGossip
	ready, joining func() bool
	logger         *slog.Logger

	self meta.NodeInfo // PeerAddr is empty if there is no peer port

	frames [256]FrameHandler // indexed by kind
	calls  [256]CallHandler  // indexed by kind
}

// NewNetwork returns the Network for the node self. If self.PeerAddr is empty, Listen fills it in.
//
// Calls other than CallProgress are dispatched only while ready returns true and the node has the
// meta state. Frames and snapshots are dispatched while either ready or joining returns true,
// because a joining node receives the meta state through them.
func NewNetwork(self meta.NodeInfo, m *metagroup.Replica, states *States, ready, joining func() bool) *Network {
	n := &Network{self: self, meta: m, states: states, ready: ready, joining: joining}
	// Let the cluster version gate name the members that hold back an upgrade.
	if m != nil && m.Version != nil {
		m.Version.Behind = n.nodesBehind
	}
	return n
}

// HandleFrame registers the handler for frames of the given kind.
func (n *Network) HandleFrame(kind uint8, h FrameHandler) { n.frames[kind] = h }

// HandleCall registers the handler for calls of the given kind.
func (n *Network) HandleCall(kind uint8, h CallHandler) { n.calls[kind] = h }

// Listen creates the transport. It completes o with this node's identity, the message handlers, and
// every option that depends on the meta state or on States. NewGossip must be called first.
func (n *Network) Listen(o transport.Options) (err error) {
	o.Node = n.self.ID
	o.Boot = n.self.Boot
	o.Handler = dispatcher{n}
	o.AgreedVersion = func() uint8 { return metagroup.AgreedVersion(n.meta.View()) }
	o.Resolve = func(node ring.NodeID) (string, bool) { return n.states.resolve(n.meta.View(), node) }
	o.Admit = n.admit
	if n.Starts != nil {
		o.Greeting = n.Starts.greeting
		o.CheckGreeting = n.Starts.checkGreeting
	}
	if n.Trust != nil {
		o.Introduce = n.Trust.introduce
		o.Epoch = n.Trust.users.Epoch
	}
	o.Connected = n.gossip.greet
	o.ManyPeers = n.gossip.relay.large.Load
	n.logger = o.Logger
	n.Admission = admission(&o)
	n.NewestVersion = cmp.Or(o.NewestVersion, clusterversion.Newest)
	n.Transport, err = transport.New(o)
	if err != nil || n.self.PeerAddr != "" || o.Listen == "" {
		return err
	}
	// No peer address was configured, so advertise the listener's address, which is always well
	// formed.
	host, _, _ := net.SplitHostPort(n.Addr())
	if net.ParseIP(host).IsUnspecified() {
		n.Close()
		return fmt.Errorf("peer address %s is a wildcard address: use --advertise-peer-addr to specify the "+
			"address at which other nodes can reach this node", n.Addr())
	}
	n.self.PeerAddr = n.Addr()
	return nil
}

// admission returns the value of Network.Admission for the given options.
func admission(o *transport.Options) string {
	switch {
	case o.Listen == "":
		return ""
	case o.TLS != nil:
		return wire.AdmitCertificate
	case o.Secret != nil:
		return wire.AdmitSecret
	}
	return wire.AdmitAnyone
}

// admit rejects connections from removed members and from processes that are running on an old copy
// of their data directory.
func (n *Network) admit(node ring.NodeID, boot uint64) error {
	if view := n.meta.View(); view != nil && view.Tombstoned(node) {
		return fmt.Errorf("node %s was removed from the cluster: it can come back with a new data "+
			"directory and --join", n.meta.NameOf(node))
	}
	if n.Starts == nil {
		return nil
	}
	return n.Starts.admit(node, boot)
}

// Self returns this node's ID.
func (n *Network) Self() ring.NodeID { return n.self.ID }

// Reaches reports whether a peer has been heard from recently and accepts connections from this
// node.
func (n *Network) Reaches(node ring.NodeID) bool {
	return !n.states.Silent(node) && !n.CannotConnect(node)
}

// PeerAddr returns the address at which other nodes can reach this node, or "" if it has no peer
// port. n may be nil.
func (n *Network) PeerAddr() string {
	if n == nil {
		return ""
	}
	return n.self.PeerAddr
}

// Advertise sets the addresses that this node publishes for regular clients, Redis Cluster clients
// and the admin page. It must be called before the node loads its data.
func (n *Network) Advertise(addr, redisClusterAddr, adminAddr string) {
	n.self.Addr = addr
	n.self.RedisClusterAddr = redisClusterAddr
	n.self.AdminAddr = adminAddr
}

// JustLost reports whether the connection to a node broke so recently that the node is not yet
// considered silent.
func (n *Network) JustLost(node ring.NodeID) bool {
	return n.states.inContact(node) && n.CannotConnect(node)
}

// AdvertiseSentinel is like Advertise, but sets the address of the Sentinel discovery port.
func (n *Network) AdvertiseSentinel(addr string) { n.self.SentinelAddr = addr }

// Describe returns this node's entry for the member list. Every member must have a peer address, so
// a node without a peer port reports its client address instead.
func (n *Network) Describe() meta.NodeInfo {
	d := n.self
	d.PeerAddr = cmp.Or(d.PeerAddr, d.Addr)
	return d
}

// DialMember opens a connection for forwarding requests to the member whose client address is addr.
func (n *Network) DialMember(ctx context.Context, addr string) (net.Conn, error) {
	var found *meta.Member
	if view := n.meta.View(); view != nil {
		for _, m := range view.Members {
			// A dead member and its replacement may briefly share an address. Prefer the live
			// member.
			if m.Addr == addr && (found == nil || m.Up()) {
				found = &m
			}
		}
	}
	if found == nil {
		return nil, fmt.Errorf("no cluster member has the address %s", addr)
	}
	conn, err := n.DialRequests(ctx, found.ID)
	if err != nil {
		// Make the transport dial the member, because in a large cluster there may be no other
		// traffic that would reveal a broken link.
		n.Send(found.ID, []byte{FrameUnreachable})
	}
	return conn, err
}

// CallAll calls all other reachable members in parallel and returns their replies. Members that
// fail or do not reply within 2 seconds are omitted. The node must have the meta state.
func (n *Network) CallAll(ctx context.Context, kind uint8, body []byte) map[ring.NodeID][]byte {
	return n.CallEach(ctx, callAllTimeout, kind, body, func(m *meta.Member) bool { return n.states.Alive(m.ID, m.Boot) })
}

// AwaitPeers waits until the other nodes have applied all meta group commands that this node has
// applied. After that, for example, a client can call a newly loaded function on any of them.
// AwaitPeers gives up after CatchUpTimeout, since an unresponsive node cannot remain a partition
// leader for long anyway.
func (n *Network) AwaitPeers(ctx context.Context) {
	n.CallEach(ctx, CatchUpTimeout, CallCatchUp, strconv.AppendUint(nil, n.meta.View().Index, 10), (*meta.Member).Up)
}

// CallEach calls, in parallel, every other member for which include returns true. It returns the
// successful replies that arrive within timeout.
func (n *Network) CallEach(
	ctx context.Context, timeout time.Duration, kind uint8, body []byte, include func(*meta.Member) bool,
) map[ring.NodeID][]byte {
	replies := map[ring.NodeID][]byte{}
	var mu sync.Mutex
	n.forEach(ctx, timeout, include, func(ctx context.Context, m *meta.Member) {
		reply, err := n.CallNode(ctx, m.ID, kind, body)
		if err != nil {
			n.logger.Debug("call to peer failed", "node", m.ID, "call", kind, "err", err)
			return
		}
		mu.Lock()
		replies[m.ID] = reply
		mu.Unlock()
	})
	return replies
}

// forEach runs do, in parallel, for every other member for which include returns true, and waits for
// the results. The context that do receives ends after timeout.
func (n *Network) forEach(
	ctx context.Context, timeout time.Duration, include func(*meta.Member) bool, do func(context.Context, *meta.Member),
) {
	var wg sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, m := range n.meta.View().Members {
		if m.ID != n.self.ID && include(&m) {
			wg.Go(func() { do(ctx, &m) })
		}
	}
	wg.Wait()
}

// QueryAll is like CallAll, but decodes the replies of a call that is handled by ReplyJSON. The
// result includes local as this node's reply.
func QueryAll[T any](ctx context.Context, n *Network, kind uint8, local T) map[ring.NodeID]T {
	results := map[ring.NodeID]T{n.Self(): local}
	for id, reply := range n.CallAll(ctx, kind, nil) {
		var result T
		if json.Unmarshal(reply, &result) == nil {
			results[id] = result
		}
	}
	return results
}

// HandleCatchUp registers the handler for AwaitPeers calls from other nodes. The handler waits
// until this node has applied the requested commands, calls publish, and then replies. Calling
// publish is necessary because the metagroup.Replica.OnChange callback runs slightly after the view
// changes, so the reply could otherwise arrive before the change has taken effect.
func (n *Network) HandleCatchUp(publish func()) {
	n.HandleCall(CallCatchUp, func(ctx context.Context, body []byte) ([]byte, error) {
		index, err := strconv.ParseUint(string(body), 10, 64)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, CatchUpTimeout)
		defer cancel()
		for n.meta.View().Index < index {
			if !timeutil.Sleep(ctx, time.Millisecond) {
				return nil, ctx.Err()
			}
		}
		publish()
		return nil, nil
	})
}

var errStarting = errors.New("this node is still starting")

// dispatcher implements transport.Handler by passing each message to the handler registered for its
// kind.
type dispatcher struct{ *Network }

func (d dispatcher) running() bool { return d.ready() || d.joining() }

func (d dispatcher) Frame(from ring.NodeID, frame []byte) {
	d.states.recordContact(from)
	if len(frame) == 0 {
		return
	}
	kind := frame[0]
	body := frame[1:]
	if handle := d.frames[kind]; handle != nil && d.running() {
		handle(from, body)
	} else if kind == FrameLeaders {
		// Record the sender's address even though this node is still loading its data. A peer that
		// has moved and cannot find a leader may not send its address again for many seconds.
		if addr, ok := senderAddress(body); ok {
			d.states.setAddr(from, addr)
		}
	}
}

func (d dispatcher) PeerUp(node ring.NodeID, boot uint64) {
	d.states.Connected(node, boot)
	d.gossip.greet(node)
}

func (d dispatcher) PeerDown(node ring.NodeID) { d.logger.Debug("peer disconnected", "node", node) }

func (d dispatcher) Snapshot(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error {
	if !d.running() {
		return errStarting
	}
	return d.ReceiveSnapshot(ctx, from, header, size, body)
}

func (d dispatcher) Call(ctx context.Context, _ ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	if kind != CallProgress && (!d.ready() || d.meta.View() == nil) {
		return nil, errStarting
	}
	if handle := d.calls[kind]; handle != nil {
		return handle(ctx, body)
	}
	return nil, fmt.Errorf("unknown call %d: this node may be running an older version", kind)
}
