package lincheck

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// This file tests Check on small handwritten histories of a single key. Each operation is built
// from the helpers below. For example, at(3, 4, by(1, got("a", 5))) is a read by client 1 that is
// called at 3 ms, and returns at 4 ms with the value "a" and version 5. A "promise" is one of the
// consistency guarantees that Check verifies, such as linearizability or durability.

// at returns op with the given call and return times, in milliseconds.
func at(from, to int64, op Op) Op {
	op.Key = "k"
	op.Call = from * 1e6
	op.Return = to * 1e6
	if op.Outcome == "" {
		op.Outcome = OK
	}
	if op.Outcome == Unknown {
		op.Return = Open
	}
	return op
}

// The following functions build operations on the key "k". By default, client 0 sends them and they
// succeed.

func put(value string, version uint64) Op {
	return Op{Kind: Put, Value: value, Reply: Reply{Version: version}}
}

// got returns a read that found the given value.
func got(value string, version uint64) Op {
	return Op{Kind: Get, Reply: Reply{Found: true, Got: value, Version: version}}
}

// gone returns a read that found no entry.
func gone() Op { return Op{Kind: Get} }

// by attributes op to the given client.
func by(client int, op Op) Op {
	op.Client = client
	return op
}

// lost discards op's reply, so that the operation may take effect at any later time, or never.
func lost(op Op) Op {
	op.Reply = Reply{Outcome: Unknown}
	return op
}

// rejected marks op as having failed without any effect.
func rejected(op Op) Op {
	op.Reply = Reply{Outcome: Failed}
	return op
}

// level sets the consistency level of a read. Bounded reads may be up to 10 ms stale.
func level(l Level, op Op) Op {
	op.Level = l
	op.MaxAge = 10 * time.Millisecond
	return op
}

// deleted returns a delete that removed an existing entry.
func deleted(version uint64) Op { return Op{Kind: Delete, Reply: Reply{Found: true, Version: version}} }

// plus returns an increment by one whose result was sum.
func plus(sum int64, version uint64) Op {
	return Op{Kind: Increment, Delta: 1, Reply: Reply{Sum: sum, Version: version}}
}

// violatedPromises returns the names of the promises that h violates, separated by semicolons.
func violatedPromises(h History) string {
	var names []string
	for _, p := range Check(h, Options{}).Problems {
		names = append(names, p.Promise)
	}
	return strings.Join(names, "; ")
}

// legalHistories lists histories that look suspicious but do not violate any promise.
var legalHistories = map[string]History{
	"write with a lost reply takes effect later": {
		at(0, 0, lost(put("a", 0))),
		at(1, 2, gone()),
		at(3, 4, got("a", 5)),
	},
	"write with a lost reply never takes effect": {
		at(0, 0, lost(put("a", 0))),
		at(1, 2, gone()),
		at(3, 4, gone()),
	},
	"delete with a lost reply explains a missing entry": {
		at(0, 1, put("a", 1)),
		at(2, 2, lost(deleted(0))),
		at(3, 4, gone()),
	},
	"reads that overlap a write may see either value": {
		at(0, 1, put("a", 1)),
		at(2, 9, put("b", 2)),
		at(3, 4, by(1, got("a", 1))),
		at(5, 6, by(1, got("b", 2))),
	},
	"increment with an unknown outcome may count": {
		at(0, 1, plus(1, 1)),
		at(0, 0, lost(plus(0, 0))),
		at(4, 5, got("2", 2)),
	},
	"session read misses another client's write": {
		at(0, 1, put("a", 1)),
		at(2, 3, put("b", 2)),
		at(4, 5, by(1, level(Session, got("a", 1)))),
	},
	"bounded read is just within its limit": {
		at(0, 1, put("a", 1)),
		at(2, 3, put("b", 2)),
		// "b" was acknowledged 9 ms before this read, which may be up to 10 ms stale.
		at(12, 15, by(1, level(Bounded, got("a", 1)))),
	},
	"local read may be arbitrarily stale": {
		at(0, 1, put("a", 1)),
		at(2, 3, put("b", 2)),
		at(500, 501, by(1, level(Local, got("a", 1)))),
	},
}

// illegalHistories lists histories together with the promises that Check must report as violated.
// Check may report others as well.
var illegalHistories = map[string]struct {
	breaks  []string
	history History
}{
	"observed write disappears": {
		breaks: []string{promiseLinearizable},
		history: History{
			at(0, 0, lost(put("a", 0))),
			at(1, 2, got("a", 5)),
			at(3, 4, gone()),
		},
	},
	"read of a value that was never written": {
		breaks: []string{promiseSource, promiseLinearizable},
		history: History{
			at(0, 1, got("x", 1)),
		},
	},
	"read of a value that is written later": {
		breaks: []string{promiseSource},
		history: History{
			at(0, 1, level(Local, got("a", 1))),
			at(2, 3, put("a", 1)),
		},
	},
	"read of a rejected write": {
		breaks: []string{promiseSource},
		history: History{
			at(0, 1, rejected(put("a", 0))),
			at(2, 3, level(Local, got("a", 1))),
		},
	},
	"value read with the wrong version": {
		breaks: []string{promiseSource},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, level(Local, got("a", 2))),
		},
	},
	"two writes with the same version": {
		breaks: []string{promiseUnique, promiseLinearizable},
		history: History{
			at(0, 3, put("a", 1)),
			at(0, 3, by(1, put("b", 1))),
		},
	},
	"version decreases": {
		breaks: []string{promiseMonotonic, promiseLinearizable},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, got("a", 1)),
			at(6, 7, got("b", 2)),
		},
	},
	"acknowledged write is missing at the end": {
		breaks: []string{promiseDurable, promiseLinearizable},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, gone()),
		},
	},
	"counter is too high": {
		breaks: []string{promiseCounter, promiseLinearizable},
		history: History{
			at(0, 1, plus(1, 1)),
			at(2, 3, plus(3, 2)),
			at(4, 5, got("3", 2)),
		},
	},
	"counter is too low": {
		breaks: []string{promiseCounter, promiseLinearizable},
		history: History{
			at(0, 1, plus(1, 1)),
			at(0, 1, by(1, plus(1, 2))),
			at(4, 5, got("1", 2)),
		},
	},
	"session misses its own write": {
		breaks: []string{promiseSession},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, level(Session, got("a", 1))),
		},
	},
	"session reads an older version than before": {
		breaks: []string{promiseSession},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, by(1, level(Session, got("b", 2)))),
			at(6, 7, by(1, level(Session, got("a", 1)))),
		},
	},
	"session finds no entry although nothing was deleted": {
		breaks: []string{promiseSession},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, level(Session, gone())),
		},
	},
	"bounded read is too stale": {
		breaks: []string{promiseBounded},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			// "b" was acknowledged 11 ms before this read, which exceeds the 10 ms limit.
			at(14, 15, by(1, level(Bounded, got("a", 1)))),
		},
	},
	"lease read is stale": {
		breaks: []string{promiseMonotonic, promiseLinearizable},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, by(1, level(Lease, got("a", 1)))),
		},
	},
}

func TestCheck_ReportsEachBrokenPromiseSeparately(t *testing.T) {
	for name, history := range legalHistories {
		if report := Check(history, Options{}); len(report.Problems) > 0 {
			t.Errorf("%s: Check() = %s, want no problem", name, report)
		}
	}
	for name, test := range illegalHistories {
		reported := violatedPromises(test.history)
		for _, promise := range test.breaks {
			if !strings.Contains(reported, promise) {
				t.Errorf("%s: Check() reported %q, want it to include %q", name, reported, promise)
			}
		}
	}
}

func TestCheck_AbandonedSearchIsUnknownAndNeverLegal(t *testing.T) {
	// Simulate a correct store (seed 1, no injected bug), and check it under limits too small for
	// the search to finish.
	s := newSimulation(1, "")
	h := s.run()
	for name, o := range map[string]Options{
		"step limit":   {Steps: 5},
		"memory limit": {Memory: 500},
		"time limit":   {Timeout: time.Nanosecond},
	} {
		r := Check(h, o)
		if r.Verdict != Undecided || len(r.Undecided) == 0 {
			t.Errorf("%s: Check() = %s, want the verdict Undecided", name, r)
		}
	}
	// A violation that is detected without a search must still be reported under such a limit.
	s = newSimulation(1, "read of a rejected write")
	if r := Check(s.run(), Options{Steps: 5}); r.Verdict != Illegal {
		t.Errorf("Check() with a step limit = %s, want illegal, since this violation is detected without a search", r)
	}
}

// TestCheck_StaleReadShrinksToTwoOperations hides one stale read in a history of about 400
// operations. minimize must reduce the history to that read and one newer write.
func TestCheck_StaleReadShrinksToTwoOperations(t *testing.T) {
	const writes, staleVersion = 200, 151
	var h History
	add := func(op Op) { // appends op after all earlier operations
		start := 2 * int64(len(h))
		h = append(h, at(start, start+1, op))
	}
	for version := uint64(1); version <= writes; version++ {
		add(put(fmt.Sprint("v", version), version))
		add(by(1, got(fmt.Sprint("v", version), version)))
	}
	add(by(2, got(fmt.Sprint("v", staleVersion), staleVersion)))
	add(put("last", writes+1))

	start, smallest := minimize(h, Options{}.withDefaults())
	if len(smallest) != 2 || smallest[0].Kind != Put || smallest[0].Version <= staleVersion {
		t.Errorf("minimize() = %s, want a newer write and the stale read", Problem{Start: start, Ops: smallest})
	}
}

func TestCheck_ReportRendersAsTextJSONAndHTML(t *testing.T) {
	// Client 2 reads "old" after "new" was acknowledged, which is a stale read.
	report := Check(History{
		at(0, 1, put("old", 1)),
		at(2, 3, by(1, put("new", 2))),
		at(4, 5, by(2, got("old", 1))),
	}, Options{})

	t.Run("text", func(t *testing.T) {
		for _, want := range []string{
			"illegal: 3 operations on 1 keys", promiseLinearizable, `put k = "new"`, "version 2", "client 2: get k",
		} {
			if !strings.Contains(report.String(), want) {
				t.Errorf("report does not contain %q:\n%s", want, report)
			}
		}
	})

	t.Run("JSON", func(t *testing.T) {
		data, err := report.JSON()
		if err != nil {
			t.Fatal(err)
		}
		var decoded Report
		if err := json.Unmarshal(data, &decoded); err != nil {
			t.Fatal(err)
		}
		if decoded.Verdict != Illegal || len(decoded.Problems) != len(report.Problems) {
			t.Errorf("JSON() = %s, want the verdict illegal and %d problems", data, len(report.Problems))
		}
	})

	t.Run("HTML", func(t *testing.T) {
		var page strings.Builder
		if err := report.Problems[len(report.Problems)-1].WriteHTML(&page); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(page.String(), "get k") {
			t.Errorf("WriteHTML() wrote %d bytes that do not mention the stale read", page.Len())
		}
	})
}
