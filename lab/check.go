package lab

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// This file checks an order and translates it into the simulator's configuration.

// These limits on an order prevent a malicious link from hanging the browser.
const (
	maxNodes      = 7
	maxPeople     = 6
	maxSteps      = 1000
	maxTextRunes  = 256
	maxFaults     = 100
	maxEndMs      = 30_000
	maxFlagsCount = 64
	maxFlagsMs    = 60_000
)

// settleMs is how long a run without an explicit end continues after its last operation or fault.
// It leaves enough time for an election.
const settleMs = 2000

// plan is an order that has been checked, with its defaults filled in.
type plan struct {
	Order
	people []string // the names from the script
	config world.Config
}

// newPlan checks an order, which it does not modify.
func newPlan(o *Order) (p *plan, problems Problems) {
	p = &plan{Order: *o}
	if measures[o.Measure] == nil {
		problems.add(fieldOther, 0, fmt.Errorf("unknown measure %q", o.Measure))
	}
	if o.Flags != "" {
		p.Asides = nil
		problems.add(fieldFlags, 0, p.parseFlags())
		return p, problems
	}
	sc := *cmp.Or(o.Scenario, &world.Scenario{})
	sc.Faults = slices.Clone(sc.Faults)
	sc.Spares = o.Spares
	sc.Fsync = o.Fsync
	p.Scenario = &sc
	s, scriptProblems := parseScript(o.Script)
	p.adopt(s)
	problems = slices.Concat(problems, p.checkSettings(), scriptProblems)
	if len(s.lines)+len(scriptProblems) == 0 {
		problems.add(fieldScript, 0, errors.New("the script is empty; add at least one operation"))
	}
	if !p.hasValidSize() {
		return p, problems
	}
	for _, l := range s.lines {
		problems.add(fieldScript, l.number, p.checkLine(&l))
	}
	for i := range min(len(sc.Faults), maxFaults) {
		problems.add(fieldFaults, i+1, p.checkFault(i))
	}
	slices.SortStableFunc(problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(b.Field, a.Field), cmp.Compare(a.Line, b.Line))
	})
	return p, problems
}

// adopt completes the plan with the script's operations, and with the defaults that depend on them.
func (p *plan) adopt(s script) {
	sc := p.Scenario
	p.people = s.people
	sc.Clients = make([][]world.Step, len(s.people))
	var lastMs int64
	var firstKey, firstValue string
	usesKey := false
	for _, l := range s.lines {
		sc.Clients[l.person] = append(sc.Clients[l.person], l.Step)
		lastMs = max(lastMs, l.lastStartMs())
		usesKey = usesKey || l.Key == p.Key
		firstKey = cmp.Or(firstKey, l.Key)
		firstValue = cmp.Or(firstValue, l.Value)
	}
	if !usesKey {
		p.Key = firstKey
	}
	for i, f := range sc.Faults {
		lastMs = max(lastMs, f.AtMs+f.ForMs)
		sc.Faults[i].Text = cmp.Or(f.Text, firstValue)
	}
	sc.EndMs = cmp.Or(sc.EndMs, min(lastMs, maxEndMs-settleMs)+settleMs)
	p.config = world.Config{
		Seed:       p.Seed,
		Nodes:      p.Nodes,
		Partitions: sc.Partitions(),
		Clients:    len(sc.Clients),
		Faults:     "none",
		Features:   "none",
		Mutant:     p.Bug,
		Scenario:   sc,
	}
}

func (p *plan) hasValidSize() bool {
	return p.Nodes >= 1 && p.Spares >= 0 && p.Spares <= maxNodes-p.Nodes
}

// checkSettings checks everything except for the individual lines and faults.
func (p *plan) checkSettings() (problems Problems) {
	sc := p.Scenario
	if !p.hasValidSize() {
		problems.add(fieldNodes, 0, fmt.Errorf("a run needs 1 to %d nodes, including the spare ones", maxNodes))
	}
	problems.add(fieldNodes, 0, sc.CheckAccounts(p.Nodes))
	problems.add(fieldBug, 0, p.config.Check())
	if !slices.Contains([]string{"", "always", "everysec", "never"}, p.Fsync) {
		problems.add(fieldFsync, 0, fmt.Errorf("unknown fsync policy %q; use always, everysec or never", p.Fsync))
	}
	if n := world.CountOperations(slices.Concat(sc.Clients...)); n > maxSteps {
		problems.add(fieldScript, 0, fmt.Errorf("the script has %d operations, but the limit is %d", n, maxSteps))
	}
	if n := len(sc.Faults); n > maxFaults {
		problems.add(fieldFaults, 0, fmt.Errorf("the run has %d faults, but the limit is %d", n, maxFaults))
	}
	if sc.EndMs < 1 || sc.EndMs > maxEndMs || p.FromMs < 0 || p.FromMs >= sc.EndMs {
		problems.add(fieldOther, 0, fmt.Errorf("a run must begin and end within %d ms", maxEndMs))
	}
	if slices.ContainsFunc(p.Asides, func(a Aside) bool { return a.Person < 0 || a.Person >= len(p.people) }) {
		problems.add(fieldOther, 0, errors.New("a remark refers to a person who is not in the script"))
	}
	return problems
}

// checkNode returns an error unless the run has a node with the given name or number.
func (p *plan) checkNode(name string) error {
	count := p.Nodes + p.Spares
	if n := world.NodeNumber(name); n < 1 || n > count {
		return fmt.Errorf("there is no node “%s”; this run has %s", name,
			choose(count == 1, "only node 1", fmt.Sprint("nodes 1 to ", count)))
	}
	return nil
}

// checkLine checks that a line of the script fits the rest of the order.
func (p *plan) checkLine(l *line) error {
	hasAccounts := len(p.Scenario.Accounts) > 0
	switch {
	case l.UsesAccounts() && !hasAccounts:
		return fmt.Errorf("“%s” needs the accounts of experiment 13", l.Do)
	case hasAccounts && !l.UsesAccounts():
		return errors.New("a run with accounts supports only “transfer” and “balances”")
	case l.lastStartMs() >= p.Scenario.EndMs:
		return fmt.Errorf("the operation would start after the run has ended, at %d ms", p.Scenario.EndMs)
	case l.Node > p.Nodes:
		return p.checkNode(fmt.Sprint(l.Node))
	}
	return nil
}

// checkFault checks the fault with the given index.
func (p *plan) checkFault(index int) error {
	faults := p.Scenario.Faults
	f := faults[index]
	node := world.NodeNumber(f.Node)
	hasPeer := f.What == "link" || f.What == "split"
	isCommand := f.What == "join" || f.What == "remove"
	joinsAgain := slices.ContainsFunc(faults[:index], func(other world.ScheduledFault) bool {
		return other.What == "join" && world.NodeNumber(other.Node) == node
	})
	switch {
	case !slices.Contains(world.FaultKinds(), f.What):
		return fmt.Errorf("“%s” is not a fault; use one of %s", f.What, strings.Join(world.FaultKinds(), ", "))
	case f.AtMs < 0 || f.AtMs >= p.Scenario.EndMs:
		return fmt.Errorf("the fault must start between 0 ms and the end of the run, at %d ms", p.Scenario.EndMs)
	case f.ForMs < 0 || f.ForMs > maxEndMs:
		return fmt.Errorf("the fault must end after it starts, and within %d ms", maxEndMs)
	case f.Finish && (f.What != "link" || f.ForMs != 0):
		return errors.New("only a broken link without an end can wait for a FINISH")
	case isCommand && f.ForMs != 0:
		return errors.New("joining or removing a node does not have a duration")
	case f.Node == "all" && (hasPeer || isCommand):
		return errors.New("this fault needs a single node")
	case f.Node != "all" && p.checkNode(f.Node) != nil:
		return p.checkNode(f.Node)
	case p.Nodes+p.Spares == 1 && (hasPeer || isCommand || f.What == "isolate"):
		return errors.New("this fault needs a cluster of several nodes")
	case f.What == "join" && (node <= p.Nodes || joinsAgain):
		return errors.New("only a spare node can join the cluster, and only once")
	case f.What == "flip" && f.Text == "":
		return errors.New("a bit flip needs a text to look for in the log")
	case !hasPeer && f.Peer != "":
		return errors.New("this fault does not take a second node")
	case hasPeer && world.NodeNumber(f.Peer) == node:
		return errors.New("this fault needs two different nodes")
	case hasPeer:
		return p.checkNode(f.Peer)
	}
	return nil
}

// parseFlags sets the simulator's configuration from p.Flags.
func (p *plan) parseFlags() error {
	c := &p.config
	p.Scenario = nil
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	// Register the simulator's own flags, so that Parse fills in c.
	c.Bind(fs)
	fs.Uint64Var(&c.Seed, "seed", 0, "")
	if err := fs.Parse(strings.Fields(p.Flags)); err != nil {
		return err
	}
	switch {
	case fs.NArg() > 0:
		return fmt.Errorf("“%s” is not a flag", fs.Arg(0))
	case min(c.Nodes, c.MaxNodes, c.Partitions, c.Clients, c.Keys, c.SafetyMs, c.LivenessMs, c.OutageMs) < 0:
		return errors.New("a count or a duration must not be negative")
	case max(c.Nodes, c.MaxNodes) > maxNodes, max(c.Partitions, c.Clients, c.Keys) > maxFlagsCount,
		max(c.SafetyMs, c.LivenessMs, c.OutageMs) > maxFlagsMs:
		return fmt.Errorf("the flags exceed the limits of %d nodes, %d partitions, clients or keys, and %d ms",
			maxNodes, maxFlagsCount, maxFlagsMs)
	}
	// Record the run's events, from which the story is built.
	c.Observe = true
	return c.Check()
}
