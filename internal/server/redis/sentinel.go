package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Clients that find their server through Redis Sentinel get the address of a client port, and a
// message when another node takes over. All nodes name the same one: the leader of the first
// partition. In a cluster with a single group, no request has to be forwarded then.

// switchChannel is the channel in which Sentinel tells that a name has a new address.
const switchChannel = "+switch-master"

var (
	errNoMaster  = resp.Err("No such master with that name")
	errNoReplica = resp.NewError("NOGOODSLAVE", "No suitable replica to promote")
	// errNoSentinel is for tools that take every server for a sentinel if it answers SENTINEL MASTERS.
	errNoSentinel = resp.Err("unknown command 'sentinel': the setting sentinel-names is empty")
)

func sentinelHandlers() map[string]handler {
	handlers := map[string]handler{
		"sentinel|failover":                ofMaster(handleFailover),
		"sentinel|get-master-addr-by-name": handleMasterAddr,
		"sentinel|masters": func(s *frontEnd, _ call) {
			names := s.service.masterNames()
			s.out.Array(len(names))
			for _, name := range names {
				writeMaster(s, name)
			}
		},
		"sentinel|master":    handleMaster,
		"sentinel|replicas":  ofMaster(handleNoReplicas),
		"sentinel|slaves":    ofMaster(handleNoReplicas),
		"sentinel|sentinels": ofMaster(handleSentinels),
		"sentinel|ckquorum":  ofMaster(handleCheckQuorum),
		"sentinel|myid":      handleMyID,
	}
	for name, h := range handlers {
		handlers[name] = func(s *frontEnd, cmd call) {
			if len(s.service.sentinelNames()) == 0 {
				s.out.Error(errNoSentinel)
				return
			}
			h(s, cmd)
		}
	}
	return handlers
}

// ofMaster refuses a subcommand unless its argument is one of sentinel-names.
func ofMaster(h handler) handler {
	return func(s *frontEnd, cmd call) {
		if !slices.Contains(s.service.sentinelNames(), string(cmd.args[2])) {
			s.out.Error(errNoMaster)
			return
		}
		h(s, cmd)
	}
}

func handleNoReplicas(s *frontEnd, _ call) { s.out.Array(0) }

// sentinelNames returns the names under which clients find this server.
func (s *Service) sentinelNames() []string {
	return strings.FieldsFunc(s.Live.Current().SentinelNames, func(r rune) bool { return r == ',' || r == ' ' })
}

// masterNames returns the names whose master this server knows. It knows none while it is cut off, so that clients
// ask the next sentinel.
func (s *Service) masterNames() []string {
	if s.isCutOff() {
		return nil
	}
	return s.sentinelNames()
}

// masterAddr returns the address for clients, or "" if the client's own one is right, because this
// process is alone. It announces each change itself. So every address that a client has got is followed by
// a message, even if that node has led only for a moment.
func (s *Service) masterAddr() string {
	s.masterMu.Lock()
	defer s.masterMu.Unlock()
	t, _ := s.Local.Topology()
	if len(t.Partitions) > 0 && t.Partitions[0].Leader != wire.NoLeader {
		before := s.master
		s.master = t.Nodes[t.Partitions[0].Leader].Address
		if before != "" && before != s.master {
			s.publishSwitch(before, s.master)
		}
	}
	return s.master // during an election, the last leader
}

func (s *frontEnd) masterAddr() (host, port string) {
	if addr := cmp.Or(s.service.masterAddr(), s.settings().AdvertiseAddr); addr != "" {
		return request.SplitAddress(addr)
	}
	host, port = request.SplitAddress(s.conn.LocalAddr.String())
	if s.conn.RedisCluster {
		port = strconv.Itoa(int(s.shared.Addr.Load().Port()))
	}
	return host, port
}

// AnnounceMaster tells subscribers when another node has taken over. The pusher calls it after each
// change of the topology.
func (s *Service) AnnounceMaster() { s.masterAddr() }

func (s *Service) publishSwitch(from, to string) {
	oldHost, oldPort := request.SplitAddress(from)
	host, port := request.SplitAddress(to)
	for _, name := range s.sentinelNames() {
		message := fmt.Appendf(nil, "%s %s %s %s %s", name, oldHost, oldPort, host, port)
		s.Hub.Publish(pubsub.Channel, []byte(switchChannel), message, 0)
	}
}

func handleMaster(s *frontEnd, cmd call) {
	name := string(cmd.args[2])
	if !slices.Contains(s.service.masterNames(), name) {
		s.out.Error(errNoMaster)
		return
	}
	writeMaster(s, name)
}

func handleMasterAddr(s *frontEnd, cmd call) {
	if !slices.Contains(s.service.masterNames(), string(cmd.args[2])) {
		s.out.NullArray()
		return
	}
	s.out.List(s.masterAddr())
}

func writeMaster(s *frontEnd, name string) {
	host, port := s.masterAddr()
	others := len(sentinels(s))
	s.out.Pairs("name", name, "ip", host, "port", port, "runid", s.service.MyRedisID(),
		"flags", "master", "link-pending-commands", "0", "link-refcount", "1",
		"last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply",
		"0", "down-after-milliseconds", "2000", "info-refresh", "0",
		"role-reported", "master", "role-reported-time", "0", "config-epoch",
		"0", "num-slaves", "0", "num-other-sentinels", strconv.Itoa(others),
		"quorum", strconv.Itoa((others+1)/2+1), "failover-timeout", "2000", "parallel-syncs", "1")
}

// sentinels returns the other nodes.
func sentinels(s *frontEnd) (others []wire.TopologyNode) {
	t, _ := s.shared.Local.Topology()
	self, _ := s.shared.Identity()
	for _, n := range t.Nodes {
		if n.ID != self {
			others = append(others, n)
		}
	}
	return others
}

func handleSentinels(s *frontEnd, _ call) {
	others := sentinels(s)
	s.out.Array(len(others))
	for _, n := range others {
		host, port := request.SplitAddress(n.Address)
		flags := "sentinel"
		if n.State == wire.StateDown {
			flags = "s_down,sentinel,disconnected"
		}
		id := redisNodeID(n.ID)
		s.out.Pairs("name", id, "ip", host, "port", port, "runid", id,
			"flags", flags, "link-pending-commands", "0", "link-refcount", "1",
			"last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply", "0", "down-after-milliseconds", "2000",
			"last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
	}
}

// handleCheckQuorum reports whether a majority of the nodes is up.
func handleCheckQuorum(s *frontEnd, _ call) {
	others := sentinels(s)
	usable := 1
	cutOff := s.service.isCutOff() // the states of the others are then outdated
	for _, n := range others {
		usable += boolToInt(n.State != wire.StateDown && !cutOff)
	}
	if usable <= (len(others)+1)/2 {
		s.out.Errorf("NOQUORUM",
			"%d usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master", usable)
		return
	}
	s.out.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

// handleFailover transfers the leadership of the first partition to another node, and replies when that node
// leads. AnnounceMaster then tells the clients.
func handleFailover(s *frontEnd, cmd call) {
	t, _ := s.shared.Local.Topology()
	if len(t.Nodes) < 2 {
		s.out.Error(errNoReplica)
		return
	}
	admin := s.shared.Local.Admin
	first := t.Partitions[0]
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		var err error = errNoReplica
		for _, replica := range first.Replicas {
			if replica == first.Leader || t.Nodes[replica].State == wire.StateDown {
				continue
			}
			transfer := wire.AdminRequest{Op: wire.AdminTransfer, Node: t.Nodes[replica].ID, Partition: new(0)}
			if _, err = admin.Execute(ctx, transfer.Append(nil)); err == nil {
				w.OK()
				return nil
			}
		}
		return err
	}, nil)
}
