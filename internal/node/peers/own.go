package peers

import "sync/atomic"

// Reasons why this node should lead no group, beside DiskFull. They are flags of Own, but the peers get only
// Declining.
const (
	LinkBroken  = 1 << 12 // the node cannot reach a node that others reach, or could not until recently
	SetBack     = 1 << 11 // a peer has refused this node: see starts.go
	Stopping    = 1 << 13 // the node is about to stop
	Impeded     = 1 << 14 // groups that were led here could not commit: see raftgroup.Host.Impeded
	DiskStalled = 1 << 15 // the disk does not respond

	localFlags = SetBack | LinkBroken | Stopping | Impeded | DiskStalled
)

// Own is the state that this node reports to its peers: whether it can lead, and whether it can take more
// data. Gossip.SetFlag changes it. The zero value has no flag set.
type Own struct {
	flags          atomic.Uint32
	diskFullSince  atomic.Int64
	addressClaimed atomic.Bool
}

// HasFlag reports whether one of the flags is set.
func (o *Own) HasFlag(flag uint16) bool { return uint16(o.flags.Load())&flag != 0 }

// DeclinesLeadership reports whether the node should lead no group.
func (o *Own) DeclinesLeadership() bool { return o.HasFlag(localFlags | DiskFull) }

// Impaired reports whether the node should not even change the replicas of the groups that it still leads.
func (o *Own) Impaired() bool { return o.HasFlag((localFlags | DiskFull) &^ LinkBroken) }

// DiskFullSince returns the time on the loop's clock at which DiskFull was set.
func (o *Own) DiskFullSince() int64 { return o.diskFullSince.Load() }

// AddressClaimed reports whether members of another cluster expect one of their nodes at this node's peer
// address. The node must refuse writes then. The peers are not told.
func (o *Own) AddressClaimed() bool { return o.addressClaimed.Load() }

// SetAddressClaimed changes AddressClaimed, and returns its former value. Any goroutine may call it.
func (o *Own) SetAddressClaimed(claimed bool) bool { return o.addressClaimed.Swap(claimed) }

// reported returns the flags for the peers.
func (o *Own) reported() uint16 {
	flags := uint16(o.flags.Load()) &^ localFlags
	if o.DeclinesLeadership() {
		flags |= Declining
	}
	return flags
}
