package history

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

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

// The following functions build operations on the key k. By default, client 0 sends them and they succeed.

func put(value string, version uint64) Op {
	return Op{Kind: Put, Value: value, Reply: Reply{Version: version}}
}

// got returns a read that found the given value.
func got(value string, version uint64) Op {
	return Op{Kind: Get, Reply: Reply{Found: true, Got: value, Version: version}}
}

// gone returns a read that found no entry.
func gone() Op { return Op{Kind: Get} }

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
func refused(op Op) Op {
	op.Reply = Reply{Outcome: Failed}
	return op
}

// level sets the consistency level of a read. Bounded reads may be up to 10 ms stale.
func level(l Level, op Op) Op {
	op.Level = l
	op.MaxAge = 10 * time.Millisecond
	return op
}

func deleted(version uint64) Op { return Op{Kind: Delete, Reply: Reply{Found: true, Version: version}} }

// plus returns an increment by one whose result was sum.
func plus(sum int64, version uint64) Op {
	return Op{Kind: Increment, Delta: 1, Reply: Reply{Sum: sum, Version: version}}
}

// brokenIn returns the names of the promises that h violates.
func brokenIn(h History) string {
	var names []string
	for _, p := range Check(h, Options{}).Problems {
		names = append(names, p.Promise)
	}
	return strings.Join(names, "; ")
}

// legalHistories lists histories that look suspicious but do not violate any promise.
var legalHistories = map[string]History{
	"a lost reply and an effect later on": {
		at(0, 0, lost(put("a", 0))),
		at(1, 2, gone()),
		at(3, 4, got("a", 5)),
	},
	"a lost reply and no effect ever": {
		at(0, 0, lost(put("a", 0))),
		at(1, 2, gone()),
		at(3, 4, gone()),
	},
	"a lost delete explains that there is nothing": {
		at(0, 1, put("a", 1)),
		at(2, 2, lost(deleted(0))),
		at(3, 4, gone()),
	},
	"reads overlapping a write may see either": {
		at(0, 1, put("a", 1)),
		at(2, 9, put("b", 2)),
		at(3, 4, by(1, got("a", 1))),
		at(5, 6, by(1, got("b", 2))),
	},
	"an increment of unknown outcome may count": {
		at(0, 1, plus(1, 1)),
		at(0, 0, lost(plus(0, 0))),
		at(4, 5, got("2", 2)),
	},
	"a session does not see another's write": {
		at(0, 1, put("a", 1)),
		at(2, 3, put("b", 2)),
		at(4, 5, by(1, level(Session, got("a", 1)))),
	},
	"a bounded read is just not too old": {
		at(0, 1, put("a", 1)),
		at(2, 3, put("b", 2)),
		at(12, 15, by(1, level(Bounded, got("a", 1)))),
	},
	"a local read may be as old as it likes": {
		at(0, 1, put("a", 1)),
		at(2, 3, put("b", 2)),
		at(500, 501, by(1, level(Local, got("a", 1)))),
	},
}

// illegalHistories lists histories together with promises that each must be reported to violate.
var illegalHistories = map[string]struct {
	breaks  []string
	history History
}{
	"an effect that is undone": {
		breaks: []string{promiseLinearizable},
		history: History{
			at(0, 0, lost(put("a", 0))),
			at(1, 2, got("a", 5)),
			at(3, 4, gone()),
		},
	},
	"a value from nowhere": {
		breaks: []string{promiseSource, promiseLinearizable},
		history: History{
			at(0, 1, got("x", 1)),
		},
	},
	"a value from the future": {
		breaks: []string{promiseSource},
		history: History{
			at(0, 1, level(Local, got("a", 1))),
			at(2, 3, put("a", 1)),
		},
	},
	"the value of a refused write": {
		breaks: []string{promiseSource},
		history: History{
			at(0, 1, refused(put("a", 0))),
			at(2, 3, level(Local, got("a", 1))),
		},
	},
	"a value under another's version": {
		breaks: []string{promiseSource},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, level(Local, got("a", 2))),
		},
	},
	"one version for two writes": {
		breaks: []string{promiseUnique, promiseLinearizable},
		history: History{
			at(0, 3, put("a", 1)),
			at(0, 3, by(1, put("b", 1))),
		},
	},
	"a version that goes back": {
		breaks: []string{promiseForward, promiseLinearizable},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, got("a", 1)),
			at(6, 7, got("b", 2)),
		},
	},
	"an acknowledged write missing at the end": {
		breaks: []string{promiseKept, promiseLinearizable},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, gone()),
		},
	},
	"an increment too many": {
		breaks: []string{promiseCounter, promiseLinearizable},
		history: History{
			at(0, 1, plus(1, 1)),
			at(2, 3, plus(3, 2)),
			at(4, 5, got("3", 2)),
		},
	},
	"an increment too few": {
		breaks: []string{promiseCounter, promiseLinearizable},
		history: History{
			at(0, 1, plus(1, 1)),
			at(0, 1, by(1, plus(1, 2))),
			at(4, 5, got("1", 2)),
		},
	},
	"a session does not see its own write": {
		breaks: []string{promiseSession},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, level(Session, got("a", 1))),
		},
	},
	"a session goes back": {
		breaks: []string{promiseSession},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(4, 5, by(1, level(Session, got("b", 2)))),
			at(6, 7, by(1, level(Session, got("a", 1)))),
		},
	},
	"a session sees its entry gone without a delete": {
		breaks: []string{promiseSession},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, level(Session, gone())),
		},
	},
	"a bounded read is too old": {
		breaks: []string{promiseBounded},
		history: History{
			at(0, 1, put("a", 1)),
			at(2, 3, put("b", 2)),
			at(14, 15, by(1, level(Bounded, got("a", 1)))),
		},
	},
	"a lease read may not be old": {
		breaks: []string{promiseForward, promiseLinearizable},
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
		reported := brokenIn(test.history)
		for _, promise := range test.breaks {
			if !strings.Contains(reported, promise) {
				t.Errorf("%s: Check() reported %q, want also %q", name, reported, promise)
			}
		}
	}
}

func TestCheck_AbandonedSearchIsUnknownAndNeverLegal(t *testing.T) {
	s := newSimulation(1, "")
	h := s.run()
	for name, o := range map[string]Options{
		"for its steps":  {Steps: 5},
		"for its memory": {Memory: 500},
		"for its time":   {Timeout: time.Nanosecond},
	} {
		r := Check(h, o)
		if r.Verdict != Undecided || len(r.Undecided) == 0 {
			t.Errorf("%s: a search at its limit returned %s, want the verdict unknown", name, r)
		}
	}
	s = newSimulation(1, "read of a refused write")
	if r := Check(s.run(), Options{Steps: 5}); r.Verdict != Illegal {
		t.Errorf("Check() = %s, want the violation that needs no search", r)
	}
}

func TestCheck_SmallestHistoryOfAStaleReadIsAWriteAndTheRead(t *testing.T) {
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

	start, smallest := minimise(h, Options{}.withDefaults())
	if len(smallest) != 2 || smallest[0].Kind != Put || smallest[0].Version <= staleVersion {
		t.Errorf("minimise() = %s, want a newer write and the stale read", Problem{Start: start, Ops: smallest})
	}
}

func TestCheck_ReportCanBeReadByPeopleProgramsAndBrowsers(t *testing.T) {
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
				t.Errorf("%q is missing in\n%s", want, report)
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
			t.Errorf("the page of %d bytes does not show the stale read", page.Len())
		}
	})
}
