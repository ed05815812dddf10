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

var update = flag.Bool("update", false, "write the output in testdata/traces anew")

// Each file in testdata/traces is a story of a small cluster: commands, and what happens. The README.md there explains both. -update writes the output
// anew.
func TestTraces_AreTrue(t *testing.T) {
	if *update {
		if err := flag.Set("rewrite", "true"); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/traces/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no traces: %v", err)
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

// As in the product (package node): an election timeout is 600 ms to 1.2 s.
const (
	traceTickMs         = 50
	traceElectionTicks  = 12
	traceHeartbeatTicks = 2
)

// run executes a command of a file, and returns what happens.
func (tr *trace) run(d *datadriven.TestData) string {
	tr.out.Reset()
	clear(tr.missed)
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
		tr.deliver(func(l *letter) bool { return l.from == from.id && l.to == to.id })
	case "drop":
		from, to := tr.pair(arg(0))
		tr.drop(func(l *letter) bool { return l.from == from.id && l.to == to.id })
	case "stabilize":
		tr.stabilize()
	case "cut", "join":
		for i := range d.CmdArgs {
			tr.node(arg(i)).cut = d.Cmd == "cut"
		}
		tr.drop(tr.unreachable)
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

// A trace is a small cluster in one goroutine. Nothing happens by itself: the commands of a file let nodes act, messages arrive and time pass.
// Disks are as fast as can be, unless they stall.
type trace struct {
	t     *testing.T
	now   int64
	nodes []*traced
	mail  []letter // on its way, oldest first
	out   strings.Builder
	// names are the values of entries as a person reads them, by their bytes.
	names  map[string]string
	missed map[string]bool // lost messages that this command has shown
	acks   map[way]string  // the newest answer to an append that was shown
	turn   *traced         // the node that works now
}

type way struct {
	from, to int
	group    uint32
}

func newTrace(t *testing.T) *trace {
	tr := &trace{t: t, now: 1_000_000, names: map[string]string{}, missed: map[string]bool{}, acks: map[way]string{}}
	random := rand.Reader
	rand.Reader = tr
	t.Cleanup(func() { rand.Reader = random })
	return tr
}

// Read gives Raft the random number for an election timeout. Here it depends on the node: 600 ms for node 1, 700 ms for node 2, and so on.
func (tr *trace) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(2 * (tr.turn.id - 1))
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

func (tr *trace) node(s string) *traced {
	id := tr.number(s)
	if id < 1 || id > len(tr.nodes) {
		tr.t.Fatalf("there is no node %d", id)
	}
	return tr.nodes[id-1]
}

// pair returns the nodes of an argument as 1->2.
func (tr *trace) pair(s string) (from, to *traced) {
	a, b, _ := strings.Cut(s, "->")
	to = tr.node(b)
	return tr.node(a), to
}

// addNodes adds nodes. The first ones have a replica each of the same group, and the last of these are learners. The others have no replica.
func (tr *trace) addNodes(count, learners int) {
	first := len(tr.nodes) == 0
	var replicas []Replica
	for i := range count {
		id := len(tr.nodes) + 1
		role := Voter
		if i >= count-learners {
			role = Learner
		}
		tr.nodes = append(tr.nodes, &traced{trace: tr, id: id, parts: map[uint32]*tracedPart{}})
		replicas = append(replicas, Replica{uint64(id), nodeID(id), role})
	}
	for _, v := range replicas {
		n := tr.nodes[v.ID-1]
		// It started an election timeout ago. Before that it would give no vote.
		n.h = NewHost(Options{
			TickMs: traceTickMs, ElectionTicks: traceElectionTicks, HeartbeatTicks: traceHeartbeatTicks, KeepBytes: 1 << 20, CatchUpBytes: 1 << 20,
			Classify: statemachine.Classify, Leases: WithLeases,
		}, tr.now-traceTickMs*traceElectionTicks)
		n.host().Now(tr.now)
		if first {
			// As all groups, it begins with a snapshot: see package node, startRaft.
			g := statemachine.NewGroup(types.Table(), testGroup, statemachine.State{Term: 1, Index: 1, Timestamp: tr.now})
			g.SetConfiguration(Among(replicas...))
			n.add(g, table(tr.t), HardState{Replica: v.ID, Term: 1, Commit: 1}, false)
		}
		n.work()
	}
}

// deliver lets the messages arrive that are on their way now and fit.
func (tr *trace) deliver(fits func(*letter) bool) {
	var now []letter
	tr.mail = slices.DeleteFunc(tr.mail, func(l letter) bool {
		if fits(&l) {
			now = append(now, l)
			return true
		}
		return false
	})
	for i := range now {
		tr.arrive(&now[i])
	}
}

// arrive shows a message and what follows from it at the receiver. Heartbeats and repeated acknowledgements are shown only if something follows.
func (tr *trace) arrive(l *letter) {
	n := tr.nodes[l.to-1]
	sent := len(tr.mail)
	effects := tr.during(func() {
		n.receive(l)
		n.work()
		if l.asksForVote() && len(tr.mail) == sent {
			why := "it has a leader"
			if n.parts[l.group] == nil {
				why = "it has no replica yet"
			}
			n.say("does not answer: %s", why)
			n.tell()
		}
	})
	text := tr.text(l)
	way := way{l.from, l.to, l.group}
	if effects == "" && (l.routine() || tr.acks[way] == text) {
		return
	}
	if l.acknowledges() {
		tr.acks[way] = text
	}
	fmt.Fprintf(&tr.out, "%d->%d  %s\n%s", l.from, l.to, text, effects)
}

// during returns what f would add to the output.
func (tr *trace) during(f func()) string {
	before := tr.out.String()
	tr.out.Reset()
	f()
	text := tr.out.String()
	tr.out.Reset()
	tr.out.WriteString(before)
	return text
}

func (tr *trace) stabilize() {
	for len(tr.mail) > 0 {
		tr.deliver(func(*letter) bool { return true })
	}
}

// elect makes a node the leader, and shows only the result.
func (tr *trace) elect(n *traced) {
	tr.during(func() {
		n.campaign()
		tr.stabilize()
	})
	tr.status()
}

func (tr *trace) drop(fits func(*letter) bool) {
	tr.mail = slices.DeleteFunc(tr.mail, func(l letter) bool {
		if fits(&l) {
			tr.lost(&l)
			return true
		}
		return false
	})
}

func (tr *trace) unreachable(l *letter) bool { return tr.nodes[l.from-1].cut || tr.nodes[l.to-1].cut }

// lost shows a lost message, if the same one was not lost before.
func (tr *trace) lost(l *letter) {
	line := fmt.Sprintf("%d->%d  LOST: %s\n", l.from, l.to, tr.text(l))
	if !l.routine() && !tr.missed[line] {
		tr.missed[line] = true
		tr.out.WriteString(line)
	}
}

// wait lets time pass, and all messages arrive.
func (tr *trace) wait(ms int64) {
	for began := tr.now; tr.now < began+ms; {
		tr.now += traceTickMs
		events := tr.during(func() {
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

// propose writes key=value.
func (n *traced) propose(text string) {
	key, value, _ := strings.Cut(text, "=")
	group := uint32(testGroup)
	if ring.Slot([]byte(key)) >= splitSlot && n.parts[newGroup] != nil {
		group = newGroup
	}
	n.submit(group, text, putEntry(key, value))
}

// The command split gives the slots from splitSlot on to newGroup. The key "zoe" is there, "ada" is not.
const (
	splitSlot = ring.Slots / 2
	newGroup  = testGroup + 1
)

func (n *traced) split() {
	n.submit(testGroup, "split", command.AppendSplit(command.Begin(nil), command.Split{At: splitSlot, Into: newGroup - 1}))
	n.work()
}

func (n *traced) submit(group uint32, name string, entry []byte) {
	n.names[string(entry[command.HeaderBytes:])] = name
	command.SetTimestamp(entry, n.now)
	if c := (client{n, name}); !n.host().Propose(Proposal{Group: group, Entry: entry, Waiter: c}) {
		c.Failed(ErrNotLeader)
	}
}
