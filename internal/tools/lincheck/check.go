package lincheck

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Options limits the resources that a check may use. Fields that are left zero take their default
// values.
type Options struct {
	// Timeout limits how long the search may run for each key. The default is 30 seconds.
	Timeout time.Duration
	// Steps limits the number of search steps for each key. Unlike Timeout, it does not depend on
	// the speed of the machine. The default is 20 million.
	Steps int
	// Memory limits the memory, in bytes, that one search may use to store visited states. The
	// default is 1 GiB.
	Memory int
	// Slack is added to the maximum age of bounded reads to allow for clock inaccuracy. The default
	// is zero.
	Slack time.Duration
	// MinimizeTime limits the time spent shrinking each illegal history. The default is 10 seconds.
	// A negative value disables shrinking.
	MinimizeTime time.Duration
}

func (o Options) withDefaults() Options {
	o.Timeout = cmp.Or(o.Timeout, 30*time.Second)
	o.Steps = cmp.Or(o.Steps, 20_000_000)
	o.Memory = cmp.Or(o.Memory, 1<<30)
	o.MinimizeTime = cmp.Or(o.MinimizeTime, 10*time.Second)
	return o
}

// maxProblems is the maximum number of problems that Check shrinks and reports. A broken store
// usually fails on every key, so further problems add little information.
const maxProblems = 8

// Check verifies that h, a record of concurrent operations and their replies, satisfies the store's
// consistency guarantees, which reports call promises. It checks each key independently, because a
// history is linearizable exactly if the history of every key is.
//
// For each key, Check searches for an order of the operations that respects real time and explains
// every reply. The search can take exponential time, so it stops at the limits in o. The verdict is
// Illegal if any key has a problem, Undecided if there is no problem but a search reached a limit,
// and Legal otherwise. A history that is not linearizable is shrunk to the few operations that
// demonstrate the problem.
func Check(h History, o Options) Report {
	o = o.withDefaults()
	keys := h.ByKey()
	r := Report{Verdict: Legal, Keys: len(keys), Ops: len(h)}
	for _, op := range h {
		switch op.Outcome {
		case OK:
			r.OK++
		case Failed:
			r.Failed++
		default:
			r.Unknown++
		}
	}
	for _, result := range checkKeys(keys, o) {
		if result.verdict == Undecided {
			r.Undecided = append(r.Undecided, result.key)
		}
		r.Problems = append(r.Problems, result.problems...)
	}
	switch {
	case len(r.Problems) > 0:
		r.Verdict = Illegal
	case len(r.Undecided) > 0:
		r.Verdict = Undecided
	}
	if len(r.Problems) > maxProblems {
		r.MoreProblems = len(r.Problems) - maxProblems
		r.Problems = r.Problems[:maxProblems]
	}
	for i := range r.Problems {
		if p := &r.Problems[i]; p.Promise == promiseLinearizable && o.MinimizeTime > 0 {
			p.Start, p.Ops = minimize(p.Ops, o)
		}
	}
	return r
}

// keyResult is the result of checking one key.
type keyResult struct {
	key      string
	verdict  Verdict // result of the linearizability search
	problems []Problem
}

// checkKeys checks up to GOMAXPROCS keys concurrently and returns the results sorted by key.
func checkKeys(keys map[string]History, o Options) []keyResult {
	names := slices.Sorted(maps.Keys(keys))
	out := make([]keyResult, len(names))
	var wg sync.WaitGroup
	sem := make(chan struct{}, runtime.GOMAXPROCS(0))
	for i, name := range names {
		sem <- struct{}{}
		wg.Go(func() {
			out[i] = checkKey(name, keys[name], o)
			<-sem
		})
	}
	wg.Wait()
	return out
}

// checkKey runs the linearizability search on the history of one key, starting from a key with no
// entry. It also runs the checks that work without a search (brokenPromises), such as that every
// value read was written and that versions never decrease.
func checkKey(key string, h History, o Options) keyResult {
	result := keyResult{key: key, verdict: search(h, State{}, o)}
	result.problems = brokenPromises(key, h, o)
	if result.verdict == Illegal {
		result.problems = append(result.problems, Problem{
			Promise: promiseLinearizable, Key: key, Ops: h,
			Text: "no ordering of these operations is consistent with both their timing and their replies",
		})
	}
	return result
}
