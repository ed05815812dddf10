package simulator

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/hang"
)

// The rules that apply to every system.
const (
	RuleNoPanic = "A node must not panic, no matter which messages arrive or in what order."
	RuleNoFlood = "Nodes must not flood the network by responding to every message with more messages."
)

const (
	maxInFlight = 5000 // in messages
	maxDelay    = 25   // in ticks, on an unreliable network
)

// System is the system under test. It contains all the nodes of a run and checks their behavior. If
// it also has a Finish() method, the simulator calls that method at the end of any run that has not
// already failed or been stopped.
type System interface {
	Start(node int) // called at the start of the run and after each crash
	Tick(node int)
	Receive(from, to int, message any)
	Request(node int, request any)
	State(node int) State
}

// State describes a node in the diagram. Text and Detail should each be at most about 20 characters
// long.
type State struct {
	Text, Detail string
	Leader       bool
}

// Build creates a new system for one run.
type Build func(*World) System

// World simulates the clock and the network for one run. A System uses it to send messages,
// annotate the diagram, and report a broken rule.
type World struct {
	plan   Plan
	system System
	result *Result
	now    int
	ended  bool

	nodes      []host // indexed by node ID; element 0 is unused
	unreliable bool
	disturbed  bool             // whether there has been a Disturb event since the network was last reliable
	due        map[int][]packet // messages in flight, keyed by arrival tick
	inFlight   int
	sent       []uint64 // how many messages each link has carried in this tick

	lastEvent int       // the tick of the latest event, or of the start of the calm period
	workload  *Workload // nil unless the latest event started one

	failsAt  int // the tick in which the run is known to fail; 0 disables folding
	unfoldAt int // the tick in which tracing resumes after a fold

	tracing bool
	steps   int // the number of calls into the system so far
	current int // the trace index of the step that is executing
}

// host holds the simulator's state for one node.
type host struct {
	up, isolated bool
	random       *rand.Rand
	leadsSince   int // the value of World.steps when the node became a leader, or 0 if it is not one
	state        State
}

// packet is a message in flight.
type packet struct {
	from, to int
	message  any
	cause    int // the index of the step that sent it
}

// Run executes a plan and records a trace for the diagram.
func Run(plan Plan, build Build) *Result { return (&World{plan: plan, tracing: true}).run(build) }

// check executes a plan without recording a trace.
func check(plan Plan, build Build) *Result { return (&World{plan: plan}).run(build) }

// retrace repeats a failed run, and records a trace in which long pauses are folded.
func retrace(failure *Result, build Build) *Result {
	return (&World{plan: failure.Plan, tracing: true, failsAt: failure.end}).run(build)
}

func (w *World) run(build Build) *Result {
	plan := w.plan
	w.result = &Result{Plan: plan}
	w.nodes = make([]host, plan.Nodes+1)
	w.due = map[int][]packet{}
	w.sent = make([]uint64, len(w.nodes)*len(w.nodes))
	for node := range w.nodes {
		w.nodes[node].random = rand.New(rand.NewPCG(mix(plan.Seed), mix(uint64(node))))
	}
	w.system = build(w)
	w.result.namer, _ = w.system.(Namer)
	w.runTicks()
	return w.result
}

// runTicks is the simulator's main loop. It reports a panic in the system as a violation of
// RuleNoPanic.
func (w *World) runTicks() {
	defer func() {
		if reason := recover(); reason != nil {
			w.Fail(RuleNoPanic, "%v, at %s.", reason, panicSite())
		}
	}()
	all := allNodes(w.plan.Nodes)
	w.execute(Event{Kind: Restart, Nodes: all})
	events := w.plan.Events
	for !w.ended && w.now < w.plan.Ticks+w.plan.Calm {
		hang.Progress()
		w.now++
		w.result.cost++
		clear(w.sent)
		w.fold(events)
		for ; len(events) > 0 && events[0].At <= w.now && w.Calm() == 0; events = events[1:] {
			w.execute(events[0])
		}
		if w.Calm() == 1 {
			w.execute(Event{Kind: Heal})
			w.execute(Event{Kind: Reliable})
			w.execute(Event{Kind: Restart, Nodes: all})
		}
		if w.workload != nil {
			w.work()
		}
		w.deliver()
		for _, node := range all {
			if w.Up(node) {
				w.call(step{node: node, kind: tickStep}, func() { w.system.Tick(node) })
			}
		}
	}
	if system, ok := w.system.(interface{ Finish() }); ok {
		w.call(step{kind: eventStep, content: "the run ends"}, system.Finish)
	}
}

// panicSite returns the file and line of the innermost call outside the standard library that led
// to the current panic.
func panicSite() string {
	callers := make([]uintptr, 32)
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers)])
	for {
		frame, more := frames.Next()
		// Only import paths outside the standard library begin with a domain name, such as
		// github.com.
		firstElement, _, hasPath := strings.Cut(frame.Function, "/")
		if outsideStandardLibrary := hasPath && strings.Contains(firstElement, "."); outsideStandardLibrary || !more {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
	}
}

// call runs f as one step of the system, and records the step and the node's resulting state. It
// does nothing if the run has ended.
func (w *World) call(s step, f func()) {
	if w.ended {
		return
	}
	w.steps++
	if w.tracing {
		s.tick = w.now
		s.state = w.nodes[s.node].state
		w.current = len(w.result.trace)
		w.result.trace = append(w.result.trace, s)
	}
	f()
	if s.node == 0 {
		return
	}
	h := &w.nodes[s.node]
	state := State{Text: crashed}
	if h.up {
		state = w.system.State(s.node)
	}
	if !state.Leader {
		h.leadsSince = 0
	} else if h.leadsSince == 0 {
		h.leadsSince = w.steps
	}
	if w.tracing {
		w.result.trace[w.current].state = state
		w.result.trace[w.current].changed = state != h.state
		h.state = state
	}
}

// resolve replaces the Leader placeholder in nodes with the current leader's ID, or removes it if
// there is no leader. It also removes duplicates.
func (w *World) resolve(nodes []int) (resolved []int) {
	for _, node := range nodes {
		if node == Leader {
			node = 0
			for i, h := range w.nodes {
				// An old leader may not know that it was replaced, so choose the most recent one.
				if h.leadsSince > w.nodes[node].leadsSince {
					node = i
				}
			}
		}
		if node > 0 && !slices.Contains(resolved, node) {
			resolved = append(resolved, node)
		}
	}
	return resolved
}

// execute applies one of the plan's events.
func (w *World) execute(event Event) {
	announce := func(text string) { w.call(step{kind: eventStep, content: text}, func() {}) }
	nodes := w.resolve(event.Nodes)
	w.lastEvent = w.now
	w.workload = nil
	switch event.Kind {
	case Work:
		workload := event.Request.(Workload)
		w.workload = &workload
		announce("from now on, " + workload.Text)
	case Disturb:
		w.disturbed = true
		w.call(step{kind: eventStep, content: event.Request}, func() { w.system.Request(0, event.Request) })
	case Cut, Heal:
		wasCut := slices.ContainsFunc(w.nodes, func(h host) bool { return h.isolated })
		for node := range w.nodes {
			w.nodes[node].isolated = event.Kind == Cut && slices.Contains(nodes, node)
		}
		if event.Kind == Cut && len(nodes) > 0 {
			announce(fmt.Sprintf("the network is partitioned between %s and the others", w.result.names(nodes)))
		} else if wasCut {
			announce("the network partition heals")
		}
	case Unreliable:
		w.unreliable = true
		announce("the network starts to lose, delay and duplicate messages")
	case Reliable:
		if w.unreliable || w.disturbed {
			announce("the network is reliable again")
		}
		w.unreliable = false
		w.disturbed = false
	default:
		for _, node := range nodes {
			w.executeAt(node, event)
		}
	}
}

func (w *World) executeAt(node int, event Event) {
	h := &w.nodes[node]
	switch {
	case event.Kind == Crash && h.up:
		h.up = false
		w.call(step{node: node, kind: eventStep, content: "crashes"}, func() {})
	case event.Kind == Restart && !h.up:
		h.up = true
		w.call(step{node: node, kind: eventStep, content: "starts"}, func() { w.system.Start(node) })
	case event.Kind == Request && h.up:
		s := step{node: node, kind: requestStep, content: event.Request}
		w.call(s, func() { w.system.Request(node, event.Request) })
	}
}

// deliver delivers the messages that are due in the current tick.
func (w *World) deliver() {
	if w.inFlight == 0 {
		return
	}
	packets := w.due[w.now]
	delete(w.due, w.now)
	w.inFlight -= len(packets)
	// A node that iterates over a map sends its messages in random order. Sorting them keeps the
	// run deterministic.
	slices.SortStableFunc(packets, func(a, b packet) int { return cmp.Or(a.to-b.to, a.from-b.from) })
	for _, p := range packets {
		if !w.Up(p.to) || !w.connected(p.from, p.to) {
			w.lose(p)
			continue
		}
		s := step{node: p.to, kind: messageStep, content: p.message, from: p.from, cause: p.cause}
		w.call(s, func() { w.system.Receive(p.from, p.to, p.message) })
	}
}

func (w *World) connected(a, b int) bool { return w.nodes[a].isolated == w.nodes[b].isolated }

func (w *World) lose(p packet) {
	if w.tracing && !w.ended {
		w.result.trace[p.cause].lost = append(w.result.trace[p.cause].lost, p)
	}
}

// Send puts a message on the network. The caller must not modify the message afterward. Diagrams
// print the message with %v. If it has a Routine() bool method that returns true, they omit it
// unless it changes the receiver's state.
func (w *World) Send(from, to int, message any) {
	if to < 1 || to > w.plan.Nodes {
		w.Fail("A message must be sent to a node that exists.", "Node %d sent %v to node %d.", from, message, to)
		return
	}
	p := packet{from: from, to: to, message: message, cause: w.current}
	// Derive the message's fate from the seed, the link and the time, rather than from a shared
	// random stream. That way, removing an event during shrinking has little effect on the rest of
	// the run.
	link := from*len(w.nodes) + to
	w.sent[link]++
	// The shifts give the tick, the sender, the receiver and the message count separate bits.
	hash := mix(mix(w.plan.Seed) ^ uint64(w.now)<<32 ^ uint64(from)<<26 ^ uint64(to)<<20 ^ w.sent[link])
	percent := hash % 100
	// A long delay is between 2 and maxDelay ticks.
	longDelay := 2 + int(hash>>16%(maxDelay-1))
	switch {
	// An unreliable network loses 10% of the messages, delays 10% and duplicates 10%.
	case !w.connected(from, to), w.unreliable && percent < 10:
		w.lose(p)
	case !w.unreliable:
		w.schedule(p, 1)
	case percent < 20:
		w.schedule(p, longDelay)
	case percent < 30:
		w.schedule(p, 1)
		w.schedule(p, longDelay)
	default:
		w.schedule(p, 1+int(hash>>16%2))
	}
}

func (w *World) schedule(p packet, delay int) {
	w.due[w.now+delay] = append(w.due[w.now+delay], p)
	w.inFlight++
	if w.inFlight > maxInFlight {
		w.Fail(RuleNoFlood, "More than %d messages are in flight.", maxInFlight)
	}
}

// mix scrambles the bits of x. It is the output function of SplitMix64.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Nodes returns the number of nodes.
func (w *World) Nodes() int { return w.plan.Nodes }

// Now returns the current tick.
func (w *World) Now() int { return w.now }

// Calm returns the number of ticks since the start of the calm period, in which there are no
// faults. It returns 0 before that period.
func (w *World) Calm() int { return max(0, w.now-w.plan.Ticks) }

// Up reports whether a node is running.
func (w *World) Up(node int) bool { return w.nodes[node].up }

// Rand returns a node's source of random numbers.
func (w *World) Rand(node int) *rand.Rand { return w.nodes[node].random }

// Tracing reports whether the run is being recorded for a diagram. If it is not, System.State may
// leave Text and Detail empty.
func (w *World) Tracing() bool { return w.tracing }

// Note adds a comment to the current step in the diagram.
func (w *World) Note(format string, args ...any) {
	if w.tracing && !w.ended {
		s := &w.result.trace[w.current]
		s.notes = append(s.notes, fmt.Sprintf(format, args...))
	}
}

// Fail ends the run with a failure, unless it has already ended. rule must be a constant string,
// because shrinking compares it to recognize the same failure. The remaining arguments describe
// what happened.
func (w *World) Fail(rule, format string, args ...any) {
	if !w.ended {
		w.result.Rule = rule
		w.result.Detail = fmt.Sprintf(format, args...)
		w.Stop()
	}
}

// Stop ends the run after the current step.
func (w *World) Stop() {
	w.ended = true
	w.result.end = w.now
}
