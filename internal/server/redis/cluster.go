package redis

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// clusterHandlers answer as a Redis Cluster does, and refuse as a single Redis server does
// (see clusterMode).
func clusterHandlers() map[string]handler {
	handlers := map[string]handler{
		"asking":          func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.out.OK() },
		"readonly":        func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.fromReplicas = true; s.out.OK() },
		"readwrite":       func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.fromReplicas = false; s.out.OK() },
		"cluster|keyslot": handleQuestion,
		"cluster|myid": func(s *frontEnd, _ *command.Spec, _ [][]byte) {
			s.out.BulkString(s.service.MyRedisID())
		},
		"cluster|myshardid":       fromView(clusterView.WriteMyShardID),
		"cluster|info":            fromView(clusterView.WriteInfo),
		"cluster|nodes":           fromView(clusterView.WriteNodes),
		"cluster|slots":           handleClusterSlots,
		"cluster|shards":          fromView(clusterView.WriteShards),
		"cluster|links":           fromView(clusterView.WriteLinks),
		"cluster|replicas":        handleClusterReplicas,
		"cluster|slaves":          handleClusterReplicas,
		"cluster|countkeysinslot": handleOnBackend,
		"cluster|getkeysinslot":   handleOnBackend,
		"cluster|slot-stats":      handleOnBackend,
		"clusterscan":             handleOnBackend,
	}
	for name, h := range handlers {
		handlers[name] = func(s *frontEnd, spec *command.Spec, args [][]byte) {
			if !s.clusterMode() && s.shared.HasNode() { // a router answers cluster clients as the only node
				s.out.Errorf("ERR", "This instance has cluster support disabled")
				return
			}
			h(s, spec, args)
		}
	}
	return handlers
}

func (s *Service) MyRedisID() string {
	id, _ := s.Identity()
	return redisNodeID(id)
}

// clusterView returns the cluster as the client is shown it.
func viewOf(s *frontEnd) clusterView {
	self, _ := s.shared.Identity()
	return clusterView{Topology: s.conn.ShownTopology(), Self: self, TLS: s.shared.Options.TLS != nil}
}

// fromView returns the handler for a subcommand without arguments.
func fromView(write func(clusterView, *resp.Writer)) handler {
	return func(s *frontEnd, _ *command.Spec, _ [][]byte) { write(viewOf(s), s.out) }
}

func handleClusterSlots(s *frontEnd, _ *command.Spec, _ [][]byte) {
	s.conn.NoteSlotsRead()
	viewOf(s).WriteSlots(s.out)
}

func handleClusterReplicas(s *frontEnd, _ *command.Spec, args [][]byte) {
	viewOf(s).WriteReplicas(s.out, args[2])
}
