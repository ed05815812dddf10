package main

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
)

// main checks a model of VegaDB's two-phase commit protocol. A scenario is a small set of client
// requests. By default, main tries every order of events in each scenario and expects no violation.
// A shortcut is a deliberately incorrect variant of the protocol (the value correct selects the
// real one), for which the search must find a violation. A random walk tries one random order of
// events in a random scenario.
func main() {
	only := flag.String("only", "", "run only the scenario or shortcut with this name")
	showShortcuts := flag.Bool("shortcuts", false, "print a counterexample for each shortcut")
	walks := flag.Int("random", 0, "run this many random scenarios instead of the exhaustive search")
	limit := flag.Int("limit", 30_000_000, "maximum number of states to explore per scenario")
	flag.Parse()
	ok := true
	switch {
	case *showShortcuts:
		ok = refute(os.Stdout, *only, *walks, *limit)
	case *walks > 0:
		m, res := search("", correct, *walks, 0)
		fmt.Println(describe(m, res))
		ok = res.violation == none
	default:
		for _, sc := range scenarios {
			if *only == "" || *only == sc.name {
				m, res := search(sc.name, correct, 0, *limit)
				fmt.Println(describe(m, res))
				ok = ok && res.violation == none && res.complete
			}
		}
	}
	if !ok {
		os.Exit(1)
	}
}

// search runs the given number of random walks. If walks is zero, it instead searches the named
// scenario exhaustively, visiting at most limit states.
func search(name string, short shortcut, walks, limit int) (m *model, sum result) {
	if walks == 0 {
		m = newModel(scenarioNamed(name), short)
		return m, m.exhaust(limit)
	}
	sum.complete = true
	for seed := 0; seed < walks && sum.violation == none; seed++ {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		m = newModel(randomScenario(r), short)
		m.name = fmt.Sprintf("%d random walks", seed+1)
		res := m.walk(r)
		sum.states += res.states
		sum.histories += res.histories
		sum.commits += res.commits
		sum.violation = res.violation
		sum.path = res.path
	}
	return m, sum
}

// refute writes a counterexample for the shortcut named only, or for every shortcut if only is
// empty. It reports whether it found a counterexample for each of them.
func refute(out io.Writer, only string, walks, limit int) (refuted bool) {
	refuted = true
	for _, sc := range shortcuts {
		if only == "" || only == sc.name {
			m, res := search(sc.scenario, sc.shortcut, walks, limit)
			fmt.Fprintf(out, "%s: %s\n%s\n\n", sc.name, sc.text, describe(m, res))
			refuted = refuted && res.violation != none
		}
	}
	return refuted
}

// describe formats a search result for display.
func describe(m *model, res result) string {
	if res.violation != none {
		steps := strings.Join(m.replay(res.path), "\n    ")
		return fmt.Sprintf("    %s\n  VIOLATION in scenario %s: %v", steps, m.name, res.violation)
	}
	text := fmt.Sprintf("%-16s %10d states %8d histories: no violation", m.name, res.states, res.histories)
	if res.commits > 0 {
		text += fmt.Sprintf(", %d batches committed", res.commits)
	}
	if !res.complete {
		text += ", but the search stopped at the state limit"
	}
	return text
}
