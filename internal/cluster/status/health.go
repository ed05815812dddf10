package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// safeVoters is the minimum number of voters that a group needs to survive the loss of a node.
const safeVoters = 3

// Verdict is the overall health of a cluster.
type Verdict int

// These are the possible verdicts, from best to worst.
const (
	// Healthy means that every partition is available and has all of its replicas.
	Healthy Verdict = iota
	// Degraded means that every partition is available, but replicas or nodes are missing, or
	// replicas have diverged.
	Degraded
	// Unavailable means that at least one partition cannot serve requests.
	Unavailable
)

func (v Verdict) String() string { return [...]string{"healthy", "degraded", "unavailable"}[v] }

// Health is the result of evaluating a cluster. It consists of a verdict, the reasons for it (most
// serious first), and additional notes.
type Health struct {
	Verdict Verdict
	// Fragile is set if the cluster has too few nodes or replicas to survive the loss of a node.
	Fragile bool
	// Indexing is set if the next node restart should wait until a search index has been built. See
	// View.AwaitedIndex.
	Indexing bool
	Reasons  []Reason
	// RejectsWrites is set if Problems includes a node that is rejecting writes.
	RejectsWrites bool
	// Problems lists the nodes that are sick, reject writes or have failing pub/sub, and the
	// recovery features (undo, archive and standby) that are unusable. They do not affect the
	// verdict, because a rolling restart must not have to wait for free memory or an object store.
	Problems []string
	Notes    []string
}

// Reason is one reason why a cluster is not healthy.
type Reason struct {
	Verdict Verdict // the verdict that this reason alone would cause
	Text    string
}

// addReason records a reason, and worsens the overall verdict to v if it is currently better.
func (h *Health) addReason(v Verdict, format string, args ...any) {
	h.Verdict = max(h.Verdict, v)
	h.Reasons = append(h.Reasons, Reason{v, fmt.Sprintf(format, args...)})
}

// Caveat returns a qualification that must be shown after the verdict, or "" if there is none. An
// unqualified "healthy" promises that if any one node is lost, no acknowledged write is lost and
// the remaining nodes keep serving.
func (h *Health) Caveat() string {
	if h.Verdict == Healthy && h.RejectsWrites {
		return ", but rejects writes"
	}
	if h.Verdict == Healthy && h.Fragile {
		return ", but cannot survive the loss of a node"
	}
	return ""
}

// Line formats the verdict, reasons, problems and notes as a single line.
func (h *Health) Line() string {
	var details []string
	for _, r := range h.Reasons {
		details = append(details, r.Text)
	}
	details = slices.Concat(details, h.Problems, h.Notes)
	text := h.Verdict.String() + h.Caveat()
	if len(details) > 0 {
		text += ": " + strings.Join(details, "; ")
	}
	return text
}

// note adds an informational note, which does not affect the verdict.
func (h *Health) note(format string, args ...any) {
	h.Notes = append(h.Notes, fmt.Sprintf(format, args...))
}

// Evaluate determines the health of a cluster from its status. It examines the nodes, the
// partitions of the key space (each of which is a Raft group), and the meta group, the Raft group
// that stores the membership and settings.
//
// Each check method adds reasons, problems or notes, and the verdict is that of the worst reason.
// The note methods add only notes.
func Evaluate(st *wire.ClusterStatus) Health {
	var h Health
	v := New(st)
	h.Fragile = min(st.Replicas, v.Members()) < safeVoters
	// Forming is nonzero while a new cluster is still waiting for its initial voters.
	if st.Forming > 0 {
		h.addReason(Unavailable, "%s", wire.FormingText(st.Forming))
	}
	h.checkHistories(v)
	h.checkPowerLoss(v)
	h.checkPartitions(v)
	h.checkLinks(v)
	h.checkVerification(v)
	h.checkNodes(v)
	h.checkTransactions(v)
	if st.Meta.Leader == "" && h.Verdict == Unavailable {
		h.addReason(Degraded, "the meta group has no leader: members and settings cannot change")
	} else if st.Meta.Leader == "" {
		h.addReason(Degraded,
			"the meta group has no leader: reads and writes work, but members and settings cannot change")
	}
	if h.Verdict == Healthy && v.hasTooFewVoters(st.Meta.Voters, safeVoters) {
		h.addReason(Degraded, "the meta group has fewer live voters than wanted")
	}
	h.checkWrites(st)
	h.checkRecoveryFeatures(st)
	h.notePlacement(v)
	h.noteSplits(v)
	h.noteZones(v)
	return h
}

// Passes reports whether the cluster needs no attention, which means that it is healthy and has no
// Problems.
func (h *Health) Passes() bool { return h.Verdict == Healthy && len(h.Problems) == 0 }

// EvaluateInMemory determines the health of an in-memory node, which has no ClusterStatus. causes
// lists the reasons why the node is rejecting writes, as reported in its stats.Facts.
func EvaluateInMemory(causes map[string]string) (h Health) {
	h.addWriteRejections("the node", causes)
	return h
}

// checkWrites reports the nodes that are rejecting writes. It omits any cause that another part of
// the report explains better.
func (h *Health) checkWrites(st *wire.ClusterStatus) {
	isFull := func(n wire.NodeStatus) bool { return n.RejectsWrites[wire.CauseMemory] != "" }
	anyNodeFull := slices.ContainsFunc(st.Nodes, isFull)
	for _, n := range st.Nodes {
		causes := maps.Clone(n.RejectsWrites)
		// One full node makes its peers reject writes too. Report only the node that is full.
		if anyNodeFull {
			delete(causes, wire.CausePeerMemory)
		}
		// The reasons for the verdict already explain a missing quorum.
		if h.Verdict != Healthy {
			delete(causes, wire.CauseQuorum)
		}
		h.addWriteRejections("node "+n.Name, causes)
	}
}

func (h *Health) addWriteRejections(node string, causes map[string]string) {
	for _, cause := range slices.Sorted(maps.Keys(causes)) {
		h.RejectsWrites = true
		h.Problems = append(h.Problems, node+" rejects writes because "+causes[cause])
	}
}

// checkRecoveryFeatures reports problems that make a recovery feature unusable. Undo restores keys
// to an earlier time, the archive is a continuously updated copy of the data outside the cluster,
// and a standby is a read-only cluster that follows another one.
func (h *Health) checkRecoveryFeatures(st *wire.ClusterStatus) {
	add := func(feature, problem string) {
		if problem != "" {
			h.Problems = append(h.Problems, feature+" cannot be used: "+problem)
		}
	}
	if st.ChangeLog != nil {
		add("undo", st.ChangeLog.Problem)
		h.noteRetentionHold(st.ChangeLog)
	}
	if st.Archive != nil {
		add("the archive", st.Archive.Problem)
	}
	if st.Standby != nil {
		add("the standby", st.Standby.Problem)
	}
}

// checkPartitions groups the partitions by their most serious problem, and adds one reason for each
// problem.
func (h *Health) checkPartitions(v *View) {
	var leaderless, minority, belowMinimum, underReplicated, behind []int
	for _, p := range v.Status.Partitions {
		// c counts the partition's voters: live ones are intact and on a running node, current ones
		// are also up to date, and desired is how many there should be.
		c := v.replicas(&p)
		switch {
		case c.live < c.majority:
			minority = append(minority, p.Number)
		case p.Leader == "" || v.Down(p.Leader):
			leaderless = append(leaderless, p.Number)
		case c.voters < v.Status.MinReplicas && v.Status.Forming == 0:
			belowMinimum = append(belowMinimum, p.Number)
		case c.live < c.desired, len(p.Voters) > 0 && v.hasTooFewVoters(p.Voters, v.Status.Replicas):
			underReplicated = append(underReplicated, p.Number)
		case c.current < c.live:
			behind = append(behind, p.Number)
		}
	}
	h.addPartitionReason(minority, Unavailable, "without a majority of replicas")
	if len(minority) > 0 {
		h.note("start the missing nodes, or see 'vega-server recover --help' if their data is permanently lost")
	}
	h.addPartitionReason(leaderless, Unavailable, "without a leader")
	h.addPartitionReason(belowMinimum, Unavailable, "with fewer voters than min-replicas")
	h.addPartitionReason(underReplicated, Degraded, "with fewer live replicas than wanted")
	h.addPartitionReason(behind, Degraded, "with a replica that is catching up")
}

// addPartitionReason adds a reason stating that the given partitions have a problem. It does
// nothing if the list is empty.
func (h *Health) addPartitionReason(partitions []int, v Verdict, problem string) {
	switch len(partitions) {
	case 0:
	case 1: // a bare number would read as a count
		h.addReason(v, "1 partition %s: number %d", problem, partitions[0])
	default:
		h.addReason(v, "%s %s: %s", CountOf(len(partitions), "partition"), problem, Ranges(partitions))
	}
}

// checkLinks reports each broken link between two nodes once, even if both ends have detected it.
func (h *Health) checkLinks(v *View) {
	var links []string
	for _, n := range v.Status.Nodes {
		for _, id := range n.Unreachable {
			peer := v.Name(id)
			links = append(links, min(n.Name, peer)+" and "+max(n.Name, peer))
		}
	}
	slices.Sort(links)
	for _, link := range slices.Compact(links) {
		h.addReason(Degraded, "the link between %s is broken: both nodes are running, but cannot "+
			"reach each other", link)
	}
}

// checkNodes reports the problems of individual nodes, and any differences in their versions or
// settings.
func (h *Health) checkNodes(v *View) {
	newest := 0 // the highest cluster version that any node is waiting for
	for _, n := range v.Status.Nodes {
		switch n.State {
		case wire.NodeRemoved:
			continue
		case wire.NodeDown:
			// The node may only appear to be down because its link to the reporting node is broken.
			// checkLinks reports that case.
			if self := v.Node(v.Status.Node); self == nil || !slices.Contains(self.Unreachable, n.ID) {
				h.addReason(Degraded, "node %s is down", n.Name)
			}
			if n.Excluded {
				h.note("node %s has been replaced and no longer counts toward any majority: start it again, "+
					"or run vega-client cluster remove %[1]s --force", n.Name)
			}
		case wire.NodeDraining:
			h.noteDraining(&n)
		case wire.NodeJoining:
			h.note("node %s is joining", n.Name)
		}
		h.noteLoading(&n)
		h.checkFitness(&n, v.Status.TimeMs)
		newest = max(newest, n.NewerProtocol)
		if len(n.Corrupt) > 0 {
			h.addReason(Degraded, "node %s has corrupt replicas, which the other nodes will replace: %s",
				n.Name, partitionList(n.Corrupt))
		}
		if n.OutOfMemory {
			h.addReason(Degraded, "node %s has stopped replicating because the data does not fit in its "+
				"memory: raise its memory-limit or delete data", n.Name)
		}
		if n.DiskFails {
			h.addReason(Degraded, "the disk of node %s is full or is not responding", n.Name)
		}
		if n.PubSubFailing {
			h.Problems = append(h.Problems, "pub/sub does not work on node "+n.Name+
				": a majority of the nodes is not confirming its messages")
		}
		if n.UsersProblem != "" {
			h.addReason(Degraded, "node %s has an error: %s", n.Name, n.UsersProblem)
		}
		if index := v.AwaitedIndex(&n, n.Starting); index != "" {
			h.Indexing = true
			h.note("node %s is building the search index %s", n.Name, index)
		}
		if n.DictionaryProblem != "" {
			h.note("node %s %s", n.Name, n.DictionaryProblem)
		}
		if n.ClockJumps > 0 {
			h.note("the clock of node %s has jumped %s since the node started; see its log for details",
				n.Name, CountOf(n.ClockJumps, "time"))
		}
		if n.Admission == wire.AdmitAnyone {
			h.note("node %s accepts other nodes without authentication: configure a cluster secret", n.Name)
		}
	}
	if current := v.Status.PeerProtocol; newest > current {
		h.note("the cluster runs at version %d, and new features need version %d: %s",
			current, newest, v.upgradeAdvice(newest))
	}
	for _, d := range v.Differences() {
		if d.Name == Version {
			h.note("nodes run different versions: %s", d.values())
		} else {
			h.note("nodes have different settings: %s is %s", d.Name, d.values())
		}
	}
}

// upgradeAdvice tells the operator what keeps the cluster from reaching the given version. A node
// that is down does not report which versions it supports, so it may only need to be started.
func (v *View) upgradeAdvice(version int) string {
	var old, advice []string
	for _, name := range v.Status.NodesBehind(uint8(version)) {
		isDown := func(n wire.NodeStatus) bool { return n.Name == name && n.State == wire.NodeDown }
		if slices.ContainsFunc(v.Status.Nodes, isDown) {
			advice = append(advice, "start node "+name+" with a release that supports it")
		} else {
			old = append(old, name)
		}
	}
	if len(old) > 0 || len(advice) == 0 {
		advice = append(advice, clusterversion.Advice(old))
	}
	return strings.Join(advice, ", and ")
}

// noteLoading adds a note about a node's progress in loading its data.
func (h *Health) noteLoading(n *wire.NodeStatus) {
	for _, l := range n.Loading {
		switch {
		case l.Partition != wire.LoadingAtStart:
			h.note("node %s is loading a snapshot of partition %d: %.0f %%", n.Name, l.Partition, l.Percent)
		case l.Percent > 0:
			h.note("node %s is starting, and has loaded %.0f %% of its snapshots", n.Name, l.Percent)
		default:
			h.note("node %s is starting, and is loading its data", n.Name)
		}
	}
}

// noteDraining adds a note about how many replicas remain on a node that is being drained or
// removed.
func (h *Health) noteDraining(n *wire.NodeStatus) {
	switch {
	case n.Leaving:
		h.note("node %s is being removed: %s left", n.Name, CountOf(n.Replicas, "replica"))
	case n.Replicas == 0:
		h.note("node %s is drained: it stays empty until you run vega-client cluster undrain", n.Name)
	default:
		h.note("node %s is draining: %s left", n.Name, CountOf(n.Replicas, "replica"))
	}
}

// notePlacement adds notes about replica placement: too few nodes, a pause, and moves in progress.
func (h *Health) notePlacement(v *View) {
	st := v.Status
	if members := v.Members(); st.Replicas > members && members > 0 && !v.Standalone() {
		h.note("each partition should have %s, but the cluster has only %s",
			CountOf(st.Replicas, "replica"), CountOf(members, "node"))
	}
	if st.Paused {
		h.note("placement is paused: no replicas will move until you run vega-client cluster resume")
	}
	switch moving := CountOf(len(st.Moves), "replica"); {
	case st.MovesWaiting > 0 && !st.Paused:
		h.note("%s moving, %s waiting to move", moving, Thousands(st.MovesWaiting))
	case len(st.Moves) > 0:
		h.note("%s moving", moving)
	}
}
