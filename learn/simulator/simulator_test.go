package simulator

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

const ruleKeep = "A node must keep its <value>."

// forgetful is a System in which each node forwards requests to the next node. The run fails if a
// node restarts after it has received a forwarded request.
type forgetful struct {
	world    *World
	received [4]bool
}

func newForgetful(w *World) System { return &forgetful{world: w} }

func (f *forgetful) Start(node int) {
	if f.received[node] {
		f.world.Fail(ruleKeep, "Node %d forgot it.", node)
	}
}
func (f *forgetful) Tick(int)                      {}
func (f *forgetful) Receive(_, to int, _ any)      { f.received[to] = true }
func (f *forgetful) Request(node int, request any) { f.world.Send(node, node%3+1, request.(string)) }
func (f *forgetful) State(int) State               { return State{} }

func randomPlan(seed uint64) Plan {
	return RandomPlan(seed, 3, 300, func(random *rand.Rand, _ int) Event {
		return Event{Nodes: []int{1 + random.IntN(3)}, Request: "<hello>"}
	})
}

func TestFind_ShrinksAFailureToItsCauses(t *testing.T) {
	// Three events suffice to break the rule: a request that is forwarded to a node, that node's
	// crash, and its restart.
	result := Find([]Plan{randomPlan(1), randomPlan(2)}, newForgetful)
	if result == nil || result.Rule != ruleKeep || len(result.Plan.Events) != 3 {
		t.Fatalf("Find() = %+v, want a failure that is shrunk to a request, a crash and a restart", result)
	}
	// The request and the rule both contain angle brackets, which the page must escape.
	page := result.HTML(result.Rule)
	if !strings.Contains(page, "&lt;hello&gt;") || strings.Contains(page, "<hello>") ||
		strings.Contains(page, "<value>") {
		t.Errorf("the page should show the message and the rule, both escaped:\n%s", page)
	}
}

func TestFind_ExplainsTheEmptyDiagramOfAFailureThatDoesNotRepeat(t *testing.T) {
	firstRun := true
	result := Find([]Plan{{Nodes: 3, Ticks: 1, Fixed: true}}, func(w *World) System {
		f := &forgetful{world: w}
		f.received[1] = firstRun // makes node 1 fail when it starts
		firstRun = false
		return f
	})
	if result == nil || !strings.Contains(result.HTML(result.Rule), "the diagram shows no steps") {
		t.Errorf("Find() = %+v, want a failure whose page explains why it shows no steps", result)
	}
}

func TestFind_FoldsALongHistoryAndALongPause(t *testing.T) {
	result := Find([]Plan{{Nodes: 3, Ticks: 2 * Long, Calm: 1, Fixed: true, Events: []Event{
		Repeat("node 1 is greeted", 1, "hello").Event(1),
		{At: Long, Kind: Crash, Nodes: []int{2}},
	}}}, newForgetful)
	if result == nil || result.Rule != ruleKeep {
		t.Fatalf("Find() = %+v, want a failure when node 2 restarts", result)
	}
	story := result.Story(1000)
	if strings.Count(story, "\n") > 20 || !strings.Contains(story, "goes on for 1197 more ticks") ||
		!strings.Contains(story, "1102 ticks pass") {
		t.Errorf("the story should be short, and fold both stretches:\n%s", story)
	}
}

func TestRun_IsDeterminedByThePlan(t *testing.T) {
	story := func(seed uint64) string { return Run(randomPlan(seed), newForgetful).Story(1000) }
	if first := story(1); first != story(1) || first == story(2) {
		t.Error("Run() must produce identical traces for the same seed, and different traces for different seeds")
	}
}

func TestRun_DeliversNothingAcrossAPartition(t *testing.T) {
	var system *forgetful
	Run(Plan{Nodes: 3, Ticks: 5, Events: []Event{
		{At: 1, Kind: Cut, Nodes: []int{1}},
		{At: 1, Kind: Request, Nodes: []int{1, 2, 3}, Request: "hello"},
	}}, func(w *World) System {
		system = &forgetful{world: w}
		return system
	})
	// Node 1 is isolated, so only the message from node 2 to node 3 arrives.
	if want := [4]bool{3: true}; system.received != want {
		t.Errorf("the nodes that received a message are %v, want %v", system.received, want)
	}
}

func TestRun_ReportsWhereANodePanics(t *testing.T) {
	// forgetful.Request asserts that the request is a string, so the integer 7 makes it panic.
	plan := Plan{Nodes: 3, Ticks: 1, Events: []Event{{At: 1, Kind: Request, Nodes: []int{1}, Request: 7}}}
	result := Run(plan, newForgetful)
	if result.Rule != RuleNoPanic || !strings.Contains(result.Detail, "simulator_test.go:") {
		t.Errorf("Run() reported %q (%s), want a panic with its source location", result.Rule, result.Detail)
	}
}

// broadcaster is a System in which a node forwards each request to all other nodes.
type broadcaster struct{ forgetful }

func (*broadcaster) Start(int)             {}
func (*broadcaster) Receive(int, int, any) {}
func (b *broadcaster) Request(node int, request any) {
	for _, peer := range allNodes(b.world.Nodes()) {
		if peer != node {
			b.world.Send(node, peer, request)
		}
	}
}

// This test parses the arrows of a broadcast from the SVG output, and checks that they cross each
// lane at visibly different heights.
func TestSVG_KeepsTheArrowsOfABroadcastApart(t *testing.T) {
	for _, sender := range allNodes(5) {
		plan := Plan{Nodes: 5, Ticks: 2, Events: []Event{{At: 1, Kind: Request, Nodes: []int{sender}}}}
		svg := Run(plan, func(w *World) System { return &broadcaster{forgetful{world: w}} }).SVG()
		paths := strings.Split(svg, `class="message" d="`)[1:]
		if len(paths) != 4 {
			t.Fatalf("node %d has %d arrows, want 4", sender, len(paths))
		}
		onLane := map[int][]float64{}
		for _, path := range paths {
			// Each arrow is a quadratic Bézier curve from (x1, y1) to (x2, y2), with control point
			// (cx, cy).
			var x1, y1, cx, cy, x2, y2 float64
			if _, err := fmt.Sscanf(path, "M%f %fQ%f %f %f %f", &x1, &y1, &cx, &cy, &x2, &y2); err != nil {
				t.Fatal(err)
			}
			for _, node := range allNodes(5) {
				// Compute the height at which the curve meets this node's lane, skipping the
				// sender's lane and lanes that the arrow does not reach.
				fraction := (float64(laneX(node)) - x1) / (x2 - x1)
				if fraction <= 0 || fraction > 1 {
					continue
				}
				y := y1 + 2*fraction*(cy-y1) + fraction*fraction*(y1-2*cy+y2)
				for _, other := range onLane[node] {
					// Seven pixels is the diameter of a dot in the diagram.
					if gap := math.Abs(y - other); gap < 7 {
						t.Errorf("two arrows from node %d are %.0f pixels apart at node %d, want at least 7",
							sender, gap, node)
					}
				}
				onLane[node] = append(onLane[node], y)
			}
		}
	}
}
