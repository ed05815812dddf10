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
	// CallTimeout is the usual time limit of a call to another node, and of a proposal to the meta group.
	CallTimeout = 5 * time.Second
	// CatchUpTimeout is how long AwaitPeers waits for the other nodes.
	CatchUpTimeout = time.Second
)

// The handlers of messages from peers. transport.Handler describes their arguments.
type (
	// FrameHandler gets a frame without its kind.
	FrameHandler func(from ring.NodeID, body []byte)
	// CallHandler returns the answer to a call.
	CallHandler func(ctx context.Context, body []byte) ([]byte, error)
	// SnapshotHandler reads a snapshot.
	SnapshotHandler func(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error
)

// NoReply returns the handler of a call whose only answer is success or an error.
func NoReply(handle func(body []byte) error) CallHandler {
	return func(_ context.Context, body []byte) ([]byte, error) { return nil, handle(body) }
}

// ReplyJSON returns the handler of a call without a body. Its answer is the result of get, as JSON.
func ReplyJSON[T any](get func() T) CallHandler {
	return func(context.Context, []byte) ([]byte, error) { return json.Marshal(get()) }
}

// HandleJSON returns the handler of a call whose request and reply are JSON. Network.CallJSON makes such calls.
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

// Local has the parts that every piece of a node's cluster code needs: its identity, its view of the cluster, and
// its connections.
type Local struct {
	Dir     *datadir.Dir
	Loop    *raftgroup.Loop
	Meta    *metagroup.Replica
	Network *Network
	Gossip  *Gossip
	Peers   *States
	Leaders *Leaders
	Own     *Own
	Clock   timeutil.AlignedClock
	Logger  *slog.Logger
}

// OnLoop runs f on the Raft loop, and returns its error. It returns nodeapi.ErrClosed if the loop has stopped.
func (l *Local) OnLoop(f func() error) (err error) {
	if !l.Loop.DoAndWait(func() { err = f() }) {
		return nodeapi.ErrClosed
	}
	return err
}

// Network is a node's transport with the handlers of its messages. Register all handlers before Listen.
// Afterwards, it is safe for concurrent use.
type Network struct {
	*transport.Transport // set by Listen
	// Starts is set before Listen. Without it, no peer is refused for an old copy of its data directory.
	Starts *Starts
	// Trust is set before Listen. Only a node without clients may lack it.
	Trust *Trust
	// ReceiveSnapshot is set before Listen.
	ReceiveSnapshot SnapshotHandler
	// Admission is how other nodes prove that they belong to the cluster; "": the node has no port for them. Listen
	// sets it.
	Admission string
	// NewestVersion is the newest version of the peer protocol that this node supports. Listen sets it.
	NewestVersion uint8

	meta           *metagroup.Replica
	states         *States
	gossip         *Gossip // set by NewGossip
	ready, joining func() bool
	logger         *slog.Logger

	self meta.Describe // PeerAddr is "" without a peer port

	frames [256]FrameHandler // index: kind
	calls  [256]CallHandler  // index: kind
}

// NewNetwork returns the network of the node self. Its PeerAddr may be empty; then Listen sets it.
//
// Calls reach their handlers only while ready returns true and the node has the meta state. Frames and
// snapshots also do while joining returns true, because a node that joins gets the meta state through them.
func NewNetwork(self meta.Describe, m *metagroup.Replica, states *States, ready, joining func() bool) *Network {
	n := &Network{self: self, meta: m, states: states, ready: ready, joining: joining}
	if m != nil && m.Version != nil {
		m.Version.Behind = n.nodesBehind
	}
	return n
}

// HandleFrame sets the handler of a kind of frames.
func (n *Network) HandleFrame(kind uint8, h FrameHandler) { n.frames[kind] = h }

// HandleCall sets the handler of a kind of calls.
func (n *Network) HandleCall(kind uint8, h CallHandler) { n.calls[kind] = h }

// Listen creates the transport. It adds to o this node's identity, the handlers, and all options that depend
// on the meta state or on States. NewGossip must have been called.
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
	host, _, _ := net.SplitHostPort(n.Addr()) // the listener has formatted it
	if net.ParseIP(host).IsUnspecified() {
		n.Close()
		return fmt.Errorf("peer address %s is every address of this machine: "+
			"say with --advertise-peer-addr which one others reach it by", n.Addr())
	}
	n.self.PeerAddr = n.Addr()
	return nil
}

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

// admit refuses removed members, and processes that run on an old copy of their data directory.
func (n *Network) admit(node ring.NodeID, boot uint64) error {
	if view := n.meta.View(); view != nil && view.Tombstoned(node) {
		return fmt.Errorf("the node %s was removed from the cluster: "+
			"it can come back with a new data directory and --join", n.meta.NameOf(node))
	}
	if n.Starts == nil {
		return nil
	}
	return n.Starts.admit(node, boot)
}

// Self returns the id of this node.
func (n *Network) Self() ring.NodeID { return n.self.ID }

// Reaches reports whether a peer has been heard recently, and accepts this node's connections.
func (n *Network) Reaches(node ring.NodeID) bool {
	return !n.states.Silent(node) && !n.CannotConnect(node)
}

// PeerAddr returns the address at which other nodes reach this one, or "" without a peer port. n may be nil.
func (n *Network) PeerAddr() string {
	if n == nil {
		return ""
	}
	return n.self.PeerAddr
}

// Advertise sets the addresses for clients, for clients of Redis Cluster and for the admin page. Call it
// before the node loads its data.
func (n *Network) Advertise(addr, redisClusterAddr, adminAddr string) {
	n.self.Addr = addr
	n.self.RedisClusterAddr = redisClusterAddr
	n.self.AdminAddr = adminAddr
}

// JustLost reports whether the connection to a node has broken, in the seconds before that node counts as silent.
func (n *Network) JustLost(node ring.NodeID) bool {
	return n.states.inContact(node) && n.CannotConnect(node)
}

// AdvertiseSentinel is Advertise for the discovery port.
func (n *Network) AdvertiseSentinel(addr string) { n.self.SentinelAddr = addr }

// Describe returns this node's entry in the list of members. A member must have a peer address, so
// a node without a peer port uses its address for clients.
func (n *Network) Describe() meta.Describe {
	d := n.self
	d.PeerAddr = cmp.Or(d.PeerAddr, d.Addr)
	return d
}

// DialMember connects to the member whose clients use an address, to forward requests to it.
func (n *Network) DialMember(ctx context.Context, addr string) (net.Conn, error) {
	var found *meta.Member
	if view := n.meta.View(); view != nil {
		for _, m := range view.Members {
			// A dead member shares its address with its successor for a while.
			if m.Addr == addr && (found == nil || m.Up()) {
				found = &m
			}
		}
	}
	if found == nil {
		return nil, fmt.Errorf("no member of the cluster has the address %s", addr)
	}
	conn, err := n.DialRequests(ctx, found.ID)
	if err != nil {
		n.Send(found.ID, []byte{FrameUnreachable}) // in a large cluster, nothing else may test this link
	}
	return conn, err
}

// CallAll calls all other reachable members in parallel, and returns their replies. A node that fails, or does
// not answer within 2 s, is missing. The node must have the meta state.
func (n *Network) CallAll(ctx context.Context, kind uint8, body []byte) map[ring.NodeID][]byte {
	return n.CallEach(ctx, 2*time.Second, kind, body, func(m *meta.Member) bool { return n.states.Alive(m.ID, m.Boot) })
}

// AwaitPeers waits until the other nodes have applied the same commands of the meta group as this one. A
// client can then call a new function at each of them. It gives up after
// CatchUpTimeout: a node that does not answer cannot lead a partition for long either.
func (n *Network) AwaitPeers(ctx context.Context) {
	n.CallEach(ctx, CatchUpTimeout, CallCatchUp, strconv.AppendUint(nil, n.meta.View().Index, 10), (*meta.Member).Up)
}

// CallEach calls the other members for which include returns true, and returns the replies that arrive in time.
func (n *Network) CallEach(
	ctx context.Context, timeout time.Duration, kind uint8, body []byte, include func(*meta.Member) bool,
) map[ring.NodeID][]byte {
	replies := map[ring.NodeID][]byte{}
	var mu sync.Mutex
	var all sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, m := range n.meta.View().Members {
		if m.ID == n.self.ID || !include(&m) {
			continue
		}
		all.Go(func() {
			reply, err := n.CallNode(ctx, m.ID, kind, body)
			if err != nil {
				n.logger.Debug("a node does not answer a call", "node", m.ID, "call", kind, "err", err)
				return
			}
			mu.Lock()
			replies[m.ID] = reply
			mu.Unlock()
		})
	}
	all.Wait()
	return replies
}

// AskAll is CallAll for a call that ReplyJSON answers. The result also has own, as the answer of this node.
func AskAll[T any](ctx context.Context, n *Network, kind uint8, own T) map[ring.NodeID]T {
	answers := map[ring.NodeID]T{n.Self(): own}
	for id, reply := range n.CallAll(ctx, kind, nil) {
		var answer T
		if json.Unmarshal(reply, &answer) == nil {
			answers[id] = answer
		}
	}
	return answers
}

// HandleCatchUp answers AwaitPeers of other nodes. When this node has applied the commands, and before it
// answers, it calls publish. Otherwise the answer could overtake the function of metagroup.Replica.OnChange,
// which runs a moment after the view has changed.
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

// dispatcher implements transport.Handler. It passes each message to the handler of its kind.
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
		// A peer that has moved and finds no leader may repeat its address only after many seconds. So keep
		// the address, although this node is still loading its data.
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
	return nil, fmt.Errorf("unknown call %d: is this node of an older version?", kind)
}
