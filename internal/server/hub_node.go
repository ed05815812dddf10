package server

import (
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// newHub returns the hub for the server's node and cluster.
func (s *Server) newHub() *pubsub.Hub {
	o := pubsub.Options{Buffers: s.buffers}
	if s.hasNode() {
		o.Node = hubNode{s.local.State, s.local.Partitions}
	}
	if s.opts.Cluster != nil {
		o.Cluster = s.opts.Cluster
	}
	return pubsub.NewHub(o)
}

// hubNode implements pubsub.Node.
type hubNode struct {
	nodeapi.State
	nodeapi.Partitions
}

func (n hubNode) PartitionOf(key []byte) int { return n.Slots().Load().Of(key) }
