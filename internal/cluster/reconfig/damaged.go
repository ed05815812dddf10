package reconfig

import (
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
func damaged(st *raftgroup.Status, v *View) uint64 {
	if v.Damaged == nil || st.Group == 0 {
		return 0
	}
	progress := v.progress(st)
	voters := 0
	healthy := 0
	found := uint64(0)
	for _, r := range st.Conf.Replicas() {
		broken := r.ID != st.Replica && v.Damaged(st.Group, r)
		if broken && found == 0 {
			found = r.ID
		}
		if r.Role == raftgroup.Voter {
			voters++
			if progress[r.ID].Active && !broken {
				healthy++
			}
		}
	}
	if 2*healthy <= voters {
		return 0
	}
	return found
}

// mayReplace reports whether the group can now remove the replica that meta.ReplaceReplica has named.
// That replica still votes, so all other voters must be available.
func mayReplace(st *raftgroup.Status, id uint64, v *View) bool {
	if !slices.Contains(st.Conf.Voters, id) || len(st.Conf.Voters) < 2 {
		return false
	}
	progress := v.progress(st)
	return !slices.ContainsFunc(st.Conf.Voters, func(other uint64) bool {
		return other != id && !progress[other].Active
	})
}
