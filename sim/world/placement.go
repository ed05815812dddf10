//go:build simulated

package world

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file checks that a cluster without faults converges on its target placement: the members are
// exactly the existing machines, the meta group has the right number of voters, and each
// partition's replicas are spread over the zones.

// placementTimeout is the time that a cluster without faults has to reach its target placement. It
// is long because an unresponsive learner is abandoned only after 15 s, and a lost node must first
// be detected and removed. awaitConvergence adds one second for every ten partitions.
const placementTimeout = 90 * time.Second

// awaitConvergence waits until the status shows that the cluster is healthy and has reached its
// target placement, and stores that status in w.placed. It returns false if the run has failed.
func (w *World) awaitConvergence() bool {
	timeout := placementTimeout + w.replaceAfter + time.Duration(w.cfg.Partitions/10)*time.Second
	// Poll less often as the wait gets longer.
	pause := func(since time.Duration) time.Duration { return 250*time.Millisecond + min(since/4, 5*time.Second) }
	for began := time.Now(); len(w.result.Broken) == 0; time.Sleep(pause(time.Since(began))) {
		st, err := w.operator.status()
		problem := fmt.Sprint("cannot get the status: ", err)
		if err == nil {
			if w.cfg.uses(featureUnattended) {
				w.ignoreReplaced(st)
			} else {
				w.operator.cleanUp(st)
			}
			w.ignoreCorruptUsers(st)
			problem = w.placementProblem(st)
		}
		if problem == "" {
			w.placed = st
			return true
		}
		w.log.Debug("not converged: " + problem)
		if time.Since(began) > timeout {
			w.fail("the cluster did not converge within %v: %s\n%+v", timeout, problem, *st)
		}
	}
	return false
}

// ignoreCorruptUsers removes an expected warning from st. If the simulator has corrupted a node's
// USERS file, the node correctly reports that it cannot tell whether its users file was edited.
// Only a human can resolve that, so the warning would otherwise never clear.
func (w *World) ignoreCorruptUsers(st *wire.ClusterStatus) {
	for _, m := range w.present() {
		for i, n := range st.Nodes {
			if m.disk.harmed && n.Addr == m.at(clientPort) && strings.Contains(n.UsersProblem, "is corrupt") {
				st.Nodes[i].UsersProblem = ""
			}
		}
	}
}

// placementProblem describes one difference between the cluster and its target placement. It
// returns "" if there is none.
func (w *World) placementProblem(st *wire.ClusterStatus) string {
	if h := status.Evaluate(st); h.Verdict != status.Healthy || st.Paused {
		return h.Line()
	}
	// Check only the replicas. Leaders may be on any node, because the operator has moved some of
	// them manually.
	if err := status.ReplicasPlaced(st); err != nil {
		return err.Error()
	}
	v := status.New(st)
	problem := cmp.Or(w.wrongMembers(v), wrongMetaVoters(v), heldMajority(st))
	for i := range st.Partitions {
		problem = cmp.Or(problem, wrongZones(v, &st.Partitions[i]))
	}
	return problem
}

// wrongMembers describes a mismatch between the cluster's membership and the machines that exist,
// or returns "".
func (w *World) wrongMembers(v *status.View) string {
	present := w.present()
	if len(present) != len(v.Status.Nodes) {
		return fmt.Sprintf("the cluster has %d members, but there are %d machines", len(v.Status.Nodes), len(present))
	}
	for _, m := range present {
		switch n := v.Node(m.id); {
		case !m.ready():
			return fmt.Sprintf("node %d is not ready", m.number)
		case n == nil || n.Leaving || n.Excluded:
			return fmt.Sprintf("node %d has not finished joining or leaving", m.number)
		case n.Addr != m.at(clientPort) || (n.PeerAddr != m.at(peerPort) && !m.running.standalone):
			return fmt.Sprintf("node %d is at %s, but the cluster lists it at %s", m.number, m.address, n.PeerAddr)
		case n.Replicas != n.Target:
			return fmt.Sprintf("node %d has %d replicas instead of %d", m.number, n.Replicas, n.Target)
		}
	}
	return ""
}

// wrongMetaVoters describes a mismatch between the actual and the expected number of voters in the
// meta group, or returns "".
func wrongMetaVoters(v *status.View) string {
	want := min(v.Members(), 5)
	// A group of five voters survives the loss of a zone only if no zone has more than two of them.
	inZone := map[string]int{}
	eligible := 0
	for _, n := range v.Status.Nodes {
		if !status.MayHold(&n) {
			continue
		}
		inZone[n.Zone]++
		if inZone[n.Zone] <= 2 {
			eligible++
		}
	}
	// Four voters tolerate no more failures than three, so the group uses three unless it can
	// safely use five.
	if want == 4 || (len(inZone) >= 3 && eligible < 5) {
		want = 3
	}
	if have := len(v.Status.Meta.Voters); have != want {
		return fmt.Sprintf("the meta group has %d voters instead of %d", have, want)
	}
	return ""
}

// wrongZones returns a description of the problem if p's replicas are not spread over as many zones
// as possible, and "" otherwise.
func wrongZones(v *status.View, p *wire.PartitionStatus) string {
	all := map[string]bool{}
	used := map[string]bool{}
	for _, n := range v.Status.Nodes {
		if status.MayHold(&n) {
			all[n.Zone] = true
		}
	}
	for _, r := range p.Replicas {
		used[v.Node(r.Node).Zone] = true
	}
	if len(used) < min(len(all), len(p.Replicas)) {
		return fmt.Sprintf("partition %d has replicas in %d of %d zones", p.Number, len(used), len(all))
	}
	return ""
}
