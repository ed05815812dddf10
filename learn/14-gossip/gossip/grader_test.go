package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file grades replica.go, the exercise of step 14. The exercise is a leaderless store whose
// nodes gossip: on every tick, each node sends its whole state to a peer, which merges it and
// replies with its own. The store has three kinds of values:
//   - Set and Last keep the write with the highest timestamp.
//   - Put and Get keep all concurrent versions. Get also returns a version vector, which counts the
//     known writes from each node. A Put that passes this vector replaces exactly those writes.
//   - Add and Count implement a counter.
//
// The grader runs the student's nodes in the simulator under random plans, which are schedules of
// client requests and faults. After every event, it compares the node's values with the writes that
// have reached that node, and reports the first rule that is broken.

// TestMain runs the tests under a watchdog. If the student's code loops forever or deadlocks, the
// watchdog prints where it is stuck and exits, instead of waiting for the test timeout.
func TestMain(m *testing.M) { hang.Main(m) }

const (
	ruleTick  = "On each tick, a node must send its state to exactly one other node, and not as a reply."
	ruleReply = "A node must respond to gossip with exactly one reply to its sender."
	ruleQuiet = "A node must not respond to a reply, and must not send anything when it handles a " +
		"client's request."
	rulePeers = "Over time, a node must gossip with every other node, so that updates can get around " +
		"any broken link."
	ruleLast      = "Of all the writes that a node has received, the one with the highest timestamp must win."
	ruleTie       = "Of two writes with the same timestamp, the one from the node with the higher ID must win."
	ruleKeep      = "A version must be kept until it is replaced by a client that had seen it."
	ruleReplace   = "A version must be removed permanently once the node receives a write whose client had seen it."
	ruleOnce      = "Get must return each version only once, no matter how often the node has received it."
	ruleVector    = "The vector from Get must cover exactly those writes to the key that the node knows about."
	ruleCount     = "A counter must include the node's own additions and subtractions immediately."
	ruleMerge     = "A merge must count each counter update exactly once, no matter how late or how often it arrives."
	ruleInvention = "A node must return only values that a client wrote to that key."
)

// This test grades the four parts in the order in which the page presents them, and stops at the
// first failure.
func TestReplica_FollowsTheRules(t *testing.T) {
	for _, p := range parts {
		passed := t.Run(p.name, func(t *testing.T) {
			simulator.Report(t, p.find(func(n *Node) replica { return n }, simulator.Longest))
		})
		if !passed {
			return
		}
	}
}

// replica is the set of methods that the student writes.
type replica interface {
	Tick()
	Receive(Message)
	Set(key, value string, now int)
	Get(key string) ([]string, Vector)
	Put(key, value string, seen Vector)
	Add(key string, delta int)
	Count(key string) int
}

// A part is one section of the exercise. It defines the requests to generate and how to check their
// results.
type part struct {
	name    string
	verb    string // the method that writes
	request func(random *rand.Rand, number int) request
	check   func(g *grader, node int, key string) (shown string)
}

var parts = []part{
	// The first part has no requests and no values to check. It tests only who sends messages to
	// whom.
	{name: "1_gossip"},
	{"2_last_write_wins", "Set", func(random *rand.Rand, number int) request {
		// Clocks are coarse and disagree with each other, so timestamps can repeat and run
		// backward.
		return request{verb: "Set", amount: 1 + number/4 + random.IntN(3)}
	}, (*grader).checkLast},
	{"3_versions", "Put", func(random *rand.Rand, _ int) request {
		verb := []string{"Get", "Put"}[random.IntN(2)]
		return request{verb: verb, client: []string{"Ana", "Ben"}[random.IntN(2)]}
	}, (*grader).checkVersions},
	{"4_counter", "Add", func(random *rand.Rand, _ int) request {
		// The delta is between -5 and 9, so both additions and subtractions occur.
		return request{verb: "Add", amount: random.IntN(15) - 5}
	}, (*grader).checkCount},
}

var keys = []string{"x", "y"}

// find runs the part under a series of random plans, followed by endurance runs up to the length
// longest. It returns the first failure, or nil if all runs pass. wrap selects the implementation
// under test, which lets solutions_test.go substitute its own.
func (p part) find(wrap func(*Node) replica, longest int) *simulator.Result {
	var plans []simulator.Plan
	// Run six plans of 120 ticks for each cluster size from three to five nodes.
	for seed := range 18 {
		nodes := 3 + seed%3
		plan := simulator.RandomPlan(uint64(seed+1), nodes, 120, func(random *rand.Rand, number int) simulator.Event {
			if p.request == nil {
				return simulator.Event{} // addressed to no node, so it does nothing
			}
			r := p.request(random, number)
			r.key = keys[random.IntN(5)/4] // Most requests contend for the first key.
			r.value = fmt.Sprint("v", number)
			return simulator.Event{Nodes: []int{1 + random.IntN(nodes)}, Request: r}
		})
		plan.Calm = p.calm()
		plans = append(plans, plan)
	}
	// Repeat the first plans with writes that all have the same value.
	for _, plan := range plans[:6] {
		plans = append(plans, plan.Rewrite(func(content any) any {
			r, _ := content.(request)
			r.value = "v"
			return r
		}))
	}
	for _, length := range simulator.Lengths(longest) {
		plans = append(plans, p.endurance(length)...)
	}
	return simulator.Find(plans, func(w *simulator.World) simulator.System {
		return &grader{
			world: w, part: p, wrap: wrap, nodes: map[int]*watchedNode{}, reads: map[[2]string]lastRead{},
			stamps: map[[2]int]bool{},
		}
	})
}

// calm returns the number of fault-free ticks at the end of a run.
func (p part) calm() int {
	if p.request == nil {
		// With this many ticks, the chance that a random choice never picks one of four peers is
		// below 1e-12.
		return 100
	}
	return 8
}

// endurance returns plans with a long outage or a long history. It omits those that are too slow at
// the given length.
func (p part) endurance(length int) (plans []simulator.Plan) {
	// write sends the requests that make up write number i. A Put follows a Get if replaces is set.
	write := func(send func(int, any), node, i int, replaces bool) {
		if p.request == nil {
			return
		}
		client := []string{1: "Ana", 2: "Ben", 3: "Cy"}[node]
		r := request{verb: p.verb, client: client, key: keys[0], value: fmt.Sprint("v", i), amount: i}
		if r.verb == "Put" && replaces {
			send(node, request{verb: "Get", client: r.client, key: r.key})
		}
		send(node, r)
	}
	// add appends a plan in which all three nodes write, before and after the given events. These
	// happen in tick 10, and are followed by a pause.
	add := func(pause int, events ...simulator.Event) {
		plan := simulator.Plan{Nodes: 3, Ticks: 12 + pause, Calm: p.calm()}
		at := func(tick int) func(int, any) {
			return func(node int, r any) {
				event := simulator.Event{At: tick, Kind: simulator.Request, Nodes: []int{node}, Request: r}
				plan.Events = append(plan.Events, event)
			}
		}
		for node := 1; node <= plan.Nodes; node++ {
			write(at(1), node, node, false)
		}
		for _, event := range events {
			event.At = 10
			plan.Events = append(plan.Events, event)
		}
		restart := simulator.Event{At: 10 + pause, Kind: simulator.Restart, Nodes: []int{1, 2, 3}}
		plan.Events = append(plan.Events, restart)
		write(at(10+pause), 3, 4, false)
		write(at(11+pause), 1, 5+pause, true)
		plans = append(plans, plan)
	}
	crash := func(nodes ...int) simulator.Event { return simulator.Event{Kind: simulator.Crash, Nodes: nodes} }
	history := func(text string, replaces bool) simulator.Event {
		return simulator.Workload{Text: text, Round: func(round int, send func(int, any)) {
			write(send, 1, 4+round, replaces)
		}}.Event(0)
	}
	add(length, crash(2, 3))
	if length > simulator.Longer {
		return plans
	}
	// Node 3 returns with writes that the others have long since replaced.
	add(length, crash(3), history("node 1 accepts a write in every tick", true))
	// Merging many siblings takes quadratic time, so this plan is short and is not shrunk.
	if p.verb == "Put" && length <= simulator.Long {
		add(min(length, maxSiblings), crash(2, 3), history("node 1 accepts a concurrent write in every tick", false))
		plans[len(plans)-1].Fixed = true
	}
	return plans
}

const (
	maxSiblings = 260
	maxChecked  = 30 // the number of writes up to which an endurance run is checked after every step
)

// request is a client operation in a plan. Its verb is the name of the method to call.
type request struct {
	verb, client, key, value string
	amount                   int // the timestamp of a Set, or the delta of an Add
}

func (r request) String() string {
	switch r.verb {
	case "Set":
		return fmt.Sprintf("Set %s = %s with timestamp %d", r.key, r.value, r.amount)
	case "Add":
		return fmt.Sprintf("Add %+d to %s", r.amount, r.key)
	case "Put":
		return fmt.Sprintf("%s: Put %s = %s", r.client, r.key, r.value)
	}
	return fmt.Sprintf("%s: Get %s", r.client, r.key)
}

// writeSet is a set of writes. Messages carry a node's whole state, so anyone who knows a write also
// knows the earlier writes of the same node. The set therefore holds a count for each node.
type writeSet [maxNodes + 1]int

const maxNodes = 5

func (s writeSet) has(w *write) bool { return w.serial <= s[w.node] }

func (s writeSet) union(other writeSet) writeSet {
	for node := range s {
		s[node] = max(s[node], other[node])
	}
	return s
}

// write is a Set, Put or Add that a node has accepted.
type write struct {
	request
	node     int
	serial   int      // 1 for the node's first write to any key, 2 for its second, and so on
	replaced writeSet // for a Put, the writes that its client had seen
}

// lastRead is what a client remembers from its last Get of a key.
type lastRead struct {
	seen  Vector
	known writeSet
}

// envelope wraps a message with the set of writes that its sender knew about.
type envelope struct {
	Message
	known writeSet
}

// watchedNode is a node under test, together with the grader's knowledge about it.
type watchedNode struct {
	*Node
	replica replica
	known   writeSet // the writes that the node has accepted or received through gossip
	// replacedSoFar holds, for each of the node's own writes and each key, everything that the node's
	// writes up to that one have replaced.
	replacedSoFar [][2]writeSet
	peers         map[int]bool
	shown         [2]string // the text that the diagram shows for each key
}

// grader tracks which writes have reached each node. That set alone determines what the node must
// return, so the grader can check every node after every step without implementing a merge itself.
type grader struct {
	world  *simulator.World
	part   part
	wrap   func(*Node) replica
	nodes  map[int]*watchedNode
	writes []write
	stamps map[[2]int]bool        // the timestamps that have been used, by node
	reads  map[[2]string]lastRead // keyed by client and key
	sent   []Message              // messages sent in the current step

	requested bool // whether the last step was a request rather than a message
}

// Start creates a node on its first start. After a crash, the node keeps its state, as if that
// state were on disk.
func (g *grader) Start(id int) {
	if g.nodes[id] != nil {
		return
	}
	n := &watchedNode{peers: map[int]bool{}}
	n.Node = NewNode(id, g.world.Nodes(), g.world.Rand(id), func(m Message) {
		g.sent = append(g.sent, m)
		g.world.Send(id, m.To, envelope{m, n.known})
	})
	n.replica = g.wrap(n.Node)
	g.nodes[id] = n
}

func (g *grader) Tick(id int) {
	g.sent = nil
	g.nodes[id].replica.Tick()
	if len(g.sent) != 1 || g.sent[0].To == id || g.sent[0].IsReply {
		g.world.Fail(ruleTick, "In Tick, node %d sent %s.", id, g.describeSent())
		return
	}
	if g.world.Calm() > 0 {
		g.nodes[id].peers[g.sent[0].To] = true
	}
}

func (g *grader) Receive(from, id int, message any) {
	n := g.nodes[id]
	e := message.(envelope)
	g.sent = nil
	g.requested = false
	e.State = e.State.Clone() // The network may deliver the message again.
	// A message carries the sender's whole state, so the receiver now knows every write that the
	// sender knew.
	n.known = n.known.union(e.known)
	n.replica.Receive(e.Message)
	replied := len(g.sent) == 1 && g.sent[0].To == from && g.sent[0].IsReply
	if e.IsReply && len(g.sent) > 0 {
		g.world.Fail(ruleQuiet, "Node %d received a reply, and sent %s.", id, g.describeSent())
	} else if !e.IsReply && !replied {
		g.world.Fail(ruleReply, "Node %d received gossip from node %d, and sent %s.", id, from, g.describeSent())
	}
	g.check(id)
}

func (g *grader) Request(id int, content any) {
	n := g.nodes[id]
	r := content.(request)
	// Check the node first, so that the request is not blamed for what the node has forgotten.
	g.requested = false
	g.check(id)
	g.sent = nil
	g.requested = true
	last := g.reads[[2]string{r.client, r.key}]
	// Skip the request if its node has already used its timestamp, in which case the winner would be
	// undefined.
	stamp := [2]int{id, r.amount}
	if r.verb == "Set" && g.stamps[stamp] {
		g.world.Note("the grader skips this request")
		return
	}
	if r.verb != "Get" {
		n.known[id]++
		g.writes = append(g.writes, write{r, id, n.known[id], last.known})
		var replaced [2]writeSet
		if len(n.replacedSoFar) > 0 {
			replaced = n.replacedSoFar[len(n.replacedSoFar)-1]
		}
		k := slices.Index(keys, r.key)
		replaced[k] = replaced[k].union(last.known)
		n.replacedSoFar = append(n.replacedSoFar, replaced)
	}
	switch r.verb {
	case "Set":
		g.stamps[stamp] = true
		n.replica.Set(r.key, r.value, r.amount)
	case "Add":
		n.replica.Add(r.key, r.amount)
	case "Put":
		if g.world.Tracing() {
			g.world.Note("with the vector %s", describeVector(last.seen))
		}
		n.replica.Put(r.key, r.value, maps.Clone(last.seen))
	case "Get":
		values, seen := n.replica.Get(r.key)
		if g.world.Tracing() {
			g.world.Note("returns %v and the vector %s", slices.Sorted(slices.Values(values)), describeVector(seen))
		}
		g.reads[[2]string{r.client, r.key}] = lastRead{maps.Clone(seen), n.known.union(g.replaced(n.known, r.key))}
	}
	if len(g.sent) > 0 {
		g.world.Fail(ruleQuiet, "In %s, node %d sent %s.", r.verb, id, g.describeSent())
	}
	g.check(id)
}

func (g *grader) State(id int) simulator.State {
	return simulator.State{Text: g.nodes[id].shown[0], Detail: g.nodes[id].shown[1]}
}

// Finish checks that each node has gossiped with all its peers. Together with the checks after each
// step, this ensures that the nodes converge.
func (g *grader) Finish() {
	for id := 1; g.part.request == nil && id <= g.world.Nodes(); id++ {
		if peers := g.nodes[id].peers; len(peers) < g.world.Nodes()-1 {
			g.world.Fail(rulePeers, "In the %d ticks since the last fault, node %d gossiped only with nodes %v.",
				g.world.Calm(), id, slices.Sorted(maps.Keys(peers)))
		}
	}
}

// check runs the current part's check on every key of a node, and updates the text for the diagram.
// It skips the middle of an endurance run, because each check goes through all writes.
func (g *grader) check(id int) {
	if g.part.check == nil || (g.world.Enduring() && len(g.writes) > maxChecked) {
		return
	}
	for i, key := range keys {
		if shown := g.part.check(g, id, key); len(g.received(id, key)) > 0 {
			g.nodes[id].shown[i] = key + " = " + shown
		}
	}
}

// received returns the writes to key that have reached node id.
func (g *grader) received(id int, key string) []*write {
	var writes []*write
	known := g.nodes[id].known
	for i := range g.writes {
		if w := &g.writes[i]; w.key == key && known.has(w) {
			writes = append(writes, w)
		}
	}
	return writes
}

// replaced returns the writes that the writes to key in known have replaced. The result is
// meaningful only for that key.
func (g *grader) replaced(known writeSet, key string) (all writeSet) {
	for node, count := range known {
		if count > 0 {
			all = all.union(g.nodes[node].replacedSoFar[count-1][slices.Index(keys, key)])
		}
	}
	return all
}

// writeOf returns the latest write with the given key and value, or nil if there is none.
func (g *grader) writeOf(key, value string) *write {
	for i := len(g.writes) - 1; i >= 0; i-- {
		if w := &g.writes[i]; w.key == key && w.value == value {
			return w
		}
	}
	return nil
}

// checkLast checks that the node returns the write with the highest timestamp and node ID among
// those that it has received. Like the other checks, it returns the node's value for the diagram.
func (g *grader) checkLast(id int, key string) string {
	want := &write{}
	for _, w := range g.received(id, key) {
		if cmp.Or(w.amount-want.amount, w.node-want.node) > 0 {
			want = w
		}
	}
	got := g.nodes[id].Last(key)
	describe := func(w *write) string { return fmt.Sprintf("%s (timestamp %d, node %d)", w.value, w.amount, w.node) }
	// The value alone does not identify a write, so an outdated timestamp can hide behind it.
	stored := g.nodes[id].State.Timestamped[key]
	actual := &write{request: request{value: got, amount: stored.Time}, node: stored.Node}
	switch {
	case got == want.value && stored.Time >= want.amount:
	case got == "":
		g.world.Fail(ruleLast, "Node %d has no value for %s, but it has received %s.", id, key, describe(want))
	case g.writeOf(key, got) == nil:
		g.world.Fail(ruleInvention, "Node %d has %s = %q.", id, key, got)
	default:
		rule := ruleLast
		if actual.amount == want.amount {
			rule = ruleTie
		}
		g.world.Fail(rule, "Node %d has %s = %s, but it has received %s.", id, key, describe(actual), describe(want))
	}
	return got
}

// checkVersions checks that Get returns exactly the received writes that no other received write
// replaces, and that its vector covers the key's whole known history.
func (g *grader) checkVersions(id int, key string) string {
	got, seen := g.nodes[id].replica.Get(key)
	got = slices.Sorted(slices.Values(got))
	actual := func() string { return fmt.Sprintf("Node %d has %s = %v", id, key, abbreviate(got)) }
	received := g.received(id, key)
	replaced := g.replaced(g.nodes[id].known, key)
	returned := map[string]int{}
	for _, value := range got {
		returned[value]++
	}
	// Different versions can have the same value, so count the versions of each value.
	remaining := map[string]int{}
	for _, w := range received {
		if replaced.has(w) {
			continue
		}
		remaining[w.value]++
		if returned[w.value] == 0 {
			g.world.Fail(ruleKeep,
				"%s. It has received %s, which %s wrote on node %d, and has not received any write "+
					"that replaces it.%s",
				actual(), w.value, w.client, w.node, g.lossHint(id, key, *w))
			break
		}
	}
	for _, value := range got {
		if returned[value] <= remaining[value] {
			continue
		}
		old := g.writeOf(key, value)
		by := slices.IndexFunc(received, func(w *write) bool { return old != nil && w.replaced.has(old) })
		switch {
		case remaining[value] > 0:
			g.world.Fail(ruleOnce, "%s.", actual())
		case by < 0:
			g.world.Fail(ruleInvention, "%s.", actual())
		default:
			g.world.Fail(ruleReplace, "%s, but %s had already seen %s when writing %s.",
				actual(), received[by].client, value, received[by].value)
		}
		break
	}

	// Each node numbers its writes to a key consecutively, so the vector must hold the number of
	// known writes from each node.
	want := Vector{}
	history := g.nodes[id].known.union(replaced)
	for i := range g.writes {
		if w := &g.writes[i]; w.key == key && history.has(w) {
			want[w.node]++
		}
	}
	for node := 1; node <= g.world.Nodes(); node++ {
		if seen[node] != want[node] {
			g.world.Fail(ruleVector, "%s, and Get returns the vector %s; want %s. Replaced writes count "+
				"too, and each node numbers its writes to a key 1, 2, 3 and so on.",
				actual(), describeVector(seen), describeVector(want))
		}
	}
	return strings.Join(abbreviate(got), " ")
}

// lossHint suggests the most likely reason why a write was lost. It returns "" if it has no
// suggestion.
func (g *grader) lossHint(id int, key string, lost write) string {
	if newest := g.writes[len(g.writes)-1]; newest == lost && lost.node == id && len(g.received(id, key)) > 1 {
		return " Was it given a number that this node had already used?"
	} else if g.requested && newest != lost {
		return " A Put replaces only the writes that the client's vector covers, even if the node knows " +
			"about others or accepted them itself."
	}
	return ""
}

// checkCount checks that the counter equals the sum of the updates that the node has received.
func (g *grader) checkCount(id int, key string) string {
	got, want := g.nodes[id].replica.Count(key), 0
	received := g.received(id, key)
	for _, w := range received {
		want += w.amount
	}
	if got != want {
		var changes []string
		for _, w := range received {
			changes = append(changes, fmt.Sprintf("%+d on node %d", w.amount, w.node))
		}
		rule := ruleMerge
		hint := " A merge can tell which copy of a number is newer only if that number never decreases."
		if g.requested {
			rule = ruleCount
			hint = ""
		}
		g.world.Fail(rule, "Node %d has %s = %d; want %d. Updates that it has received: %s.%s", id, key, got, want,
			cmp.Or(strings.Join(abbreviate(changes), ", "), "none"), hint)
	}
	return fmt.Sprint(got)
}

func (g *grader) describeSent() string {
	var texts []string
	for _, m := range g.sent {
		receiver := fmt.Sprint("node ", m.To)
		if m.To == m.From {
			receiver = "itself"
		}
		texts = append(texts, fmt.Sprintf("%v (to %s)", m, receiver))
	}
	return cmp.Or(strings.Join(texts, " and "), "nothing")
}

// abbreviate replaces the middle of a long list with the number of omitted items.
func abbreviate(items []string) []string {
	const kept = 6
	if len(items) <= 3*kept {
		return items
	}
	omitted := fmt.Sprintf("(%d more)", len(items)-2*kept)
	return slices.Concat(items[:kept], []string{omitted}, items[len(items)-kept:])
}

func describeVector(v Vector) string {
	return "{" + strings.Trim(fmt.Sprint(map[int]int(v)), "map[]") + "}"
}
