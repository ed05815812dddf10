package redis

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file emulates Redis Sentinel for clients that use it to discover their server. The "master"
// that they are given is the address of a client port. In a cluster, nodeapi.Sentinel chooses which
// node's address to return. A router or a standalone node returns its own.

// successorTimeout is how long a query for the master waits for a successor when the current master
// is shutting down.
const successorTimeout = 2 * time.Second

// downAfter is the reported down-after-milliseconds value: how long a node may be silent before it
// is considered down.
const downAfter = "3000"

var (
	errNoMaster  = resp.Err("No such master with that name")
	errNoReplica = resp.NewError("NOGOODSLAVE", "No suitable replica to promote")
	// errNoSentinel is returned when sentinel-names is empty. Disabling the command helps with
	// tools that treat any server that replies to SENTINEL MASTERS as a sentinel.
	errNoSentinel        = resp.Err("unknown command 'sentinel': the sentinel-names setting is empty")
	errSentinelOnTLSPort = resp.Err("unknown command 'sentinel' at tls-addr, because the nodes advertise " +
		"only addr: use addr, sentinel-addr or a router")
)

// sentinelHandlers returns the handlers of the SENTINEL subcommands. All of them fail if
// sentinel-names is empty, or if they could direct a client of tls-addr to a plaintext port.
func sentinelHandlers() map[string]handler {
	handlers := map[string]handler{
		"sentinel|failover":                forKnownMaster(handleFailover),
		"sentinel|get-master-addr-by-name": masterQueryHandler(writeMasterAddr),
		"sentinel|masters":                 masterQueryHandler(writeMasters),
		"sentinel|master":                  masterQueryHandler(writeMaster),
		"sentinel|replicas":                forKnownMaster(handleSentinelReplicas),
		"sentinel|slaves":                  forKnownMaster(handleSentinelReplicas),
		"sentinel|sentinels":               forKnownMaster(handleSentinels),
		"sentinel|ckquorum":                forKnownMaster(handleCheckQuorum),
		"sentinel|myid":                    func(s *frontEnd, _ call) { s.out.BulkString(s.service.MyRedisID()) },
	}
	for name, h := range handlers {
		handlers[name] = func(s *frontEnd, cmd call) {
			switch {
			case len(s.service.sentinelNames()) == 0:
				s.out.Error(errNoSentinel)
			case s.conn.OnTLSPort && s.shared.Sentinel != nil:
				s.out.Error(errSentinelOnTLSPort)
			default:
				h(s, cmd)
			}
		}
	}
	return handlers
}

// forKnownMaster wraps h so that the subcommand is rejected unless its argument is listed in
// sentinel-names.
func forKnownMaster(h handler) handler {
	return func(s *frontEnd, cmd call) {
		if !slices.Contains(s.service.sentinelNames(), string(cmd.args[2])) {
			s.out.Error(errNoMaster)
			return
		}
		h(s, cmd)
	}
}

// sentinelNames returns the master names under which clients can discover this server.
func (s *Service) sentinelNames() []string {
	return strings.FieldsFunc(s.process.Live.Current().SentinelNames, func(r rune) bool { return r == ',' || r == ' ' })
}

// A sentinelView is the cluster as it is presented to one Sentinel client.
type sentinelView struct {
	*nodeapi.SentinelView
	// names lists the master names. It is empty if this server does not know a usable master, which
	// makes the client try its next sentinel.
	names []string
	// sentinels lists the other nodes. Their addresses refer to the same kind of port that the
	// client is connected to.
	sentinels []nodeapi.SentinelNode
}

// sentinelViewOf returns the current view for a client. It is safe for concurrent use.
func sentinelViewOf(s *frontEnd) sentinelView {
	self, _ := s.shared.Identity()
	v := sentinelView{SentinelView: s.service.refreshSentinelView()}
	// There is no cluster view, as on a router or a standalone node, so present this process as the
	// only node and the master.
	if v.SentinelView == nil {
		own := nodeapi.SentinelNode{ID: self, Addr: ownClientAddr(s)}
		v.SentinelView = &nodeapi.SentinelView{Master: own, Nodes: []nodeapi.SentinelNode{own}}
	}
	// Name no master if it is shutting down (Resigning), or if this node is isolated and its view
	// may be stale.
	if v.Master.Addr != "" && !v.Resigning && !s.service.process.Isolated() {
		v.names = s.service.sentinelNames()
	}
	for _, n := range v.Nodes {
		if s.conn.Discovery {
			n.Addr = n.DiscoveryAddr
		}
		if n.ID != self && n.Addr != "" {
			v.sentinels = append(v.sentinels, n)
		}
	}
	return v
}

// ownClientAddr returns the address at which the client can reach this process's client port.
func ownClientAddr(s *frontEnd) string {
	if s.conn.OnTLSPort {
		return s.conn.AdvertisedPort()
	}
	addr := s.conn.LocalAddr
	if s.conn.RedisCluster || s.conn.Discovery {
		addr = *s.shared.Addr.Load()
	}
	if addr.Addr().IsUnspecified() {
		addr = netip.AddrPortFrom(s.conn.LocalAddr.Addr(), addr.Port())
	}
	return cmp.Or(s.settings().AdvertiseAddr, addr.String())
}

// masterQueryHandler returns the handler for a subcommand whose reply contains the master's
// address. While the master is shutting down, the reply is delayed until a successor is known.
// Otherwise, the client could exhaust its retries on the old address, or never leave it.
func masterQueryHandler(write func(w *resp.Writer, v sentinelView, name string)) handler {
	return func(s *frontEnd, cmd call) {
		// The master's name is the last argument. SENTINEL MASTERS has none, and ignores name.
		name := string(cmd.args[len(cmd.args)-1])
		v := sentinelViewOf(s)
		if !v.Resigning {
			write(s.out, v, name)
			return
		}
		s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
			ctx, cancel := context.WithTimeout(ctx, successorTimeout)
			defer cancel()
			for v.Resigning && !s.shared.Connections.Draining() && timeutil.Sleep(ctx, 20*time.Millisecond) {
				v = sentinelViewOf(s)
			}
			write(w, v, name)
			return nil
		}, nil)
	}
}

func writeMasterAddr(w *resp.Writer, v sentinelView, name string) {
	if !slices.Contains(v.names, name) {
		w.NullArray()
		return
	}
	w.List(request.SplitAddress(v.Master.Addr))
}

func writeMasters(w *resp.Writer, v sentinelView, _ string) {
	w.Array(len(v.names))
	for _, name := range v.names {
		writeMaster(w, v, name)
	}
}

func writeMaster(w *resp.Writer, v sentinelView, name string) {
	if !slices.Contains(v.names, name) {
		w.Error(errNoMaster)
		return
	}
	writeInstance(w, name, "master", v.Master,
		"info-refresh", "0", "role-reported", "master", "role-reported-time", "0", "config-epoch", "0",
		"num-slaves", strconv.Itoa(len(replicasOf(v.SentinelView))),
		"num-other-sentinels", strconv.Itoa(len(v.sentinels)),
		"quorum", strconv.Itoa(len(v.Nodes)/2+1), "failover-timeout", "2000", "parallel-syncs", "1")
}

// writeInstance writes the fields that masters, replicas and sentinels have in common, followed by
// the names and values in extra. Fields that have no equivalent in VegaDB are constants.
func writeInstance(w *resp.Writer, name, role string, n nodeapi.SentinelNode, extra ...any) {
	host, port := request.SplitAddress(n.Addr)
	flags := role
	if n.Down {
		flags = "s_down," + role + ",disconnected"
		extra = append(extra, "s-down-time", "0")
	}
	fields := []any{
		"name", name, "ip", host, "port", port, "runid", redisNodeID(n.ID), "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0",
		"last-ok-ping-reply", "0", "last-ping-reply", "0", "down-after-milliseconds", downAfter,
	}
	w.Pairs(append(fields, extra...)...)
}

// replicasOf returns all nodes except the master.
func replicasOf(v *nodeapi.SentinelView) []nodeapi.SentinelNode {
	isMaster := func(n nodeapi.SentinelNode) bool { return n.Addr == v.Master.Addr }
	return slices.DeleteFunc(slices.Clone(v.Nodes), isMaster)
}

func handleSentinelReplicas(s *frontEnd, _ call) {
	v := sentinelViewOf(s)
	if v.Master.Addr == "" || s.service.process.Isolated() {
		s.out.Error(errNoMaster)
		return
	}
	host, port := request.SplitAddress(v.Master.Addr)
	replicas := replicasOf(v.SentinelView)
	s.out.Array(len(replicas))
	for _, n := range replicas {
		link := "ok"
		if n.Down {
			link = "err"
		}
		writeInstance(s.out, n.Addr, "slave", n,
			"info-refresh", "0", "role-reported", "slave", "role-reported-time", "0",
			"master-link-down-time", "0", "master-link-status", link, "master-host", host, "master-port", port,
			"slave-priority", "100", "slave-repl-offset", "0", "replica-announced", "1")
	}
}

func handleSentinels(s *frontEnd, _ call) {
	others := sentinelViewOf(s).sentinels
	s.out.Array(len(others))
	for _, n := range others {
		writeInstance(s.out, redisNodeID(n.ID), "sentinel", n,
			"last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
	}
}

// handleCheckQuorum executes SENTINEL CKQUORUM, which succeeds if a majority of the nodes is up.
func handleCheckQuorum(s *frontEnd, _ call) {
	nodes := sentinelViewOf(s).Nodes
	self, _ := s.shared.Identity()
	// This node counts itself.
	usable := 1
	isolated := s.service.process.Isolated() // if so, the other nodes' states are stale
	for _, n := range nodes {
		usable += boolToInt(n.ID != self && !n.Down && !isolated)
	}
	if len(nodes) == 0 || usable <= len(nodes)/2 {
		s.out.Errorf("NOQUORUM",
			"%d usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master", usable)
		return
	}
	s.out.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

// handleFailover executes SENTINEL FAILOVER. It replies once another node has become the master.
func handleFailover(s *frontEnd, cmd call) {
	if s.shared.Sentinel == nil {
		s.out.Error(errNoReplica)
		return
	}
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		switched, err := s.shared.Sentinel.Failover(ctx)
		if err != nil {
			return err
		}
		if !switched {
			return errNoReplica
		}
		w.OK()
		return nil
	}, nil)
}
