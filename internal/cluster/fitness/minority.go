package fitness

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Only a minority of each group is held back, so the nodes compete for those places. Every node
// announces how strong its claim is. A node that is held back steps aside for a stronger claim, and
// the claimant waits until it has done so. Among equal claims the incumbent stays. If two nodes take
// the last place at the same moment, the one with the higher ID steps aside when it learns of that.

// claim is the strength of a node's reason to be held back. The values are part of the peer protocol.
type claim uint8

const (
	distanceClaim claim = iota + 1
	// weakClaim belongs to a node that has recovered, or whose slowness seems to come from leading.
	// Since the latter cannot displace the former, a load that slows down every leader does not chase
	// the leadership around the group.
	weakClaim
	faultClaim
	clockClaim
)

// mayHold reports whether a node with the given standing may be, or remain, held back.
func mayHold(in *Input, own Standing) bool {
	precedes := func(id ring.NodeID) bool {
		other := in.Peer(id).Standing
		switch {
		case other.claim > own.claim:
			return true
		case !other.Held:
			return false
		case !own.Held:
			return true
		}
		return other.claim == own.claim && id.Compare(in.Self) < 0
	}
	for _, others := range in.Groups {
		// A group of two has no minority, but its leader must still be able to hand over.
		places := max(len(others)/2, 1)
		for _, id := range others {
			if precedes(id) {
				places--
			}
		}
		if places <= 0 {
			return false
		}
	}
	return true
}
