package simulator

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// These limits bound the running time of shrink. The cost of a run is its number of ticks, plus
// requestCost for each request of a workload.
const (
	maxShrinkRuns = 300
	maxShrinkCost = 400_000
	requestCost   = 3
)

// Result is the outcome of a run.
type Result struct {
	Plan   Plan
	Rule   string // the rule that was broken, or "" if the run passed
	Detail string // a description of how the rule was broken
	Before int    // the number of events in the plan before it was shrunk

	end   int // the tick in which the run was stopped
	cost  int
	trace []step
	namer Namer // nil if the nodes have no names
}

// Find runs the plans in order until one fails, and returns that failure after shrinking it. It
// returns nil if all runs pass.
//
// The search and the shrinking run without tracing. Only the final plan is repeated in order to
// record the trace that the diagram is drawn from. If that run does not break the
// same rule, the code under test is not deterministic, and Find returns the original failure
// without a trace. Report still writes failure.html in that case, with the rule and its description
// but no steps in the diagram.
func Find(plans []Plan, build Build) *Result {
	for _, plan := range plans {
		failure := check(plan, build)
		if failure.Rule == "" {
			continue
		}
		result := retrace(shrink(failure, build), build)
		if result.Rule != failure.Rule {
			result = failure
			result.Detail += " Repeating the run produced a different result, so the diagram shows no " +
				"steps. Does your code depend on a clock, a goroutine, a global variable, its own random " +
				"numbers, or map iteration order?"
		}
		result.Before = len(plan.Events)
		return result
	}
	return nil
}

// shrink returns a simpler run that breaks the same rule as failure. It first tries to remove
// progressively smaller groups of events, as in delta debugging (Zeller and Hildebrandt, 2002), and
// then shortens the pauses between the remaining events.
func shrink(failure *Result, build Build) *Result {
	best := failure.Plan
	end := failure.end
	runs, cost := 0, 0
	// try runs a candidate plan and reports whether it breaks the same rule. If so, the plan
	// becomes the new best, without the events that come after the failure.
	try := func(plan Plan) bool {
		runs++
		if runs > maxShrinkRuns || cost > maxShrinkCost {
			return false
		}
		result := check(plan, build)
		cost += result.cost
		if result.Rule != failure.Rule {
			return false
		}
		best = plan
		end = result.end
		best.Events = slices.DeleteFunc(slices.Clone(plan.Events), func(e Event) bool { return e.At > result.end })
		return true
	}
	// A fixed plan must not be shrunk, because it illustrates a specific scenario or its checks
	// depend on all of its events.
	if best.Fixed {
		return failure
	}
	// Cut off the rest of an endurance run, which every candidate that passes would have to sit out.
	if best.Ticks-end > Long/2 {
		best.Ticks = end
	}
	// Rerun the original plan, only to remove the events that come after the failure.
	try(best)
	for size := max(1, len(best.Events)); size > 0; size /= 2 {
		for i := 0; i < len(best.Events); {
			plan := best
			plan.Events = slices.Delete(slices.Clone(best.Events), i, min(i+size, len(best.Events)))
			// After a successful removal, the next group has moved to index i.
			if !try(plan) {
				i += size
			}
		}
	}
	for i := 0; i <= len(best.Events); i++ {
		for pauseBefore(best, i) > 1 {
			if !try(halvePause(best, i)) {
				break
			}
		}
	}
	return &Result{Plan: best, end: end}
}

// pauseBefore returns the number of ticks between event i and the previous event. If i is past the
// last event, it returns the number of ticks from the last event to the calm period. That is the
// final part of a run, after plan.Ticks, in which all nodes are up and the network is reliable.
func pauseBefore(plan Plan, i int) int {
	from := 0
	to := plan.Ticks
	if i > 0 {
		from = plan.Events[i-1].At
	}
	if i < len(plan.Events) {
		to = plan.Events[i].At
	}
	return to - from
}

// halvePause returns a copy of plan in which the pause before event i is half as long.
func halvePause(plan Plan, i int) Plan {
	ticks := pauseBefore(plan, i) / 2
	plan.Ticks -= ticks
	plan.Events = slices.Clone(plan.Events)
	for ; i < len(plan.Events); i++ {
		plan.Events[i].At -= ticks
	}
	return plan
}

// T is the subset of testing.T that Report uses.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Report fails a test with a description of the broken rule, and writes the diagram to failure.html
// in the current directory. It does nothing if result is nil or the run passed.
func Report(t T, result *Result) {
	t.Helper()
	if result == nil || result.Rule == "" {
		return
	}
	diagram, err := result.Save("failure.html", result.Rule)
	if err != nil {
		diagram = fmt.Sprint("could not be written: ", err)
	}
	t.Fatalf("\nBroken rule: %s\n\n%s\n\n%s The run ends like this:\n%s\nDiagram: %s",
		result.Rule, result.Detail, result.origin(), result.Story(12), diagram)
}

// Save writes the diagram to the named file and returns a URL that a browser can open.
func (r *Result) Save(name, title string) (address string, err error) {
	path, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return "file://" + filepath.ToSlash(path), os.WriteFile(path, []byte(r.HTML(title)), 0o644)
}

// origin returns a sentence that describes the plan's seed and size.
func (r *Result) origin() string {
	text := fmt.Sprintf("Seed %d, with %d nodes", r.Plan.Seed, r.Plan.Nodes)
	if r.Plan.Nodes == 1 {
		text = "One node without a cluster"
	}
	if r.Before > len(r.Plan.Events) {
		text += fmt.Sprintf(", shrunk from %d faults and requests to %d", r.Before, len(r.Plan.Events))
	}
	return text + "."
}
