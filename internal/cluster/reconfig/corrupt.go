package reconfig

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// When a replica moves, its replacement normally joins the Raft group first. This file handles the
// two cases in which the old replica leaves first: it is corrupt, or an administrator has asked to
// replace it.
//
// Both checks run on the group's leader, as part of choosing the next membership change (see
// nextStep). The driver holds the inputs of that decision: st is the leader's Raft status, v
// supplies what is known about the other nodes, and progress tracks each replica. A replica is
// active if the leader has heard from it within an election timeout.

// corruptReplica returns the ID of a replica that its node has reported as corrupt, provided that
// the group can operate without it. It returns 0 if there is no such replica.
//
// A corrupt replica neither votes nor acknowledges writes, so it is safe to remove before a
// replacement exists: the number of other voters needed for a commit stays the same or decreases.
// The removal also has to come first, because the node keeps all of the replica's files until the
// group has removed it, so that an operator can still restore them.
//
// If a majority of the voters are corrupt or unavailable, the group has no leader and no replica is
// removed.
func (d *driver) corruptReplica() (id uint64) {
	// The rule applies only to partitions, and not to the meta group.
	if d.v.Corrupt == nil || d.st.Group == metaGroup {
		return 0
	}
	healthyVoters := 0
	for _, r := range d.st.Conf.Replicas() {
		// Choose the first corrupt replica. The leader's own replica (d.st.Replica) is never
		// chosen, because a leader cannot remove itself.
		if r.ID != d.st.Replica && d.v.Corrupt(d.st.Group, r) {
			id = cmp.Or(id, r.ID)
		} else if r.Role == raftgroup.Voter && d.progress[r.ID].Active {
			healthyVoters++
		}
	}
	// The removal is itself a log entry, so it needs a majority of the current voters to commit.
	if 2*healthyVoters <= len(d.st.Conf.Voters) {
		return 0
	}
	return id
}

// mayReplace reports whether the replica that an administrator has asked to replace
// (meta.ReplaceReplica) can be removed now. Unlike a corrupt replica, it still votes, so it is
// removed only while all other voters are active and none of them is loading a snapshot.
func (d *driver) mayReplace(id uint64) bool {
	voters := d.st.Conf.Voters
	return slices.Contains(voters, id) && len(voters) > 1 && d.votersAreActive(id) && !d.voterIsLoading(id)
}
