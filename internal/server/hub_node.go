package server

import "github.com/prakashpandey/vegadb/internal/server/pubsub"

// newHub returns the hub for the server's node and cluster.
func (s *Server) newHub() *pubsub.Hub {
	o := pubsub.Options{Buffers: s.buffers}
	if s.hasNode() {
		o.Node = hubNode{s.node, s}
	}
	if s.opts.Cluster != nil {
		o.Cluster = s.opts.Cluster
	}
	return pubsub.NewHub(o)
}

// hubNode implements pubsub.Node.
type hubNode struct {
	Node
	srv *Server
}

func (n hubNode) MaxPartitions() int            { return len(n.srv.partitions) }
func (n hubNode) PartitionOf(key []byte) int    { return n.srv.slots.Load().Of(key) }
func (n hubNode) Leads(partition int) bool      { return n.Node.Leads(n.srv.partitions[partition]) }
func (n hubNode) HasReplica(partition int) bool { return n.Holds(n.srv.partitions[partition]) }

func (n hubNode) LogPosition(partition int, version uint64) uint64 {
	return n.srv.partitions[partition].Found(version)
}
