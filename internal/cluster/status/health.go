package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// safeVoters is the minimum number of voters that a group needs to survive the loss of a node.
const safeVoters = 3

// Verdict is the state of a cluster's replicas.
type Verdict = health.Verdict

// These are the possible verdicts, from best to worst.
const (
	Healthy     = health.Healthy
	Degraded    = health.Degraded
	Unavailable = health.Unavailable
)

// Health is the result of evaluating a cluster.
type Health struct {
	Verdict Verdict
	// Fragile is set if the cluster has too few nodes or replicas to survive the loss of a node.
	Fragile bool
	// Indexing is set if the next node restart should wait until a search index has been built. See
	// View.AwaitedIndex.
	Indexing bool
	// RejectsWrites is set if one of the findings is a node that rejects writes.
	RejectsWrites bool
	// Findings lists the failing checks of the cluster, its nodes and its routers, most urgent first.
	Findings []health.Finding
	Notes    []string
}

// add records a finding, and worsens the verdict if its check says so. The result is valid until the
// next call.
func (h *Health) add(f health.Finding) *health.Finding {
	check := f.Check()
	h.Verdict = max(h.Verdict, check.Verdict)
	h.RejectsWrites = h.RejectsWrites || check.WriteCause != ""
	h.Findings = append(h.Findings, f)
	return &h.Findings[len(h.Findings)-1]
}

// raise adds a finding about the named node, or about the cluster if node is empty.
func (h *Health) raise(code health.Code, node, format string, args ...any) *health.Finding {
	return h.add(health.NewFinding(code, node, fmt.Sprintf(format, args...)))
}

// Caveat returns a qualification that must be shown after the verdict, or "" if there is none. An
// unqualified "healthy" promises that if any one node is lost, no acknowledged write is lost and
// the remaining nodes keep serving.
func (h *Health) Caveat() string {
	switch {
	case h.Verdict != Healthy:
		return ""
	case h.RejectsWrites:
		return ", but rejects writes"
	case h.Fragile && !h.Passes():
		return ", but needs attention and cannot survive the loss of a node"
	case h.Fragile:
		return ", but cannot survive the loss of a node"
	case !h.Passes():
		return ", but needs attention"
	}
	return ""
}

// Line formats the verdict, findings and notes as a single line.
func (h *Health) Line() string {
	var details []string
	for _, f := range h.Findings {
		details = append(details, f.Summary)
	}
	details = append(details, h.Notes...)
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
// partitions of the key space (each of which is a Raft group), and the meta group.
//
// Each check method adds findings or notes, and the note methods add only notes.
func Evaluate(st *wire.ClusterStatus) Health {
	var h Health
	v := New(st)
	h.Fragile = min(st.Replicas, v.Members()) < safeVoters
	// Forming is nonzero while a new cluster is still waiting for its initial voters.
	if st.Forming > 0 {
		h.raise(health.ClusterForming, "", "%s", wire.FormingText(st.Forming))
	}
	h.checkHistories(v)
	h.checkPowerLoss(v)
	h.checkPartitions(v)
	h.checkRoom(v)
	h.checkLinks(v)
	h.checkVerification(v)
	h.checkNodes(v)
	h.checkTransactions(v)
	if st.Meta.Leader == "" && h.Verdict == Unavailable {
		h.raise(health.MetaNoLeader, "", "the meta group has no leader: members and settings cannot change")
	} else if st.Meta.Leader == "" {
		h.raise(health.MetaNoLeader, "",
			"the meta group has no leader: reads and writes work, but members and settings cannot change")
	}
	if h.Verdict == Healthy && v.hasTooFewVoters(st.Meta.Voters, safeVoters) {
		h.raise(health.ReplicasMissing, "", "the meta group has fewer live voters than wanted").Subject = "meta"
	}
	h.checkRecoveryFeatures(st)
	h.addReported(st)
	st.Mutes.Apply(h.Findings, st.TimeMs)
	health.Sort(h.Findings)
	h.notePlacement(v)
	h.noteSplits(v)
	h.noteZones(v)
	return h
}

// Passes reports whether the cluster needs no attention, because all of its findings are notices or
// are muted.
func (h *Health) Passes() bool { return health.Worst(h.Findings).Rank() <= health.Notice.Rank() }

// checkRecoveryFeatures reports problems that make a recovery feature unusable. Undo restores keys
// to an earlier time, the archive is a continuously updated copy of the data outside the cluster,
// and a standby is a read-only cluster that follows another one.
func (h *Health) checkRecoveryFeatures(st *wire.ClusterStatus) {
	add := func(code health.Code, feature, problem string) {
		if problem != "" {
			h.raise(code, "", "%s cannot be used: %s", feature, problem)
		}
	}
	if st.ChangeLog != nil {
		add(health.UndoUnusable, "undo", st.ChangeLog.Problem)
		h.noteRetentionHold(st.ChangeLog)
	}
	if st.Archive != nil {
		add(health.ArchiveUnusable, "the archive", st.Archive.Problem)
	}
	if st.Standby != nil {
		add(health.StandbyUnusable, "the standby", st.Standby.Problem)
	}
}

// checkPartitions groups the partitions by their most serious problem, and adds one finding for each
// problem.
func (h *Health) checkPartitions(v *View) {
	var leaderless, minority, belowMinimum, underReplicated, behind []int
	lacksNodes := false
	for _, p := range v.Status.Partitions {
		// c counts the partition's voters: live ones are intact and on a running node, current ones
		// are also up to date, and desired is how many there should be.
		c := v.replicas(&p)
		switch {
		case c.live+c.unknown < c.majority:
			minority = append(minority, p.Number)
			lacksNodes = lacksNodes || c.running-c.corrupt < c.majority
		case !v.serves(p.Leader):
			leaderless = append(leaderless, p.Number)
		case c.voters < v.Status.MinReplicas && v.Status.Forming == 0:
			belowMinimum = append(belowMinimum, p.Number)
		case c.live+c.unknown < c.desired, len(p.Voters) > 0 && v.hasTooFewVoters(p.Voters, v.Status.Replicas):
			underReplicated = append(underReplicated, p.Number)
		case c.current < c.live:
			behind = append(behind, p.Number)
		}
	}
	h.raisePartitions(health.NoMajority, minority, "without a majority of replicas")
	if lacksNodes {
		h.note("start the missing nodes, or see 'vega-server recover --help' if their data is permanently lost")
	}
	h.raisePartitions(health.NoLeader, leaderless, "without a leader")
	h.raisePartitions(health.TooFewVoters, belowMinimum, "with fewer voters than min-replicas")
	h.raisePartitions(health.ReplicasMissing, underReplicated, "with fewer live replicas than wanted")
	h.raisePartitions(health.ReplicaBehind, behind, "with a replica that is catching up")
}

// raisePartitions adds a finding stating that the given partitions have a problem. It does nothing
// if the list is empty.
func (h *Health) raisePartitions(code health.Code, partitions []int, problem string) {
	if len(partitions) == 0 {
		return
	}
	list := Ranges(partitions)
	if len(partitions) == 1 { // a bare number would read as a count
		list = "number " + list
	}
	h.raise(code, "", "%s %s: %s", CountOf(len(partitions), "partition"), problem, list).
		Measured(float64(len(partitions)), "partitions")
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
		h.raise(health.LinkBroken, "", "the link between %s is broken: both nodes are running, but cannot "+
			"reach each other", link).Subject = link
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
			f := h.raise(health.NodeDown, n.Name, "node %s is down", n.Name)
			if n.Since > 1 { // 1 stands for a node that has never been heard from
				f.SinceMs = n.Since
			}
			if n.Excluded {
				h.note("node %s has been replaced and no longer counts toward any majority: start it again, "+
					"or run vega-client cluster remove %[1]s --force", n.Name)
			}
		case wire.NodeUnqueryable:
			if !v.linkIsBroken(n.ID) {
				h.raise(health.NodeUnqueryable, n.Name, "node %s is running, but cannot be queried: %s",
					n.Name, n.QueryError)
			}
		case wire.NodeReturning:
			h.raise(health.NodeReturning, n.Name, "node %s is running, but has not rejoined the cluster yet", n.Name)
		case wire.NodeDraining:
			h.noteDraining(&n)
		case wire.NodeJoining:
			h.note("node %s is joining", n.Name)
		}
		h.noteLoading(&n)
		h.checkFitness(&n, v.Status.TimeMs)
		newest = max(newest, n.NewerProtocol)
		if len(n.Corrupt) > 0 {
			h.raise(health.ReplicasCorrupt, n.Name,
				"node %s has corrupt replicas, which the other nodes will replace: %s", n.Name, partitionList(n.Corrupt))
		}
		if n.OutOfMemory {
			h.raise(health.ReplicationOutOfMemory, n.Name,
				"node %s has stopped replicating because the data does not fit in its memory", n.Name)
		}
		if n.DiskFails {
			h.raise(health.DiskFailed, n.Name, "the disk of node %s is full or is not responding", n.Name)
		}
		if n.UsersProblem != "" {
			h.raise(health.UsersRejected, n.Name, "node %s has an error: %s", n.Name, n.UsersProblem)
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
		isUnknown := func(n wire.NodeStatus) bool { return n.Name == name && n.RunsButAbsent() }
		switch {
		case slices.ContainsFunc(v.Status.Nodes, isDown):
			advice = append(advice, "start node "+name+" with a release that supports it")
		case slices.ContainsFunc(v.Status.Nodes, isUnknown):
			advice = append(advice, "check the release of node "+name)
		default:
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
