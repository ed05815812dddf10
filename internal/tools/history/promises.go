package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// Names of the promises in reports.
const (
	promiseLinearizable = "linearizable"
	promiseObject       = "the requests to an object are linearizable"
	promiseSource       = "only what was written is read"
	promiseUnique       = "no two writes have the same version"
	promiseForward      = "versions never go back"
	promiseKept         = "no acknowledged write is missing at the end"
	promiseCounter      = "a counter is the sum of its increments"
	promiseSession      = "session reads show the earlier operations of their session"
	promiseBounded      = "bounded reads are not older than requested"
)

// brokenPromises checks the promises that need no search.
func brokenPromises(key string, h History, o Options) []Problem {
	h = h.ByCall()
	var out []Problem
	for _, check := range []func(History, Options) *Problem{
		checkSources, checkVersions, checkForward, checkKept, checkCounter, checkSessions, checkBounded,
	} {
		if p := check(h, o); p != nil {
			p.Key = key
			out = append(out, *p)
		}
	}
	return out
}

// broken returns a Problem with the operations that prove it.
func broken(promise string, ops []Op, format string, args ...any) *Problem {
	return &Problem{Promise: promise, Ops: ops, Text: fmt.Sprintf(format, args...)}
}

// checkSources: a read of any level must return a value that a client wrote. The write must not have
// failed, must have begun before the read ended, and must have the same version as in the read.
func checkSources(h History, _ Options) *Problem {
	writers := make(map[string][]Op)
	for _, op := range h {
		switch op.Kind {
		case Put, CompareAndPut:
			if op.Kind == Put || op.Outcome != OK || op.Found {
				writers[op.Value] = append(writers[op.Value], op)
			}
		case Increment:
			return nil // its values are sums; checkCounter and the search check them
		}
	}
	for _, read := range h {
		if read.Kind != Get || read.Outcome != OK || !read.Found {
			continue
		}
		from := writers[read.Got]
		if len(from) == 0 {
			return broken(promiseSource, []Op{read}, "nobody wrote the value that was read")
		}
		if !slices.ContainsFunc(from, func(w Op) bool { return couldShow(w, read) }) {
			return broken(promiseSource, append(slices.Clone(from), read),
				"the client that wrote this value did so later, or its write failed")
		}
	}
	return nil
}

// couldShow reports whether a read may return the value written by w.
func couldShow(w, read Op) bool {
	sameVersion := w.Outcome != OK || w.Version == 0 || read.Version == 0 || w.Version == read.Version
	return w.Outcome != Failed && w.Call <= read.Return && sameVersion
}

// written returns the version that an acknowledged write gave the key. It is 0 if the write changed nothing
// or the version is unknown.
func written(op Op) uint64 {
	if op.Outcome != OK || observes(op) {
		return 0
	}
	return op.Version
}

// shown returns the version of the entry that a successful operation has read or written, or 0 if there was
// none.
func shown(op Op) uint64 {
	if noEntry := (op.Kind == Delete || op.Kind == Get) && !op.Found; noEntry || op.Outcome != OK {
		return 0
	}
	return op.Version
}

func checkVersions(h History, _ Options) *Problem {
	writer := make(map[uint64]Op)
	for _, op := range h {
		v := written(op)
		if v == 0 {
			continue
		}
		if other, taken := writer[v]; taken {
			return broken(promiseUnique, []Op{other, op}, "both were acknowledged with version %d", v)
		}
		writer[v] = op
	}
	return nil
}

// checkForward: a linearizable read or a write must return at least the highest version that any client had
// seen before.
func checkForward(h History, _ Options) *Problem {
	ended := h.without(func(op Op) bool { return shown(op) == 0 || !op.Level.Linearizes() })
	slices.SortStableFunc(ended, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	var newest Op
	next := 0
	for _, op := range h { // in order of calls
		for next < len(ended) && ended[next].Return < op.Call {
			if shown(ended[next]) > shown(newest) {
				newest = ended[next]
			}
			next++
		}
		v := shown(op)
		minVersion := shown(newest)
		if v == 0 || minVersion == 0 || !op.Level.Linearizes() {
			continue
		}
		if v < minVersion || written(op) == minVersion {
			return broken(promiseForward, []Op{newest, op},
				"version %d was there before the call, the reply has version %d", minVersion, v)
		}
	}
	return nil
}

// finalRead returns the last linearizable read that began after all other operations had ended, except
// those with an unknown outcome.
func finalRead(h History) (Op, bool) {
	var last Op
	found := false
	for _, op := range h {
		if op.Kind == Get && op.Outcome == OK && op.Level.Linearizes() && op.Call >= last.Call {
			last = op
			found = true
		}
	}
	for _, op := range h {
		if op.Outcome != Unknown && op.Return > last.Call && op.Call < last.Call {
			return Op{}, false
		}
		if op.Kind.Writes() && op.Call > last.Call {
			return Op{}, false
		}
	}
	return last, found
}

func checkKept(h History, _ Options) *Problem {
	read, ok := finalRead(h)
	if !ok {
		return nil
	}
	var newest Op
	maybeDeleted := false
	for _, op := range h {
		if written(op) > written(newest) {
			newest = op
		}
		versionUnknown := op.Version == 0 || op.Outcome == Unknown
		if op.Kind == Delete && op.Outcome != Failed && versionUnknown {
			maybeDeleted = true
		}
	}
	v := written(newest)
	switch {
	case v == 0, !read.Found && (newest.Kind == Delete || maybeDeleted), read.Found && read.Version == 0:
		return nil
	case !read.Found:
		return broken(promiseKept, []Op{newest, read}, "the entry is missing, but no client deleted it")
	case read.Version < v:
		return broken(promiseKept, []Op{newest, read},
			"version %d was acknowledged, at the end there is version %d", v, read.Version)
	}
	return nil
}

// checkCounter checks keys that are only incremented and read.
func checkCounter(h History, _ Options) *Problem {
	read, ok := finalRead(h)
	if !ok {
		return nil
	}
	var low, high int64
	increments := []Op{}
	for _, op := range h {
		if op.Kind == Get || op.Outcome == Failed {
			continue
		}
		if op.Kind != Increment {
			return nil
		}
		increments = append(increments, op)
		switch op.Outcome {
		case OK:
			low, high = low+op.Delta, high+op.Delta
		case Unknown:
			low, high = low+min(op.Delta, 0), high+max(op.Delta, 0)
		}
	}
	if len(increments) == 0 {
		return nil
	}
	var sum int64
	if read.Found {
		var err error
		if sum, err = strconv.ParseInt(read.Got, 10, 64); err != nil {
			return broken(promiseCounter, []Op{read}, "the value of the counter is not an integer")
		}
	}
	if sum < low || sum > high {
		return broken(promiseCounter, []Op{read},
			"the sum of %d increments, acknowledged or with unknown outcome, is between %d and %d; the counter is %d",
			len(increments), low, high, sum)
	}
	return nil
}

// checkSessions: a session read must return at least the version that the same client has written or read
// before. Another client may have deleted the entry.
func checkSessions(h History, _ Options) *Problem {
	newest := make(map[int]Op)
	for _, op := range h {
		minVersion := shown(newest[op.Client])
		if op.Kind == Get && op.Level == Session && op.Outcome == OK {
			if p := notOlder(promiseSession, h, newest[op.Client], op, minVersion); p != nil {
				return p
			}
		}
		if shown(op) > minVersion {
			newest[op.Client] = op
		}
	}
	return nil
}

// notOlder compares the version of a read with the minimum version.
func notOlder(promise string, h History, known, read Op, minVersion uint64) *Problem {
	mayBeNewEnough := func(op Op) bool { return op.Found && (op.Version == 0 || op.Version >= minVersion) }
	switch {
	case minVersion == 0, mayBeNewEnough(read):
		return nil
	case read.Found:
		return broken(promise, []Op{known, read}, "it must return version %d or later, but returned %d",
			minVersion, read.Version)
	}
	for _, op := range h {
		if op.Kind != Delete || op.Outcome == Failed || op.Call > read.Return {
			continue
		}
		if op.Outcome == Unknown || mayBeNewEnough(op) {
			return nil
		}
	}
	return broken(promise, []Op{known, read},
		"it must return version %d or later, but found no entry, and no client has deleted it since", minVersion)
}

// checkBounded: a bounded read must see every write that was acknowledged longer ago than the maximum age.
func checkBounded(h History, o Options) *Problem {
	acknowledged := h.without(func(op Op) bool { return written(op) == 0 })
	slices.SortStableFunc(acknowledged, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	for i := 1; i < len(acknowledged); i++ { // from here on: the newest write of all that had ended by then
		if written(acknowledged[i]) < written(acknowledged[i-1]) {
			newest := acknowledged[i-1]
			newest.Return = acknowledged[i].Return
			acknowledged[i] = newest
		}
	}
	for _, op := range h {
		if op.Kind != Get || op.Level != Bounded || op.Outcome != OK {
			continue
		}
		since := op.Call - int64(min(op.MaxAge+o.Slack, time.Duration(math.MaxInt64/2)))
		n, _ := slices.BinarySearchFunc(acknowledged, since,
			func(w Op, t int64) int { return cmp.Compare(w.Return, t) })
		if n == 0 {
			continue
		}
		known := acknowledged[n-1]
		if p := notOlder(promiseBounded, h, known, op, written(known)); p != nil {
			return p
		}
	}
	return nil
}
