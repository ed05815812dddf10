//go:build faketime

package world

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// placementTimeout limits the time until a cluster without faults reaches its target. A silent
// learner is given up after 15 s, and a lost node must first be detected and removed. Ten
// partitions add a second.
const placementTimeout = 90 * time.Second

// awaitConvergence waits until the status shows a healthy cluster at its target, and stores that status in w.placed.
func (w *World) awaitConvergence() bool {
	timeout := placementTimeout + time.Duration(w.cfg.Partitions/10)*time.Second
	pause := func(since time.Duration) time.Duration { return 250*time.Millisecond + min(since/4, 5*time.Second) }
	for began := time.Now(); len(w.result.Broken) == 0; time.Sleep(pause(time.Since(began))) {
		st, err := w.operator.status()
		wrong := fmt.Sprint("no status: ", err)
		if err == nil {
			w.operator.cleanUp(st)
			w.acceptDamagedUsers(st)
			wrong = w.misplaced(st)
		}
		if wrong == "" {
			w.placed = st
			return true
		}
		w.log.Debug("not converged: " + wrong)
		if time.Since(began) > timeout {
			w.fail("the cluster has not converged within %v: %s\n%+v", timeout, wrong, *st)
		}
	}
	return false
}

// acceptDamagedUsers removes a right report from a status: the file USERS was damaged, so the node cannot tell
// whether its users file was edited. Only a person can decide that.
func (w *World) acceptDamagedUsers(st *wire.ClusterStatus) {
	for _, m := range w.present() {
		for i, n := range st.Nodes {
			if m.disk.damaged && n.Addr == m.at(clientPort) && strings.Contains(n.UsersProblem, "is damaged") {
				st.Nodes[i].UsersProblem = ""
			}
		}
	}
}

// misplaced describes a difference between the cluster and its target; "": there is none.
func (w *World) misplaced(st *wire.ClusterStatus) string {
	if h := status.Judge(st); h.Verdict != status.Healthy || st.Paused {
		return h.Line()
	}
	// Leaders may be anywhere: the operator has moved some by hand.
	if err := status.ReplicasPlaced(st); err != nil {
		return err.Error()
	}
	v := status.New(st)
	wrong := cmp.Or(w.wrongMembers(v), wrongMetaVoters(v))
	for i := range st.Partitions {
		wrong = cmp.Or(wrong, wrongZones(v, &st.Partitions[i]))
	}
	return wrong
}

// wrongMembers compares the members with the machines.
func (w *World) wrongMembers(v *status.View) string {
	present := w.present()
	if len(present) != len(v.Status.Nodes) {
		return fmt.Sprintf("%d members on %d machines", len(v.Status.Nodes), len(present))
	}
	for _, m := range present {
		switch n := v.Node(m.id); {
		case !m.ready():
			return fmt.Sprintf("node %d is not ready", m.number)
		case n == nil || n.Leaving:
			return fmt.Sprintf("node %d has not joined or not left", m.number)
		case n.Addr != m.at(clientPort) || (n.PeerAddr != m.at(peerPort) && !m.running.standalone):
			return fmt.Sprintf("node %d is at %s, not at %s", m.number, m.address, n.PeerAddr)
		case n.Replicas != n.Target:
			return fmt.Sprintf("node %d has %d replicas instead of %d", m.number, n.Replicas, n.Target)
		}
	}
	return ""
}

func wrongMetaVoters(v *status.View) string {
	want := min(v.Members(), 5)
	// five voters survive a zone if none has more than two
	inZone := map[string]int{}
	places := 0
	for _, n := range v.Status.Nodes {
		if !status.MayHold(&n) {
			continue
		}
		inZone[n.Zone]++
		if inZone[n.Zone] <= 2 {
			places++
		}
	}
	if want == 4 || (len(inZone) >= 3 && places < 5) {
		want = 3
	}
	if have := len(v.Status.Meta.Voters); have != want {
		return fmt.Sprintf("the meta group has %d voters instead of %d", have, want)
	}
	return ""
}

// wrongZones checks that a partition has its replicas in as many zones as possible.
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
