package reconfig

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// A replica moves to a new node by joining its Raft group as a learner, which receives the log but
// does not vote until it has caught up. This file lets the group's leader detect a learner that
// will never catch up and would therefore stall the move forever. The moves are planned by the meta
// group.

// defaultLearnerTimeout is the default for Mover.LearnerTimeout. It is usually long enough for a
// restarted node to load its data. Removing a learner too early means that its data has to be sent
// again.
const defaultLearnerTimeout = 15 * time.Second

// lostLearner returns the ID of a learner that can never become a voter, because its node is alive
// but no longer holds the replica. It returns 0 if there is no such learner. A learner counts as
// lost once it has been inactive for LearnerTimeout while its node was responsive. To measure that
// time across calls, lostLearner records the learner in the group's history.
//
// A learner can be lost when the group's target (the list of nodes on which its replicas belong) is
// changed and then changed back. In between, the node may have deleted the replica, because the
// meta group did not yet know that the replica was part of the configuration. A node never reuses
// the ID of a deleted replica, since it may have acknowledged entries under that ID. Once the
// learner has been removed from the configuration, the meta group assigns a new ID to the replica
// in the target (see meta.Report) and the move starts over.
func (d *driver) lostLearner() uint64 {
	var inactive uint64
	for _, r := range d.st.Conf.Replicas() {
		// A replica is active if it has responded to the leader within an election timeout. A
		// candidate is a learner that is inactive although the target still lists it and other
		// messages from its node are arriving (Heard).
		inactiveLearner := r.Role == raftgroup.Learner && !d.progress[r.ID].Active
		if d.st.Group != metaGroup && inactiveLearner && find(d.pl.Target, r.ID) != nil && d.v.Heard(r.Node) {
			inactive = r.ID
			break
		}
	}
	// Restart the timer whenever the candidate changes, including to or from 0 (no candidate). A
	// node that goes silent therefore gets the full timeout again when it returns.
	if inactive != d.inactiveLearner {
		d.inactiveLearner = inactive
		d.inactiveSince = d.now
	}
	if d.now.Sub(d.inactiveSince) < d.LearnerTimeout {
		return 0
	}
	return inactive
}

// find returns the replica in list that has the given ID, or nil if there is none.
func find(list []meta.Replica, id uint64) *meta.Replica {
	for i := range list {
		if list[i].ID == id {
			return &list[i]
		}
	}
	return nil
}
