package gossip

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file tests the grader in grader_test.go. The grader must accept a correct solution that
// differs from the reference solution, and must name the right rule for each bug that is injected
// into it.
//
// The exercise is a leaderless store, graded in four parts: (1) exchanging state with peers, (2)
// last-write-wins values, (3) concurrent versions of a key, also called siblings, and (4) counters.
// parts[i].find simulates the given implementation under random faults, and returns the first
// broken rule or nil.
//
// In part 3, a version is identified by the Node that accepted it and its Number among that node's
// writes to the key. Its Seen vector lists what the writer had read: a version with Seen[2] = 3
// replaces node 2's first three writes.

// mistakes lists the bugs that can be switched on in the alternative solution below. For each one,
// the grader must report the rule that it breaks.
var mistakes = []struct {
	part       int
	number     int // the rule's number on the page
	name, rule string
}{
	// The columns are the part of the exercise, the rule's number in README.md, the bug and the
	// expected verdict. For example, this bug must be caught in part 1 as a violation of rule 1,
	// and reported as ruleTick.
	{1, 1, "gossips with itself", ruleTick},
	{1, 1, "broadcasts", ruleTick},
	{1, 1, "always chooses its neighbor", rulePeers},
	{1, 1, "gives up on silent peers", rulePeers},
	{1, 2, "never replies", ruleReply},
	{1, 2, "responds to replies", ruleQuiet},

	{2, 2, "sends a write immediately", ruleQuiet},
	{2, 3, "ignores the state in a reply", ruleLast},
	{2, 4, "takes the value that arrived last", ruleLast},
	{2, 4, "lets its own write win", ruleLast},
	{2, 4, "skips a write of the current value", ruleLast},
	{2, 5, "does not break ties", ruleTie},
	{2, 5, "lets the lower ID win", ruleTie},

	{3, 6, "replaces all versions in Put", ruleKeep},
	{3, 6, "takes a node's later write as newer", ruleKeep},
	{3, 6, "keeps replaced versions in a merge", ruleReplace},
	{3, 6, "compares with > instead of >=", ruleReplace},
	{3, 6, "keeps only 100 siblings", ruleKeep},
	{3, 7, "keeps duplicates", ruleOnce},
	{3, 7, "returns only one sibling", ruleKeep},
	{3, 8, "leaves replaced writes out of a vector", ruleVector},
	{3, 9, "numbers a write from the client's vector", ruleKeep},
	{3, 9, "reuses the number of a replaced write", ruleKeep},
	{3, 9, "writes to a nil vector", simulator.RuleNoPanic},

	{4, 10, "adds the totals in a merge", ruleMerge},
	{4, 10, "overwrites the totals in a merge", ruleMerge},
	{4, 10, "subtracts from the total that was added", ruleMerge},
	{4, 10, "lets counters expire", ruleMerge},
	{4, 10, "gets the sign of a subtraction wrong", ruleCount},
}

func TestMistakes_CoverEveryRuleOfThePage(t *testing.T) {
	covered := map[string]bool{}
	for _, m := range mistakes {
		covered[fmt.Sprint(m.number)] = true
	}
	page, err := os.ReadFile("../README.md")
	// The rules are the numbered list items in the README. rule[0] is the whole line, and rule[1]
	// is its number.
	rules := regexp.MustCompile(`(?m)^(\d+)\. .*`).FindAllStringSubmatch(string(page), -1)
	if len(rules) == 0 {
		t.Fatalf("found no rules on the page (read error: %v)", err)
	}
	for _, rule := range rules {
		if !covered[rule[1]] {
			t.Errorf("no mistake covers rule %s", rule[0])
		}
	}
}

// altNode is an alternative solution with a different design. It picks its peers round-robin,
// replies before it merges, and merges whole sets of versions rather than one version at a time.
// Its mistake field names the entry of mistakes to enable, and is empty for the correct version.
type altNode struct {
	node     *Node
	mistake  string
	peer     int
	silence  int  // ticks since the last message
	isolated bool // whether the silence has ever been long
}

// Tick gossips with the next node in ID order, wrapping around from Nodes to 1 and skipping this
// node.
func (o *altNode) Tick() {
	n := o.node
	o.peer = o.peer%n.Nodes + 1
	if o.peer == n.ID && o.mistake != "gossips with itself" {
		o.peer = o.peer%n.Nodes + 1
	}
	o.silence++
	o.isolated = o.isolated || o.silence > 110
	if o.isolated && o.mistake == "lets counters expire" {
		clear(n.State.Counters)
	}
	if o.mistake == "always chooses its neighbor" || (o.isolated && o.mistake == "gives up on silent peers") {
		o.peer = n.ID%n.Nodes + 1
	}
	for peer := 1; peer <= n.Nodes; peer++ {
		if peer == o.peer || (o.mistake == "broadcasts" && peer != n.ID) {
			n.send(peer, false)
		}
	}
}

func (o *altNode) Receive(m Message) {
	o.silence = 0
	if (!m.IsReply || o.mistake == "responds to replies") && o.mistake != "never replies" {
		o.node.send(m.From, true)
	}
	if m.IsReply && o.mistake == "ignores the state in a reply" {
		return
	}
	for key, theirs := range m.State.Timestamped {
		o.mergeTimestamped(key, theirs, o.mistake == "takes the value that arrived last")
	}
	for key, theirs := range m.State.Versions {
		o.mergeVersions(key, theirs, o.mistake == "keeps replaced versions in a merge")
	}
	for key, theirs := range m.State.Counters {
		ours := o.counter(key)
		o.mergeTotals(ours.Added, theirs.Added)
		o.mergeTotals(ours.Subtracted, theirs.Subtracted)
	}
}

func (o *altNode) Set(key, value string, now int) {
	if o.mistake == "skips a write of the current value" && o.node.Last(key) == value {
		return
	}
	o.mergeTimestamped(key, Timestamped{value, now, o.node.ID}, o.mistake == "lets its own write win")
	if o.mistake == "sends a write immediately" {
		o.Tick()
	}
}

// mergeTimestamped stores w if it wins against the key's current value, or if force is set.
func (o *altNode) mergeTimestamped(key string, w Timestamped, force bool) {
	old := o.node.State.Timestamped[key]
	winsTie := w.Time == old.Time && w.Node > old.Node && o.mistake != "does not break ties"
	if o.mistake == "lets the lower ID win" {
		winsTie = w.Time == old.Time && w.Node < old.Node
	}
	if force || w.Time > old.Time || winsTie {
		o.node.State.Timestamped[key] = w
	}
}

func (o *altNode) Get(key string) (values []string, seen Vector) {
	seen = Vector{}
	for _, v := range o.node.State.Versions[key] {
		values = append(values, v.Value)
		for node := 1; node <= o.node.Nodes && o.mistake != "leaves replaced writes out of a vector"; node++ {
			seen[node] = max(seen[node], v.Seen[node])
		}
		seen[v.Node] = max(seen[v.Node], v.Number)
	}
	if o.mistake == "returns only one sibling" {
		values = values[:min(1, len(values))]
	}
	return values, seen
}

func (o *altNode) Put(key, value string, seen Vector) {
	_, known := o.Get(key)
	switch o.mistake {
	case "replaces all versions in Put":
		seen = maps.Clone(known)
	case "numbers a write from the client's vector":
		known = seen
	case "reuses the number of a replaced write":
		clear(known)
		for _, v := range o.node.State.Versions[key] {
			known[v.Node] = max(known[v.Node], v.Number)
		}
	case "writes to a nil vector":
		// This assignment panics if the client has not read the key, because seen is then nil.
		seen[o.node.ID] = min(seen[o.node.ID], known[o.node.ID])
	}
	// The fields are Value, Node, Number and Seen. The write gets this node's next number for the
	// key.
	o.mergeVersions(key, []Version{{value, o.node.ID, known[o.node.ID] + 1, seen}}, false)
}

// mergeVersions adds more to the key's versions, and then removes duplicates and replaced versions.
func (o *altNode) mergeVersions(key string, more []Version, keepReplaced bool) {
	all := slices.Concat(o.node.State.Versions[key], more)
	var kept []Version
	for _, v := range all {
		replaced := slices.ContainsFunc(all, func(w Version) bool {
			if o.mistake == "compares with > instead of >=" {
				return w.Seen[v.Node] > v.Number
			}
			isLater := o.mistake == "takes a node's later write as newer" && w.Node == v.Node && w.Number > v.Number
			return isLater || w.Seen[v.Node] >= v.Number
		})
		duplicate := slices.ContainsFunc(kept, func(w Version) bool { return w.Node == v.Node && w.Number == v.Number })
		if (!replaced || keepReplaced) && (!duplicate || o.mistake == "keeps duplicates") {
			kept = append(kept, v)
		}
	}
	if o.mistake == "keeps only 100 siblings" {
		kept = kept[:min(len(kept), 100)]
	}
	o.node.State.Versions[key] = kept
}

func (o *altNode) counter(key string) Counter {
	if _, ok := o.node.State.Counters[key]; !ok {
		o.node.State.Counters[key] = Counter{Vector{}, Vector{}}
	}
	return o.node.State.Counters[key]
}

func (o *altNode) mergeTotals(ours, theirs Vector) {
	for node, total := range theirs {
		switch {
		case o.mistake == "adds the totals in a merge":
			ours[node] += total
		case o.mistake == "overwrites the totals in a merge" || total > ours[node]:
			ours[node] = total
		}
	}
}

func (o *altNode) Add(key string, delta int) {
	switch c := o.counter(key); {
	case delta > 0 || o.mistake == "subtracts from the total that was added":
		c.Added[o.node.ID] += delta
	case o.mistake == "gets the sign of a subtraction wrong":
		c.Subtracted[o.node.ID] += delta
	default:
		c.Subtracted[o.node.ID] -= delta
	}
}

func (o *altNode) Count(key string) (total int) {
	for _, added := range o.node.State.Counters[key].Added {
		total += added
	}
	for _, subtracted := range o.node.State.Counters[key].Subtracted {
		total -= subtracted
	}
	return total
}
