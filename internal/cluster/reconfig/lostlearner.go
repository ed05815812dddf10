package reconfig

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// defaultLearnerTimeout is usually long enough for a restarted node to load its data. If a learner
// is removed too early, its data must be sent again.
const defaultLearnerTimeout = 15 * time.Second

// lostLearner returns the id of a learner that cannot become a voter, because its node is alive but no
// longer has the replica. 0 means that there is none.
//
// How this happens: a target was changed back and forth. It can then contain a replica that its node has
// dropped, because the meta group did not yet know that the replica was in the configuration. A node never
// reuses the id of a dropped replica, because it may have acknowledged entries with it. When the learner
// has been removed from the configuration, the meta group gives the replica in the target a new id
// (meta.Report), and the move starts again.
func (d *driver) lostLearner() uint64 {
	var silent uint64
	for _, r := range d.st.Conf.Replicas() {
		inactiveLearner := r.Role == raftgroup.Learner && !d.progress[r.ID].Active
		if d.st.Group != metaGroup && inactiveLearner && find(d.pl.Target, r.ID) != nil && d.v.Heard(r.Node) {
			silent = r.ID
			break
		}
	}
	if silent != d.silentLearner {
		d.silentLearner = silent
		d.silentSince = d.now
	}
	if d.now.Sub(d.silentSince) < d.LearnerTimeout {
		return 0
	}
	return silent
}

// find returns the replica with an id, or nil.
func find(list []meta.Replica, id uint64) *meta.Replica {
	for i := range list {
		if list[i].ID == id {
			return &list[i]
		}
	}
	return nil
}
