package redis

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

// clusterHandlers answer as a Redis Cluster does. The client port and a router show one shard.
func clusterHandlers() map[string]handler {
	return map[string]handler{
		"asking":                  func(s *frontEnd, _ call) { s.out.OK() },
		"readonly":                func(s *frontEnd, _ call) { s.fromReplicas = true; s.out.OK() },
		"readwrite":               func(s *frontEnd, _ call) { s.fromReplicas = false; s.out.OK() },
		"cluster|myshardid":       fromView(clusterView.WriteMyShardID),
		"cluster|info":            fromView(clusterView.WriteInfo),
		"cluster|nodes":           unlessStandalone(fromView(clusterView.WriteNodes)),
		"cluster|slots":           fromView(clusterView.WriteSlots),
		"cluster|shards":          unlessStandalone(handleClusterShards),
		"cluster|links":           fromView(clusterView.WriteLinks),
		"cluster|replicas":        handleClusterReplicas,
		"cluster|slaves":          handleClusterReplicas,
		"cluster|countkeysinslot": handleOnBackend,
		"cluster|getkeysinslot":   handleOnBackend,
		"cluster|slot-stats":      handleOnBackend,
		"clusterscan":             handleOnBackend,
	}
}

// unlessStandalone refuses a command at the client port of a node that can have no peers, as a single
// Redis server does. Clients that support both kinds of server find out the kind with such a command.
// If it succeeds, they refuse keys of several slots in one request.
func unlessStandalone(h handler) handler {
	return func(s *frontEnd, cmd call) {
		if !s.conn.RedisCluster && !s.shared.HasProxy() {
			s.out.Errf("This instance has cluster support disabled")
			return
		}
		h(s, cmd)
	}
}

func (s *Service) MyRedisID() string {
	id, _ := s.Identity()
	return redisNodeID(id)
}

// viewOf returns the cluster as the client is shown it.
func viewOf(s *frontEnd) clusterView {
	self, _ := s.shared.Identity()
	return clusterView{
		Topology: s.conn.RedisTopology(), Self: self,
		TLS: s.shared.TLS != nil, TLSOptional: s.settings().TLSOptional,
	}
}

// fromView returns the handler for a subcommand without arguments.
func fromView(write func(clusterView, *resp.Writer)) handler {
	return func(s *frontEnd, _ call) { write(viewOf(s), s.out) }
}

// handleClusterShards names this node as the master at the client port. Clients that detect a cluster by
// themselves send this command. Their users have named one server, so they should stay at it.
func handleClusterShards(s *frontEnd, _ call) {
	view := viewOf(s)
	self := view.indexOf(redisNodeID(view.Self))
	if !s.conn.RedisCluster && self >= 0 {
		view.Topology.Partitions[0].Leader = uint16(self)
	}
	view.WriteShards(s.out)
}

func handleClusterReplicas(s *frontEnd, cmd call) {
	viewOf(s).WriteReplicas(s.out, cmd.args[2])
}

func handleMyID(s *frontEnd, _ call) { s.out.BulkString(s.service.MyRedisID()) }
