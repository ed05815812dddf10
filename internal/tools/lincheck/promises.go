package lincheck

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// This file checks the consistency guarantees, called promises, that can be verified directly from
// the versions and timestamps in one key's history. These checks need no linearizability search, so
// they work even if the search gives up, and they also cover reads at weaker consistency levels.
//
// A version is a number that the store assigns to each write, and that increases with every write
// to a key. An operation runs from its Call time to its Return time. Its outcome is OK
// (acknowledged), Failed (certainly not executed), or Unknown (it may take effect at any later
// time, or never).

// These are the names under which the consistency guarantees appear in reports.
const (
	promiseLinearizable = "linearizable"
	promiseObject       = "requests to an object are linearizable"
	promiseSource       = "reads return only values that were written"
	promiseUnique       = "no two writes have the same version"
	promiseMonotonic    = "versions never decrease"
	promiseDurable      = "no acknowledged write is missing at the end"
	promiseCounter      = "a counter is the sum of its increments"
	promiseSession      = "session reads reflect the session's earlier operations"
	promiseBounded      = "bounded reads are no staler than requested"
)

// brokenPromises runs the checks that do not require a search on the history of one key. It returns
// at most one Problem per check.
func brokenPromises(key string, h History, o Options) []Problem {
	h = h.ByCall()
	var out []Problem
	for _, check := range []func(History, Options) *Problem{
		checkSources, checkVersions, checkMonotonic, checkDurable, checkCounter, checkSessions, checkBounded,
	} {
		if p := check(h, o); p != nil {
			p.Key = key
			out = append(out, *p)
		}
	}
	return out
}

// newProblem returns a Problem for the given promise, with ops as the evidence.
func newProblem(promise string, ops []Op, format string, args ...any) *Problem {
	return &Problem{Promise: promise, Ops: ops, Text: fmt.Sprintf(format, args...)}
}

// checkSources verifies that every read, at any level, returned a value that some client wrote. The
// write must not have failed, must have started before the read returned, and must have the version
// that the read reported.
func checkSources(h History, _ Options) *Problem {
	writers := make(map[string][]Op)
	for _, op := range h {
		switch op.Kind {
		case Put, CompareAndPut:
			if op.Kind == Put || op.Outcome != OK || op.Found {
				writers[op.Value] = append(writers[op.Value], op)
			}
		case Increment:
			// A counter's values are sums rather than written values. They are verified by
			// checkCounter and by the search.
			return nil
		}
	}
	for _, read := range h {
		if read.Kind != Get || read.Outcome != OK || !read.Found {
			continue
		}
		from := writers[read.Got]
		if len(from) == 0 {
			return newProblem(promiseSource, []Op{read}, "no client wrote the value that was read")
		}
		if !slices.ContainsFunc(from, func(w Op) bool { return couldReturn(w, read) }) {
			return newProblem(promiseSource, append(slices.Clone(from), read),
				"every write of this value failed, started after the read, or has a different version")
		}
	}
	return nil
}

// couldReturn reports whether read could have returned the value written by w.
func couldReturn(w, read Op) bool {
	sameVersion := w.Outcome != OK || w.Version == 0 || read.Version == 0 || w.Version == read.Version
	return w.Outcome != Failed && w.Call <= read.Return && sameVersion
}

// writtenVersion returns the version that an acknowledged write assigned to the key. It returns 0
// if the write changed nothing or its version is unknown.
func writtenVersion(op Op) uint64 {
	if op.Outcome != OK || isReadOnly(op) {
		return 0
	}
	return op.Version
}

// seenVersion returns the version of the entry that op read or wrote. It returns 0 if op did not
// succeed or found no entry.
func seenVersion(op Op) uint64 {
	if noEntry := (op.Kind == Delete || op.Kind == Get) && !op.Found; noEntry || op.Outcome != OK {
		return 0
	}
	return op.Version
}

// checkVersions verifies that no two acknowledged writes have the same version.
func checkVersions(h History, _ Options) *Problem {
	writer := make(map[uint64]Op)
	for _, op := range h {
		v := writtenVersion(op)
		if v == 0 {
			continue
		}
		if other, taken := writer[v]; taken {
			return newProblem(promiseUnique, []Op{other, op}, "both were acknowledged with version %d", v)
		}
		writer[v] = op
	}
	return nil
}

// checkMonotonic verifies that versions never decrease in real time. A linearizable read must
// return at least the highest version seen by any write or linearizable read that completed before
// its call, and a write must return a higher version than that.
func checkMonotonic(h History, _ Options) *Problem {
	completed := h.without(func(op Op) bool { return seenVersion(op) == 0 || !op.Level.Linearizes() })
	slices.SortStableFunc(completed, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	var newest Op
	next := 0
	for _, op := range h { // in call order
		for next < len(completed) && completed[next].Return < op.Call {
			if seenVersion(completed[next]) > seenVersion(newest) {
				newest = completed[next]
			}
			next++
		}
		v := seenVersion(op)
		minVersion := seenVersion(newest)
		if v == 0 || minVersion == 0 || !op.Level.Linearizes() {
			continue
		}
		// A read may repeat minVersion, but a write must exceed it.
		if v < minVersion || writtenVersion(op) == minVersion {
			return newProblem(promiseMonotonic, []Op{newest, op},
				"version %d existed before the call, but the reply has version %d", minVersion, v)
		}
	}
	return nil
}

// finalRead returns the last successful linearizable read, provided that it reflects the final
// state of the key. It returns false if a write started after that read, or if an earlier operation
// with a known outcome was still in flight when the read started.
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

// checkDurable verifies that the final read reflects the newest acknowledged write, or a later one.
func checkDurable(h History, _ Options) *Problem {
	read, ok := finalRead(h)
	if !ok {
		return nil
	}
	var newest Op
	maybeDeleted := false
	for _, op := range h {
		if writtenVersion(op) > writtenVersion(newest) {
			newest = op
		}
		versionUnknown := op.Version == 0 || op.Outcome == Unknown
		if op.Kind == Delete && op.Outcome != Failed && versionUnknown {
			maybeDeleted = true
		}
	}
	v := writtenVersion(newest)
	switch {
	// Nothing can be proved if no write has a known version, if a delete explains the missing
	// entry, or if the read has no version.
	case v == 0, !read.Found && (newest.Kind == Delete || maybeDeleted), read.Found && read.Version == 0:
		return nil
	case !read.Found:
		return newProblem(promiseDurable, []Op{newest, read}, "the entry is missing, but no client deleted it")
	case read.Version < v:
		return newProblem(promiseDurable, []Op{newest, read},
			"version %d was acknowledged, but the final version is %d", v, read.Version)
	}
	return nil
}

// checkCounter verifies that the final value of a counter equals the sum of its acknowledged
// increments, plus at most the increments whose outcome is unknown. It skips keys that have other
// kinds of writes.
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
			return newProblem(promiseCounter, []Op{read}, "the counter's value is not an integer")
		}
	}
	if sum < low || sum > high {
		return newProblem(promiseCounter, []Op{read},
			"%d increments were acknowledged or have an unknown outcome, so their sum is between %d and "+
				"%d, but the counter is %d",
			len(increments), low, high, sum)
	}
	return nil
}

// checkSessions verifies that each session read returns at least the highest version that the same
// client previously wrote or read. The read may also find no entry if the key could have been
// deleted since.
func checkSessions(h History, _ Options) *Problem {
	newest := make(map[int]Op)
	for _, op := range h {
		minVersion := seenVersion(newest[op.Client])
		if op.Kind == Get && op.Level == Session && op.Outcome == OK {
			if p := checkNotOlder(promiseSession, h, newest[op.Client], op, minVersion); p != nil {
				return p
			}
		}
		if seenVersion(op) > minVersion {
			newest[op.Client] = op
		}
	}
	return nil
}

// checkNotOlder returns a Problem if read saw a state older than minVersion, which is the version
// established by the operation known. A read that found no entry is acceptable if a sufficiently
// recent delete explains it.
func checkNotOlder(promise string, h History, known, read Op, minVersion uint64) *Problem {
	mayBeNewEnough := func(op Op) bool { return op.Found && (op.Version == 0 || op.Version >= minVersion) }
	switch {
	case minVersion == 0, mayBeNewEnough(read):
		return nil
	case read.Found:
		return newProblem(promise, []Op{known, read},
			"the read must return version %d or later, but returned version %d",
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
	return newProblem(promise, []Op{known, read},
		"the read must return version %d or later, but found no entry, and no client has "+
			"deleted the key since", minVersion)
}

// checkBounded verifies that each bounded read reflects every write that was acknowledged more than
// MaxAge (plus o.Slack) before the read started.
func checkBounded(h History, o Options) *Problem {
	acknowledged := h.without(func(op Op) bool { return writtenVersion(op) == 0 })
	slices.SortStableFunc(acknowledged, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	// Turn the list into a running maximum, so that each element is the newest write among all
	// those that had returned by that time.
	for i := 1; i < len(acknowledged); i++ {
		if writtenVersion(acknowledged[i]) < writtenVersion(acknowledged[i-1]) {
			newest := acknowledged[i-1]
			newest.Return = acknowledged[i].Return
			acknowledged[i] = newest
		}
	}
	for _, op := range h {
		if op.Kind != Get || op.Level != Bounded || op.Outcome != OK {
			continue
		}
		// The cap prevents an overflow when MaxAge is huge.
		since := op.Call - int64(min(op.MaxAge+o.Slack, time.Duration(math.MaxInt64/2)))
		n, _ := slices.BinarySearchFunc(acknowledged, since,
			func(w Op, t int64) int { return cmp.Compare(w.Return, t) })
		if n == 0 {
			continue
		}
		known := acknowledged[n-1]
		if p := checkNotOlder(promiseBounded, h, known, op, writtenVersion(known)); p != nil {
			return p
		}
	}
	return nil
}
