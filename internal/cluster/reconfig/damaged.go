package reconfig

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// damaged returns the id of a replica that its own node has reported as damaged, if the group can work
// without it, or 0. Such a replica neither votes nor acknowledges writes. So it can be removed before there
// is a replacement: the number of other voters needed for a commit stays the same or becomes smaller. It
// must also be removed first, because its node keeps all its files until the group has removed it. Until
// then an operator can restore the files.
//
// If most voters of a group are damaged or unavailable, the group has no leader, so no replica is removed.
func (d *driver) damaged() (id uint64) {
	if d.v.Damaged == nil || d.st.Group == metaGroup {
		return 0
	}
	healthyVoters := 0
	for _, r := range d.st.Conf.Replicas() {
		if r.ID != d.st.Replica && d.v.Damaged(d.st.Group, r) {
			id = cmp.Or(id, r.ID)
		} else if r.Role == raftgroup.Voter && d.progress[r.ID].Active {
			healthyVoters++
		}
	}
	if 2*healthyVoters <= len(d.st.Conf.Voters) {
		return 0
	}
	return id
}

// mayReplace reports whether the group can now remove the replica that meta.ReplaceReplica has named.
// That replica still votes, so all other voters must be available.
func (d *driver) mayReplace(id uint64) bool {
	voters := d.st.Conf.Voters
	return slices.Contains(voters, id) && len(voters) > 1 && d.votersAreActive(id) && !d.voterIsLoading(id)
}
