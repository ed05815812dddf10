package server

import (
	"net"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Clients that find their server through Redis Sentinel get the address of a proxy port, and a message when another node takes over. All
// nodes name the same one: the leader of the first partition. In a cluster with a single group, no request has to be forwarded then.

// switchChannel is the channel in which Sentinel tells that a name has a new address.
const switchChannel = "+switch-master"

var errNoMaster = &resp.Error{Code: "ERR", Text: "No such master with that name"}

func sentinelHandlers() map[string]handler {
	return map[string]handler{
		"sentinel|get-master-addr-by-name": handleMasterAddr,
		"sentinel|masters": func(s *respSession, _ *command.Spec, _ [][]byte) {
			names := s.srv.sentinelNames()
			s.w.Array(len(names))
			for _, name := range names {
				s.writeMaster(name)
			}
		},
		"sentinel|master":    ofMaster(func(s *respSession, name string) { s.writeMaster(name) }),
		"sentinel|replicas":  ofMaster(func(s *respSession, _ string) { s.w.Array(0) }),
		"sentinel|slaves":    ofMaster(func(s *respSession, _ string) { s.w.Array(0) }),
		"sentinel|sentinels": ofMaster(func(s *respSession, _ string) { s.writeSentinels() }),
		"sentinel|ckquorum":  ofMaster(func(s *respSession, _ string) { s.checkQuorum() }),
		"sentinel|myid":      func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.BulkString(s.srv.myRedisID()) },
	}
}

// ofMaster returns a handler for a subcommand about one name.
func ofMaster(answer func(s *respSession, name string)) handler {
	return func(s *respSession, _ *command.Spec, args [][]byte) {
		for _, name := range s.srv.sentinelNames() {
			if name == string(args[2]) {
				answer(s, name)
				return
			}
		}
		s.w.Error(errNoMaster)
	}
}

// sentinelNames returns the names under which clients find this server.
func (s *Server) sentinelNames() []string {
	return strings.FieldsFunc(s.live.Current().SentinelNames, func(r rune) bool { return r == ',' || r == ' ' })
}

// proxyOf returns the address of a node's proxy port. All nodes must have the same distance between that port and the data port.
func (s *Server) proxyOf(dataAddr string) string {
	host, port := request.SplitAddress(dataAddr)
	if n, err := strconv.Atoi(port); err == nil && s.proxyAddr.IsValid() {
		port = strconv.Itoa(n + int(s.proxyAddr.Port()) - int(s.addr.Port()))
	}
	return net.JoinHostPort(host, port)
}

// masterAddr returns the address for clients, or "" if the client's own one is right, because this process is alone.
func (s *Server) masterAddr() string {
	if !s.hasNode() || !s.local.Clustered() {
		return ""
	}
	t, _ := s.local.Topology()
	if len(t.Partitions) > 0 {
		if leader := t.Partitions[0].Leader; leader != wire.NoLeader {
			s.master.Store(&t.Nodes[leader].Address)
		}
	}
	if addr := s.master.Load(); addr != nil { // during an election, the last leader
		return s.proxyOf(*addr)
	}
	return ""
}

func (s *respSession) masterAddr() (host, port string) {
	if addr := s.srv.masterAddr(); addr != "" {
		return request.SplitAddress(addr)
	}
	return request.SplitAddress(s.local.String())
}

// tellSwitch tells subscribers when another node has taken over. The pusher calls it after each change of the topology.
func (s *Server) tellSwitch() {
	before := s.told
	if s.told = s.masterAddr(); before == "" || s.told == "" || s.told == before {
		return
	}
	oldHost, oldPort := request.SplitAddress(before)
	host, port := request.SplitAddress(s.told)
	for _, name := range s.sentinelNames() {
		s.hub.Publish(pubsub.Channel, []byte(switchChannel), []byte(strings.Join([]string{name, oldHost, oldPort, host, port}, " ")), 0)
	}
}

func handleMasterAddr(s *respSession, _ *command.Spec, args [][]byte) {
	for _, name := range s.srv.sentinelNames() {
		if name == string(args[2]) {
			host, port := s.masterAddr()
			s.w.Array(2)
			s.w.BulkString(host)
			s.w.BulkString(port)
			return
		}
	}
	s.w.NullArray()
}

// writeFields writes names and values, in turn.
func (s *respSession) writeFields(fields ...string) {
	s.w.Map(len(fields) / 2)
	for _, field := range fields {
		s.w.BulkString(field)
	}
}

func (s *respSession) writeMaster(name string) {
	host, port := s.masterAddr()
	others := len(s.sentinels())
	s.writeFields("name", name, "ip", host, "port", port, "runid", s.srv.myRedisID(), "flags", "master", "link-pending-commands", "0", "link-refcount", "1",
		"last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply", "0", "down-after-milliseconds", "2000", "info-refresh", "0",
		"role-reported", "master", "role-reported-time", "0", "config-epoch", "0", "num-slaves", "0", "num-other-sentinels", strconv.Itoa(others),
		"quorum", strconv.Itoa((others+1)/2+1), "failover-timeout", "2000", "parallel-syncs", "1")
}

// sentinels returns the other nodes.
func (s *respSession) sentinels() (others []wire.TopologyNode) {
	if !s.srv.hasNode() || !s.srv.local.Clustered() {
		return nil
	}
	t, _ := s.srv.local.Topology()
	self, _ := s.srv.identity()
	for _, n := range t.Nodes {
		if n.ID != self {
			others = append(others, n)
		}
	}
	return others
}

func (s *respSession) writeSentinels() {
	others := s.sentinels()
	s.w.Array(len(others))
	for _, n := range others {
		host, port := request.SplitAddress(s.srv.proxyOf(n.Address))
		flags := "sentinel"
		if n.State == wire.StateDown {
			flags = "s_down,sentinel,disconnected"
		}
		id := redisID(n.ID)
		s.writeFields("name", id, "ip", host, "port", port, "runid", id, "flags", flags, "link-pending-commands", "0", "link-refcount", "1",
			"last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply", "0", "down-after-milliseconds", "2000",
			"last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
	}
}

// checkQuorum tells whether a majority of the nodes is up.
func (s *respSession) checkQuorum() {
	others, usable := s.sentinels(), 1
	for _, n := range others {
		usable += BoolInt(n.State != wire.StateDown)
	}
	if usable <= (len(others)+1)/2 {
		s.w.Errorf("NOQUORUM", "%d usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master", usable)
		return
	}
	s.w.Simple("OK " + strconv.Itoa(usable) + " usable Sentinels. Quorum and failover authorization can be reached")
}
