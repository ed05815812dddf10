package crosspartition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A write whose keys are in several partitions needs two-phase commit. These tests cover the three
// tools that deal with such writes: Policy decides whether to put all partition leaders on one node
// to speed them up, Describe reduces their keys to patterns and suggests a Redis hash tag that
// would keep the keys in one partition, and Meter finds the most frequent kinds of such writes.
// Time is counted in periods of 10 seconds, so Minute is 6.

// Each step reports the same numbers of cross-partition (across) and single-partition (within)
// writes for several periods. Leaders must be brought together after 6 periods at 25% or more, and
// spread out again after 60 periods below 5%.
func TestPolicy_SwitchesOnlyAfterSustainedChange(t *testing.T) {
	var p Policy
	together := false
	for i, step := range []struct {
		periods        int
		across, within uint64
		want           bool // result after the last period; unchanged until then
	}{
		// For example, 100 periods at 24% stay just below the threshold. want is true if the
		// leaders are together.
		{100, 24, 76, false},
		{5, 100, 0, false},
		{1, 0, 0, false}, // resets the one-minute count
		{6, 25, 75, true},
		{100, 5, 95, true},
		{59, 4, 96, true},
		{1, 5, 95, true}, // resets the ten-minute count
		{60, 0, 0, false},
		{6, 1, 0, true},
	} {
		before := together
		for period := 1; period <= step.periods; period++ {
			together = p.Observe(together, step.across, step.within)
			if last := period == step.periods; (last && together != step.want) || (!last && together != before) {
				t.Fatalf("step %d, period %d: Observe() = %v, want %v until the last period and then %v",
					i, period, together, before, step.want)
			}
		}
	}
}

func TestDescribe_SuggestsAHashTag(t *testing.T) {
	for _, c := range []struct{ keys, patterns, tagged string }{
		// The columns are the keys, their patterns, and the patterns with the suggested hash tag
		// ("" if there is no suggestion).
		{"user:42 cart:42", "cart:* user:*", "cart:{*} user:{*}"},
		{"app:user:42:name app:cart:42", "app:cart:* app:user:*:*", "app:cart:{*} app:user:{*}:*"},
		{"bull:mail:wait bull:mail:17 bull:mail:active", "bull:mail:*", "{bull:mail}:*"},
		{"account:1 account:2", "account:*", "{account}:*"},
		{"queue queue:failed", "* queue:*", "{*} {queue}:*"},
		{"stock:tea orders", "* stock:*", ""},
		// Keys that already have a tag get no suggestion. The following rows check the limit of
		// three patterns, unprintable bytes, and segments that count as IDs.
		{"q:{a}:wait q:{b}:wait", "q:{a}:* q:{b}:*", ""},
		{"a:1 b:2 c:3 d:4", "a:* b:* c:*", ""},
		{"\x1b[m\xff:a", "?[m?:*", ""},
		{"user:ann@example.org:cart " + strings.Repeat("long", 1000) + ":a", "*:* user:*:*", ""},
		{"", "", ""},
	} {
		got := Describe("MSET", strings.Fields(c.keys))
		if strings.Join(got.Keys, " ") != c.patterns || strings.Join(got.Tagged, " ") != c.tagged {
			t.Errorf("Describe(%.60q) returned patterns %q and tagged patterns %q, want %q and %q",
				c.keys, got.Keys, got.Tagged, c.patterns, c.tagged)
		}
	}
}

// One kind of request occurs 500 times among 10,000 kinds that occur once each. The meter must
// count it exactly despite its bounded memory, and discard it after an idle minute.
func TestMeter_FindsAFrequentKindAmongManyAndForgetsIt(t *testing.T) {
	var m Meter
	for i := range 10_000 {
		m.Record(wire.CrossPartitionRequest{Request: fmt.Sprint("rare ", i), Writes: 1})
		if i >= 5000 && i%10 == 0 {
			m.Record(wire.CrossPartitionRequest{Request: "frequent", Writes: 1})
		}
		if i == 7000 {
			m.EndPeriod(stats.TransactionCounts{Across: 7})
		}
	}
	if n := len(m.periods[0].tracked); n > maxTracked {
		t.Errorf("tracking %d kinds, want at most %d", n, maxTracked)
	}
	if top := m.Top(); len(top) != MaxListed || top[0].Request != "frequent" || top[0].Writes != 500 {
		t.Errorf(`Top() = %v, want a full list that starts with 500 writes of kind "frequent"`, top)
	}
	// The cumulative count was 7 when the current period began, so 3 of the 10 writes belong to it.
	totals := stats.TransactionCounts{Across: 10}
	if current, all := m.Recent(totals, 0), m.Recent(totals, Minute); current.Across != 3 || all.Across != 10 {
		t.Errorf("Recent() = %d for this period and %d for the last minute, want 3 and 10",
			current.Across, all.Across)
	}
	for range Minute + 1 {
		m.EndPeriod(totals)
	}
	if top, recent := m.Top(), m.Recent(totals, Minute); len(top) > 0 || recent.Across > 0 {
		t.Errorf("after an idle minute, Top() = %v and Recent() = %v, want both empty", top, recent)
	}
}
