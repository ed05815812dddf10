package nodeapi

import "context"

// Sentinel decides which node in the cluster is presented to Redis Sentinel clients as the master.
//
// A Sentinel client asks for the address of a single master, sends its commands there, and asks
// again after a failover. A VegaDB cluster has a Raft leader for each partition rather than one
// master, so it designates one node to play that role for these clients.
type Sentinel interface {
	// View returns the cluster as Sentinel clients should see it. It returns nil if the node has
	// never had any peers, in which case clients keep using the address that they already have.
	View() *SentinelView
	// Changed returns a channel that is signaled when the master may have changed. It supports only
	// one receiver.
	Changed() <-chan struct{}
	// Failover makes another node the master. It returns false if no node is suitable.
	Failover(ctx context.Context) (bool, error)
	// Resign notifies the other nodes that this node is about to close its client connections. The
	// caller must call nameSuccessor once all clients have received their replies. nameSuccessor is
	// nil unless this node is the master and another node can take over.
	Resign(ctx context.Context) (nameSuccessor func())
}

// SentinelView describes the cluster as Sentinel clients see it. After startup, it is empty until
// the node has caught up.
type SentinelView struct {
	Nodes  []SentinelNode // including the master
	Master SentinelNode   // zero if unknown
	// Resigning is true from the call to Sentinel.Resign until a successor has been chosen.
	Resigning bool
	// AfterFailure is true if the previous master failed.
	AfterFailure bool
}

// SentinelNode describes one member of the cluster.
type SentinelNode struct {
	ID            string
	Addr          string // address of the client port
	DiscoveryAddr string // address from the sentinel-addr setting, if any
	Down          bool   // the node is not serving clients
}
