package history

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Options are the limits of a check. The zero value has defaults for all.
type Options struct {
	// Timeout is the time limit for the search of one key. Default 30 s.
	Timeout time.Duration
	// Steps is the maximum number of steps for the search of one key. Unlike Timeout it does not depend on
	// the machine's speed. Default 20 million.
	Steps int
	// Memory is the maximum memory for the visited states of one search, in bytes. Default 1 GiB.
	Memory int
	// Slack is added to the maximum age of a bounded read, because clocks are not exact. Default 0.
	Slack time.Duration
	// MinimiseTime is the time limit for shrinking each illegal history. Default 10 s; negative: do not
	// shrink.
	MinimiseTime time.Duration
}

func (o Options) withDefaults() Options {
	o.Timeout = cmp.Or(o.Timeout, 30*time.Second)
	o.Steps = cmp.Or(o.Steps, 20_000_000)
	o.Memory = cmp.Or(o.Memory, 1<<30)
	o.MinimiseTime = cmp.Or(o.MinimiseTime, 10*time.Second)
	return o
}

// maxProblems is the maximum number of problems that are shrunk and reported. A broken store usually fails
// on every key.
const maxProblems = 8

// Check checks whether the store kept its promises in a history.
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
	for _, judged := range judgeKeys(keys, o) {
		if judged.verdict == Undecided {
			r.Undecided = append(r.Undecided, judged.key)
		}
		r.Problems = append(r.Problems, judged.problems...)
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
		if p := &r.Problems[i]; p.Promise == promiseLinearizable && o.MinimiseTime > 0 {
			p.Start, p.Ops = minimise(p.Ops, o)
		}
	}
	return r
}

// judged is the result for one key.
type judged struct {
	key      string
	verdict  Verdict // result of the search
	problems []Problem
}

// judgeKeys checks the keys in order, several at the same time.
func judgeKeys(keys map[string]History, o Options) []judged {
	names := slices.Sorted(maps.Keys(keys))
	out := make([]judged, len(names))
	var wg sync.WaitGroup
	turns := make(chan struct{}, runtime.GOMAXPROCS(0))
	for i, name := range names {
		turns <- struct{}{}
		wg.Go(func() {
			out[i] = judgeKey(name, keys[name], o)
			<-turns
		})
	}
	wg.Wait()
	return out
}

func judgeKey(key string, h History, o Options) judged {
	j := judged{key: key, verdict: search(h, State{}, o)}
	j.problems = brokenPromises(key, h, o)
	if j.verdict == Illegal {
		j.problems = append(j.problems, Problem{
			Promise: promiseLinearizable, Key: key, Ops: h,
			Text: "no order of these operations, each between its call and its reply, explains all the replies",
		})
	}
	return j
}
