package lincheck

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests the linearizability search, and the code that shrinks an illegal history for
// reporting, against a simple brute-force checker. The histories are random and have at most seven
// operations, so that every order can be tried.

// brute reports whether h is linearizable from state s. It tries every order that is consistent
// with real time, with and without each operation whose outcome is unknown. It shares only the step
// function with the real search, and uses none of that search's optimizations.
func brute(h History, s State) bool {
	// Once every acknowledged operation is placed, the remaining ones may simply never take effect.
	if !slices.ContainsFunc(h, func(op Op) bool { return op.Outcome == OK }) {
		return true
	}
	for i := range h {
		if op := h[i]; op.Outcome == Failed || (op.Kind == Get && op.Outcome != OK) || !mayBeNext(h, i) {
			continue
		}
		next, ok := step(s, event{&h[i], h[i].Outcome == OK, -1})
		if ok && brute(slices.Delete(slices.Clone(h), i, i+1), next) {
			return true
		}
	}
	return false
}

// mayBeNext reports whether h[i] can be ordered first, which is the case if no other operation
// returned before it was called.
func mayBeNext(h History, i int) bool {
	return !slices.ContainsFunc(h, func(op Op) bool { return op.Outcome == OK && op.Return < h[i].Call })
}

// drawHistory generates a short random history for one key. Some replies are deliberately
// inconsistent, so that both legal and illegal histories occur. If versions is false, the replies
// carry no version numbers.
func drawHistory(t *rapid.T, kinds []Kind, versions bool) History {
	var h History
	var now int64
	var entry State
	busy := make([]int64, 3) // time at which each client becomes idle
	for n := range rapid.IntRange(1, 7).Draw(t, "operations") {
		now += rapid.Int64Range(0, 2).Draw(t, "wait")
		client := rapid.IntRange(0, len(busy)-1).Draw(t, "client")
		call := max(now, busy[client])
		op := Op{Client: client, Kind: rapid.SampledFrom(kinds).Draw(t, "kind"), Key: "k", Call: call}
		op.Return = call + rapid.Int64Range(0, 6).Draw(t, "takes")
		busy[client] = op.Return + 1
		entry = fillReply(t, &op, entry, uint64(n+1))
		// Sometimes replace the state with an arbitrary one, so that later replies may be
		// impossible.
		if rapid.IntRange(0, 9).Draw(t, "corrupt state") == 0 {
			entry = State{Present: true, Value: "1", Version: uint64(rapid.IntRange(1, n+1).Draw(t, "version"))}
		}
		// Sometimes lose a write's reply.
		if op.Kind.Writes() && rapid.IntRange(0, 2).Draw(t, "lost") == 0 {
			op.Return = Open
			op.Reply = Reply{Outcome: Unknown}
		}
		if !versions {
			op.Version = 0
		}
		h = append(h, op)
	}
	return h
}

// fillReply fills in the reply that op would receive in the state entry, and returns the resulting
// state. Occasionally it returns the old state instead, to simulate a lost write.
func fillReply(t *rapid.T, op *Op, entry State, version uint64) State {
	op.Reply = Reply{Outcome: OK, Found: entry.Present, Version: version}
	// The new value is either numeric ("3") or not ("v3"), since only a number can be incremented.
	next := State{Present: true, Value: rapid.SampledFrom([]string{"", "v"}).Draw(t, "numeric") + formatInt(int64(version)), Version: version}
	switch op.Kind {
	case Get:
		op.Got = entry.Value
		op.Version = entry.Version
		return entry
	case Delete:
		next = State{}
	case CompareAndPut:
		op.Expect = entry.Version
		if rapid.Bool().Draw(t, "mismatch") {
			op.Found = false
			op.Version = entry.Version
			// Any version that has not been assigned yet would do.
			op.Expect = version + 3
			return entry
		}
		op.Value = next.Value
		op.Found = true
	case Increment:
		op.Delta = rapid.Int64Range(1, 2).Draw(t, "delta")
		sum, ok := entry.plus(op.Delta)
		if !ok {
			sum = 1
		}
		op.Sum = sum
		next.Value = formatInt(sum)
	default:
		op.Value = next.Value
	}
	if !op.Found && op.Kind == Delete {
		op.Version = 0
	}
	if rapid.IntRange(0, 3).Draw(t, "took no effect") == 0 {
		return entry
	}
	return next
}

func TestCheck_SearchAgreesWithBruteForce(t *testing.T) {
	for name, kinds := range map[string][]Kind{
		// A kind is listed more than once to make it more likely.
		"registers": {Get, Get, Put, Put, Delete, CompareAndPut},
		"counters":  {Get, Increment, Increment, Increment},
		"all":       {Get, Put, Delete, CompareAndPut, Increment},
	} {
		t.Run(name, func(t *testing.T) {
			verdicts := map[Verdict]int{}
			property.Check(t, func(t *rapid.T) {
				h := drawHistory(t, kinds, rapid.Bool().Draw(t, "versions"))
				want := Illegal
				if brute(h, State{}) {
					want = Legal
				}
				verdicts[want]++
				if got := search(h, State{}, Options{}.withDefaults()); got != want {
					t.Fatalf("search() = %s, but brute force gives %s:\n%s", got, want, Problem{Ops: h})
				}
			})
			if verdicts[Legal] == 0 || verdicts[Illegal] == 0 {
				t.Errorf("verdict counts = %v, want both legal and illegal histories", verdicts)
			}
		})
	}
}

// TestCheck_MinimizationIsSound uses brute force to check that no shrinking step makes a legal
// history illegal, and that a minimized illegal history is still illegal.
func TestCheck_MinimizationIsSound(t *testing.T) {
	numShrunk := 0
	property.Check(t, func(t *rapid.T) {
		h := drawHistory(t, []Kind{Get, Get, Put, Put, Delete, CompareAndPut, Increment}, rapid.Bool().Draw(t, "versions"))
		slices.SortStableFunc(h, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
		legal := brute(h, State{})
		// Apply each kind of shrinking step on its own: remove one operation, fold the oldest
		// operation into the start state, or truncate the history. A legal history must remain
		// legal.
		for i := range h {
			rest := slices.Delete(slices.Clone(h), i, i+1)
			if isReadOnly(h[i]) || unobserved(h, i) {
				mustStayLegal(t, legal, h, rest, State{})
			}
		}
		if i := oldestWrite(h); i >= 0 && isFirst(h, i) {
			if start, ok := stateAfter(h[i]); ok {
				mustStayLegal(t, legal, h, slices.Delete(slices.Clone(h), i, i+1), start)
			}
		}
		for _, op := range h {
			mustStayLegal(t, legal, h, prefix(h, op.Return), State{})
		}
		if legal {
			return
		}
		start, small := minimize(h, Options{}.withDefaults())
		if brute(small, start) {
			t.Fatalf("minimize() returned a legal history:\n%s\nfor the illegal history\n%s",
				Problem{Start: start, Ops: small}, Problem{Ops: h})
		}
		if len(small) < len(h) {
			numShrunk++
		}
	})
	if numShrunk == 0 {
		t.Error("minimize() never removed an operation, want at least one shorter history")
	}
}

// mustStayLegal fails the test if h is legal but its shrunken form, rest, is not.
func mustStayLegal(t *rapid.T, legal bool, h, rest History, start State) {
	if legal && !brute(rest, start) {
		t.Fatalf("shrinking a legal history\n%s\nmade it illegal:\n%s",
			Problem{Ops: h}, Problem{Promise: promiseLinearizable, Start: start, Ops: rest})
	}
}
