package nodeapi

import "context"

// Sentinel decides which node of a cluster the clients of Redis Sentinel use as their master.
type Sentinel interface {
	// View returns nil if the node has always been alone. Its clients then keep the address that they have.
	View() *SentinelView
	// Changed is signalled when the master may have changed. It has one receiver.
	Changed() <-chan struct{}
	// Failover makes another node the master. It returns false if no node is suitable.
	Failover(ctx context.Context) (bool, error)
	// Resign tells the other nodes that this one is about to close its client connections. Call nameSuccessor
	// when the clients have all replies. It is nil unless this node is the master and another one can take over.
	Resign(ctx context.Context) (nameSuccessor func())
}

// SentinelView is a cluster as Sentinel clients see it. It is empty until a starting node has caught up.
type SentinelView struct {
	Nodes  []SentinelNode // including the master
	Master SentinelNode   // zero: unknown
	// Resigning is set between Sentinel.Resign and the choice of a successor.
	Resigning bool
	// AfterFailure is set if the previous master has failed.
	AfterFailure bool
}

// SentinelNode is a member of the cluster.
type SentinelNode struct {
	ID            string
	Addr          string // of the client port
	DiscoveryAddr string // of the setting sentinel-addr; "": none
	Down          bool   // it does not serve clients
}
