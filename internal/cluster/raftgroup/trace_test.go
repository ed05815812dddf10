package raftgroup_test

import (
	"crypto/rand"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

var update = flag.Bool("update", false, "regenerate the expected output in testdata/traces")

// TestTraces_AreTrue runs the data-driven tests in testdata/traces. Each file, called a trace,
// walks a small Raft cluster through a scenario such as an election. It lists commands, each
// followed by its expected output. For example, this command delivers the messages in flight from
// node 2 to node 1, and shows how node 1 reacts:
//
//	deliver 2->1
//	----
//	2->1  pre-vote: yes
//	      1 is a candidate in term 2, and votes for itself
//
// The README.md in that directory describes all commands. Run with -update to regenerate the
// output.
func TestTraces_AreTrue(t *testing.T) {
	if *update {
		if err := flag.Set("rewrite", "true"); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/traces/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no trace files (error %v)", err)
	}
	for _, path := range files {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			tr := newTrace(t)
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				tr.t = t
				return tr.run(d)
			})
		})
	}
}

// These match the production settings in package node, which result in an election timeout of 600
// ms to 1.2 s.
const (
	traceTickMs         = 50
	traceElectionTicks  = 12
	traceHeartbeatTicks = 2
)

// run executes one command from a trace file and returns its output.
func (tr *trace) run(d *datadriven.TestData) string {
	tr.out.Reset()
	clear(tr.shownLost)
	arg := func(i int) string {
		if i >= len(d.CmdArgs) {
			d.Fatalf(tr.t, "%s needs more arguments", d.Cmd)
		}
		return d.CmdArgs[i].String()
	}
	switch d.Cmd {
	case "add-nodes":
		leader := 0
		learners := 0
		d.MaybeScanArgs(tr.t, "leader", &leader)
		d.MaybeScanArgs(tr.t, "learners", &learners)
		d.MaybeScanArgs(tr.t, "pace", &tr.paceFrom)
		tr.addNodes(tr.number(arg(0)), learners)
		if leader != 0 {
			tr.elect(tr.nodes[leader-1])
		}
	case "campaign":
		tr.node(arg(0)).campaign()
	case "propose":
		n := tr.node(arg(0))
		for i := range d.CmdArgs[1:] {
			n.propose(arg(i + 1))
		}
		n.work()
	case "split":
		tr.node(arg(0)).split()
	case "read":
		tr.node(arg(0)).read(len(d.CmdArgs) > 1 && arg(1) == "lease")
	case "transfer":
		from, to := tr.pair(arg(0))
		from.host().Transfer(testGroup, uint64(to.id))
		from.work()
	case "reconfigure":
		tr.node(arg(0)).reconfigure(d.CmdArgs[1:])
	case "compact":
		tr.node(arg(0)).compact()
	case "deliver":
		from, to := tr.pair(arg(0))
		tr.deliver(func(l *envelope) bool { return l.from == from.id && l.to == to.id })
	case "drop":
		from, to := tr.pair(arg(0))
		tr.drop(func(l *envelope) bool { return l.from == from.id && l.to == to.id })
	case "stabilize":
		tr.stabilize()
	// Isolate the listed nodes from the network, or reconnect them.
	case "cut", "join":
		for i := range d.CmdArgs {
			tr.node(arg(i)).isolated = d.Cmd == "cut"
		}
		tr.drop(tr.unreachable)
	// Stop or resume the syncing of a node's disk.
	case "stall", "resume":
		n := tr.node(arg(0))
		n.stalled = d.Cmd == "stall"
		n.work()
	case "wait":
		pause, err := time.ParseDuration(arg(0))
		if err != nil {
			d.Fatalf(tr.t, "%v", err)
		}
		tr.wait(pause.Milliseconds())
	case "status":
		tr.status()
	default:
		d.Fatalf(tr.t, "unknown command %s", d.Cmd)
	}
	return tr.out.String()
}

// trace is a small simulated cluster that runs on one goroutine. Nodes act, messages are delivered
// and time passes only in response to commands in the trace file. Disks sync instantly unless they
// are stalled.
type trace struct {
	t        *testing.T
	now      int64
	paceFrom int
	nodes    []*traceNode
	inFlight []envelope // messages in flight, oldest first
	out      strings.Builder
	// names maps each entry's payload to the text that is displayed for it.
	names     map[string]string
	shownLost map[string]bool  // lost messages already shown for this command
	acks      map[route]string // the last append response shown
	current   *traceNode       // the node that is currently running
}

type route struct {
	from, to int
	group    uint32
}

func newTrace(t *testing.T) *trace {
	tr := &trace{t: t, now: 1_000_000, names: map[string]string{}, shownLost: map[string]bool{},
		acks: map[route]string{}}
	// Raft draws election timeouts from crypto/rand, so substitute trace.Read for the duration of
	// the test.
	random := rand.Reader
	rand.Reader = tr
	t.Cleanup(func() { rand.Reader = random })
	return tr
}

// Read replaces the random source from which Raft picks election timeouts, to make them
// deterministic: 600 ms for node 1, 700 ms for node 2, and so on.
func (tr *trace) Read(b []byte) (int, error) {
	for i := range b {
		// Raft adds this number of 50 ms ticks to the minimum timeout of 600 ms.
		b[i] = byte(2 * (tr.current.id - 1))
	}
	return len(b), nil
}

func (tr *trace) number(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		tr.t.Fatal(err)
	}
	return n
}

func (tr *trace) node(s string) *traceNode {
	id := tr.number(s)
	if id < 1 || id > len(tr.nodes) {
		tr.t.Fatalf("there is no node %d", id)
	}
	return tr.nodes[id-1]
}

// pair parses an argument of the form "1->2".
func (tr *trace) pair(s string) (from, to *traceNode) {
	a, b, _ := strings.Cut(s, "->")
	to = tr.node(b)
	return tr.node(a), to
}

// addNodes adds count nodes. On the first call, each node is given a replica of the test group, and
// the last few of them, as specified by learners, are learners. Nodes that are added by later calls
// start without a replica.
func (tr *trace) addNodes(count, learners int) {
	first := len(tr.nodes) == 0
	var replicas []Replica
	for i := range count {
		id := len(tr.nodes) + 1
		role := Voter
		if i >= count-learners {
			role = Learner
		}
		tr.nodes = append(tr.nodes, &traceNode{trace: tr, id: id, parts: map[uint32]*tracePartition{}})
		replicas = append(replicas, Replica{uint64(id), nodeID(id), role})
	}
	for _, v := range replicas {
		n := tr.nodes[v.ID-1]
		// Backdate the host's startup by an election timeout, because it would not vote before
		// then.
		n.h = NewHost(Options{
			TickMs: traceTickMs, ElectionTicks: traceElectionTicks, HeartbeatTicks: traceHeartbeatTicks, KeepBytes: 1 << 20, CatchUpBytes: 1 << 20,
			Classify: statemachine.Classify, PaceFrom: tr.paceFrom,
		}, tr.now-traceTickMs*traceElectionTicks)
		n.host().Now(tr.now)
		if first {
			// Like every group, this group starts from a snapshot (see package node).
			g := statemachine.NewGroup(types.Table(), testGroup, statemachine.State{Term: 1, Index: 1, Timestamp: tr.now})
			g.SetConfiguration(Among(replicas...))
			n.add(g, table(tr.t), HardState{Replica: v.ID, Term: 1, Commit: 1}, false)
		}
		n.work()
	}
}

// deliver delivers the messages currently in flight for which match returns true.
func (tr *trace) deliver(match func(*envelope) bool) {
	var batch []envelope
	tr.inFlight = slices.DeleteFunc(tr.inFlight, func(l envelope) bool {
		if match(&l) {
			batch = append(batch, l)
			return true
		}
		return false
	})
	for i := range batch {
		tr.arrive(&batch[i])
	}
}

// arrive delivers a message, and prints it along with its effects on the receiver. Heartbeats and
// duplicate acknowledgements are printed only if they have an effect.
func (tr *trace) arrive(l *envelope) {
	n := tr.nodes[l.to-1]
	sent := len(tr.inFlight)
	effects := tr.capture(func() {
		n.receive(l)
		n.work()
		// The node sent nothing in response. Explain why, since an ignored request would leave no
		// output.
		if l.isVoteRequest() && len(tr.inFlight) == sent {
			why := "it has a leader"
			if n.parts[l.group] == nil {
				why = "it has no replica yet"
			}
			n.printf("does not answer: %s", why)
			n.flush()
		}
	})
	text := tr.text(l)
	link := route{l.from, l.to, l.group}
	if effects == "" && (l.isPlainHeartbeat() || tr.acks[link] == text) {
		return
	}
	if l.isAppendResponse() {
		tr.acks[link] = text
	}
	fmt.Fprintf(&tr.out, "%d->%d  %s\n%s", l.from, l.to, text, effects)
}

// capture runs f and returns its output instead of adding it to the trace.
func (tr *trace) capture(f func()) string {
	before := tr.out.String()
	tr.out.Reset()
	f()
	text := tr.out.String()
	tr.out.Reset()
	tr.out.WriteString(before)
	return text
}

// stabilize delivers messages until none are in flight.
func (tr *trace) stabilize() {
	for len(tr.inFlight) > 0 {
		tr.deliver(func(*envelope) bool { return true })
	}
}

// elect makes n the leader and prints only the resulting status.
func (tr *trace) elect(n *traceNode) {
	tr.capture(func() {
		n.campaign()
		tr.stabilize()
	})
	tr.status()
}

func (tr *trace) drop(match func(*envelope) bool) {
	tr.inFlight = slices.DeleteFunc(tr.inFlight, func(l envelope) bool {
		if match(&l) {
			tr.printLost(&l)
			return true
		}
		return false
	})
}

func (tr *trace) unreachable(l *envelope) bool {
	return tr.nodes[l.from-1].isolated || tr.nodes[l.to-1].isolated
}

// printLost prints a lost message, unless it is a heartbeat or the same message was already printed
// for this command.
func (tr *trace) printLost(l *envelope) {
	line := fmt.Sprintf("%d->%d  LOST: %s\n", l.from, l.to, tr.text(l))
	if !l.isPlainHeartbeat() && !tr.shownLost[line] {
		tr.shownLost[line] = true
		tr.out.WriteString(line)
	}
}

// wait advances the clock by ms milliseconds, delivering all messages after each tick.
func (tr *trace) wait(ms int64) {
	for began := tr.now; tr.now < began+ms; {
		tr.now += traceTickMs
		events := tr.capture(func() {
			for _, n := range tr.nodes {
				n.host().Now(tr.now)
				n.host().Tick()
				n.work()
			}
			tr.stabilize()
		})
		if events != "" {
			fmt.Fprintf(&tr.out, "after %d ms:\n%s", tr.now-began, events)
		}
	}
}

// propose submits a write of the form "key=value".
func (n *traceNode) propose(text string) {
	key, value, _ := strings.Cut(text, "=")
	group := uint32(testGroup)
	if ring.Slot([]byte(key)) >= splitSlot && n.parts[newGroup] != nil {
		group = newGroup
	}
	n.submit(group, text, putEntry(key, value))
}

// The split command moves the slots from splitSlot onward to newGroup. The key "zoe" moves, and
// "ada" does not.
const (
	splitSlot = ring.Slots / 2
	newGroup  = testGroup + 1
)

func (n *traceNode) split() {
	// Into is a partition number. These are one lower than group numbers, because group 0 is the
	// meta group.
	n.submit(testGroup, "split", command.AppendSplit(command.Begin(nil), command.Split{At: splitSlot, Into: newGroup - 1}))
	n.work()
}

func (n *traceNode) submit(group uint32, name string, entry []byte) {
	// Leave the header out of the key, because its timestamp is not set yet.
	n.names[string(entry[command.HeaderBytes:])] = name
	command.SetTimestamp(entry, n.now)
	if c := (client{n, name}); !n.host().Propose(Proposal{Group: group, Entry: entry, Waiter: c}) {
		c.Failed(ErrNotLeader)
	}
}
