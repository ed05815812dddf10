package redis

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// clusterHandlers reply as a Redis Cluster does.
func clusterHandlers() map[string]handler {
	return map[string]handler{
		"asking":                  func(s *frontEnd, _ call) { s.out.OK() },
		"readonly":                func(s *frontEnd, _ call) { s.fromReplicas = true; s.out.OK() },
		"readwrite":               func(s *frontEnd, _ call) { s.fromReplicas = false; s.out.OK() },
		"cluster|myshardid":       fromView(clusterView.WriteMyShardID),
		"cluster|info":            fromView(clusterView.WriteInfo),
		"cluster|nodes":           fromView(clusterView.WriteNodes),
		"cluster|slots":           fromView(clusterView.WriteSlots),
		"cluster|shards":          fromView(clusterView.WriteShards),
		"cluster|links":           fromView(clusterView.WriteLinks),
		"cluster|replicas":        handleClusterReplicas,
		"cluster|slaves":          handleClusterReplicas,
		"cluster|countkeysinslot": handleOnBackend,
		"cluster|getkeysinslot":   handleOnBackend,
		"cluster|slot-stats":      handleOnBackend,
		"clusterscan":             handleOnBackend,
	}
}

var errClusterDisabled = resp.Err("This instance has cluster support disabled")

// restrictToClusterPort makes all other ports reject the cluster commands, as a standalone Redis does. Programs
// send these commands to detect the kind of server. If one succeeds, they rename their keys, reject requests for
// several slots, or spread a pipeline over all nodes. See docs/decisions/0152.
func restrictToClusterPort(table *command.Table, handlers []handler, answers []answer) {
	specs := []*command.Spec{table.Find("asking"), table.Find("clusterscan")}
	for _, spec := range append(specs, table.Find("cluster").Subs...) {
		handle := handlers[spec.ID]
		handlers[spec.ID] = func(s *frontEnd, cmd call) {
			if !s.conn.RedisCluster {
				s.out.Error(errClusterDisabled)
				return
			}
			handle(s, cmd)
		}
		if reply := answers[spec.ID]; reply != nil { // scripts can call it
			answers[spec.ID] = func(s *Service, w *resp.Writer, q question) {
				if !q.redisCluster {
					w.Error(errClusterDisabled)
					return
				}
				reply(s, w, q)
			}
		}
	}
}

// isAbsentClusterCommand reports whether a request is a subcommand of CLUSTER that only Redis has, such as MEET.
func isAbsentClusterCommand(args [][]byte) bool {
	return len(args) > 1 && resp.EqualFold(args[0], "cluster") &&
		auth.IsAbsent("cluster|"+strings.ToLower(string(command.Quoted(args[1]))))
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

func handleClusterReplicas(s *frontEnd, cmd call) {
	viewOf(s).WriteReplicas(s.out, cmd.args[2])
}
