package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// safeVoters is the smallest number of voters with which a group survives the loss of a node.
const safeVoters = 3

// Verdict is the overall state of a cluster.
type Verdict int

// The verdicts, from good to bad.
const (
	Healthy     Verdict = iota // every partition works and has all its replicas
	Degraded                   // every partition works, but replicas or nodes are missing, or replicas differ
	Unavailable                // some partition does not work
)

func (v Verdict) String() string { return [...]string{"healthy", "degraded", "unavailable"}[v] }

// Health is a verdict with its reasons, the worst first, and further notes.
type Health struct {
	Verdict Verdict
	// Fragile is set if the cluster has too few nodes or replicas to survive the loss of a node.
	Fragile bool
	// Indexing is set if the next restart should wait for a search index: see View.AwaitedIndex.
	Indexing bool
	Reasons  []Reason
	// RefusesWrites is set if one of the Problems is that a node refuses writes.
	RefusesWrites bool
	// Problems name the nodes that refuse writes, and the means of recovery (undo, archive, standby) that cannot be
	// used. They do not change the verdict, because a rolling restart must not wait for memory or an object store.
	Problems []string
	Notes    []string
}

// Reason is why a cluster is not healthy.
type Reason struct {
	Verdict Verdict // the verdict that follows from this reason alone
	Text    string
}

func (h *Health) because(v Verdict, format string, args ...any) {
	h.Verdict = max(h.Verdict, v)
	h.Reasons = append(h.Reasons, Reason{v, fmt.Sprintf(format, args...)})
}

// Caveat returns the words that must follow the verdict, or "". Without them, "healthy" promises that
// the loss of any one node loses no acknowledged write, and that the other nodes keep serving.
func (h *Health) Caveat() string {
	if h.Verdict == Healthy && h.RefusesWrites {
		return ", but refuses writes"
	}
	if h.Verdict == Healthy && h.Fragile {
		return ", but cannot survive the loss of a node"
	}
	return ""
}

// Line returns the verdict, the reasons, the problems and the notes in one line.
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

func (h *Health) note(format string, args ...any) {
	h.Notes = append(h.Notes, fmt.Sprintf(format, args...))
}

// Judge evaluates a status.
func Judge(st *wire.ClusterStatus) Health {
	var h Health
	v := New(st)
	h.Fragile = min(st.Replicas, v.Members()) < safeVoters
	if st.Forming > 0 {
		h.because(Unavailable, "%s", wire.FormingText(st.Forming))
	}
	h.judgeHistories(v)
	h.judgePowerCuts(v)
	h.judgePartitions(v)
	h.judgeLinks(v)
	h.judgeVerification(v)
	h.judgeNodes(v)
	h.judgeTransactions(v)
	if st.Meta.Leader == "" && h.Verdict == Unavailable {
		h.because(Degraded, "the meta group has no leader: members and settings cannot change")
	} else if st.Meta.Leader == "" {
		h.because(Degraded,
			"the meta group has no leader: reads and writes work, but members and settings cannot change")
	}
	if h.Verdict == Healthy && v.lacksVoters(st.Meta.Voters, safeVoters) {
		h.because(Degraded, "the meta group has fewer live voters than wanted")
	}
	h.judgeWrites(st)
	h.judgeSafetyNets(st)
	h.notePlacement(v)
	h.noteSplits(v)
	h.noteZones(v)
	return h
}

// Passes reports whether nothing needs a person: the cluster is healthy, and has no Problems.
func (h *Health) Passes() bool { return h.Verdict == Healthy && len(h.Problems) == 0 }

// JudgeInMemory evaluates a node without a disk, which has no ClusterStatus, by stats.Facts.RefusesWrites.
func JudgeInMemory(causes map[string]string) (h Health) {
	h.addRefusals("the node", causes)
	return h
}

// judgeWrites names the nodes that refuse writes. It leaves out what other lines explain better.
func (h *Health) judgeWrites(st *wire.ClusterStatus) {
	isFull := func(n wire.NodeStatus) bool { return n.RefusesWrites[wire.CauseMemory] != "" }
	namesFullNode := slices.ContainsFunc(st.Nodes, isFull)
	for _, n := range st.Nodes {
		causes := maps.Clone(n.RefusesWrites)
		if namesFullNode {
			delete(causes, wire.CausePeerMemory)
		}
		if h.Verdict != Healthy {
			delete(causes, wire.CauseQuorum)
		}
		h.addRefusals("node "+n.Name, causes)
	}
}

func (h *Health) addRefusals(node string, causes map[string]string) {
	for _, cause := range slices.Sorted(maps.Keys(causes)) {
		h.RefusesWrites = true
		h.Problems = append(h.Problems, node+" refuses writes, because "+causes[cause])
	}
}

func (h *Health) judgeSafetyNets(st *wire.ClusterStatus) {
	add := func(net, problem string) {
		if problem != "" {
			h.Problems = append(h.Problems, net+" cannot be used: "+problem)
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

func (h *Health) judgePartitions(v *View) {
	var leaderless, minority, belowMinimum, fewer, behind []int
	for _, p := range v.Status.Partitions {
		c := v.replicas(&p)
		switch {
		case c.live < c.majority:
			minority = append(minority, p.Number)
		case p.Leader == "" || v.Down(p.Leader):
			leaderless = append(leaderless, p.Number)
		case c.voters < v.Status.MinReplicas && v.Status.Forming == 0:
			belowMinimum = append(belowMinimum, p.Number)
		case c.live < c.wanted, len(p.Voters) > 0 && v.lacksVoters(p.Voters, v.Status.Replicas):
			fewer = append(fewer, p.Number)
		case c.current < c.live:
			behind = append(behind, p.Number)
		}
	}
	h.becauseOf(minority, Unavailable, "without a majority of replicas")
	if len(minority) > 0 {
		h.note("start the missing nodes, or see 'vega-server recover --help' if their data is lost for good")
	}
	h.becauseOf(leaderless, Unavailable, "without a leader")
	h.becauseOf(belowMinimum, Unavailable, "with fewer voters than min-replicas, and so without writes")
	h.becauseOf(fewer, Degraded, "with fewer live replicas than wanted")
	h.becauseOf(behind, Degraded, "with a replica that is catching up")
}

// becauseOf adds the reason that some partitions have a problem, unless there are none.
func (h *Health) becauseOf(partitions []int, v Verdict, problem string) {
	switch len(partitions) {
	case 0:
	case 1: // a single number would look like a count
		h.because(v, "1 partition %s: number %d", problem, partitions[0])
	default:
		h.because(v, "%s %s: %s", CountOf(len(partitions), "partition"), problem, Ranges(partitions))
	}
}

// judgeLinks names each broken link once, although both ends may report it.
func (h *Health) judgeLinks(v *View) {
	var links []string
	for _, n := range v.Status.Nodes {
		for _, id := range n.Unreachable {
			other := v.Name(id)
			links = append(links, min(n.Name, other)+" and "+max(n.Name, other))
		}
	}
	slices.Sort(links)
	for _, link := range slices.Compact(links) {
		h.because(Degraded, "the link between %s is broken: both nodes run, but cannot reach each other", link)
	}
}

func (h *Health) judgeNodes(v *View) {
	newest := 0 // the highest cluster version that a node is waiting for
	for _, n := range v.Status.Nodes {
		switch n.State {
		case wire.NodeRemoved:
			continue
		case wire.NodeDown:
			// The node that answers may be at the other end of a broken link.
			if self := v.Node(v.Status.Node); self == nil || !slices.Contains(self.Unreachable, n.ID) {
				h.because(Degraded, "node %s is down", n.Name)
			}
		case wire.NodeDraining:
			h.noteEmptying(&n)
		case wire.NodeJoining:
			h.note("node %s is joining", n.Name)
		}
		h.noteLoading(&n)
		newest = max(newest, n.NewerProtocol)
		if len(n.Damaged) > 0 {
			h.because(Degraded, "node %s has damaged replicas, which the other nodes will replace: %s",
				n.Name, partitionList(n.Damaged))
		}
		if n.OutOfMemory {
			h.because(Degraded, "node %s has stopped replicating, because the data does not fit into its memory: "+
				"raise its memory-limit, or delete data", n.Name)
		}
		if n.DiskFails {
			h.because(Degraded, "the disk of node %s is full, or does not respond", n.Name)
		}
		if n.UsersProblem != "" {
			h.because(Degraded, "node %s has an error: %s", n.Name, n.UsersProblem)
		}
		if index := v.AwaitedIndex(&n, n.Starting); index != "" {
			h.Indexing = true
			h.note("node %s is building the search index %s", n.Name, index)
		}
		if n.DictionaryProblem != "" {
			h.note("node %s %s", n.Name, n.DictionaryProblem)
		}
		if n.ClockJumps > 0 {
			h.note("the clock of node %s has jumped %s since the node started; its log says when",
				n.Name, CountOf(n.ClockJumps, "time"))
		}
		if n.Admission == wire.AdmitAnyone {
			h.note("node %s accepts any other node without a proof: give the cluster a secret", n.Name)
		}
	}
	if current := v.Status.PeerProtocol; newest > current {
		h.note("the cluster runs at version %d, and new features need version %d: %s",
			current, newest, clusterversion.Advice(v.Status.NodesBehind(uint8(newest))))
	}
	for _, d := range v.Differences() {
		if d.Name == Version {
			h.note("nodes run different versions: %s", d.values())
		} else {
			h.note("nodes have different settings: %s is %s", d.Name, d.values())
		}
	}
}

// noteLoading adds how far a node has loaded its data.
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

// noteEmptying adds how many replicas a drained node still has.
func (h *Health) noteEmptying(n *wire.NodeStatus) {
	switch {
	case n.Leaving:
		h.note("node %s is being removed: %s left", n.Name, CountOf(n.Replicas, "replica"))
	case n.Replicas == 0:
		h.note("node %s is drained: it is empty, until vega-client cluster undrain", n.Name)
	default:
		h.note("node %s is draining: %s left", n.Name, CountOf(n.Replicas, "replica"))
	}
}

func (h *Health) notePlacement(v *View) {
	st := v.Status
	if members := v.Members(); st.Replicas > members && members > 0 && !v.Standalone() {
		h.note("%s wanted of each partition, but the cluster has only %s",
			CountOf(st.Replicas, "replica"), CountOf(members, "node"))
	}
	if st.Paused {
		h.note("placement is paused: no replica is moved until vega-client cluster resume")
	}
	switch moving := CountOf(len(st.Moves), "replica"); {
	case st.MovesWaiting > 0 && !st.Paused:
		h.note("%s on the way, %s to come", moving, Thousands(st.MovesWaiting))
	case len(st.Moves) > 0:
		h.note("%s on the way", moving)
	}
}
