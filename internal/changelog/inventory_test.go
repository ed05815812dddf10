package changelog

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Reach computes the earliest time to which a cluster can be restored, by loading a snapshot of
// each partition and replaying its change log. A span is a range of log indexes that one node
// stores, written here as {Partition, After, Last, Since, SharedAt}. It covers (After, Last], and
// Since is the time of its oldest snapshot.
//
// Of the four partitions, partition 0 can be restored only from time 700, because a gap separates
// its oldest span from the rest. Partition 1 can be restored from time 300, so the overall result
// is 700. Partition 2 has no snapshot after its gap, and partition 3 has no spans, so both are
// reported as missing.
func TestReach_JoinsSpansFromSeveralNodesUpToAGap(t *testing.T) {
	since, missing := Reach(4, []Span{
		{0, 0, 50, 0, 0}, {0, 60, 80, 700, 0}, {0, 75, 99, 900, 0}, // a gap from 50 to 60
		{1, 5, 20, 300, 0}, {1, 20, 30, NoBaseSnapshot, 0},
		{2, 0, 10, 0, 0}, {2, 12, 12, NoBaseSnapshot, 0},
	}, nil)
	if since != 700 || !slices.Equal(missing, []int{2, 3}) {
		t.Errorf("Reach() = %d, %v, want 700, [2 3]", since, missing)
	}
}

// A snapshot that may include one part of a cross-partition transaction (SharedAt is set) is usable
// only after the other parts have committed. That normally takes at most UsualCommitMs. A longer
// delay is reported as a Stall{From, To}, and if one was in progress when the snapshot was taken,
// the snapshot is usable only from its end. Times are in milliseconds.
func TestReach_WaitsForTheOtherPartsOfATransactionInABaseSnapshot(t *testing.T) {
	shared := Span{Last: 9, Since: 10_000, SharedAt: 10_000}
	for _, c := range []struct {
		name   string
		span   Span
		stalls []Stall
		want   int64
	}{
		{"no transactions", Span{Last: 9, Since: 10_000}, []Stall{{9_000, 20_000}}, 10_000},
		{"no stall", shared, nil, 10_000 + UsualCommitMs},
		{"a stall around the snapshot", shared, []Stall{{9_000, 20_000}}, 20_000},
		{"stalls before and after it", shared, []Stall{{1_000, 9_000}, {10_001, 20_000}}, 10_000 + UsualCommitMs},
		// Since is later than SharedAt because the retention limit has moved past the snapshot. The
		// stall began after the snapshot was taken, so it has no effect.
		{"an expired snapshot", Span{Last: 9, Since: 30_000, SharedAt: 10_000}, []Stall{{25_000, 40_000}}, 30_000},
	} {
		if since, _ := Reach(1, []Span{c.span}, c.stalls); since != c.want {
			t.Errorf("%s: Reach = %d, want %d", c.name, since, c.want)
		}
	}
}

func TestAddStall_MergesOverlapsAndKeepsTheLongest(t *testing.T) {
	var all []Stall
	// Each stall is {From, To}. {5, 12} merges with {0, 10}, and the limit of 2 then evicts the
	// shortest stall, {20, 25}.
	for _, s := range []Stall{{0, 10}, {20, 25}, {5, 12}, {30, 37}} {
		all = AddStall(all, s, 2)
	}
	if want := []Stall{{0, 12}, {30, 37}}; !slices.Equal(all, want) {
		t.Errorf("stalls = %v, want %v", all, want)
	}
}

// Nodes of release 0.4.0 exchange and store holds too, so both encodings must stay as they are.
func TestRetentionHold_KeepsTheEncodingsOfRelease040(t *testing.T) {
	for _, c := range []struct {
		hold wire.Hold
		body wire.HistoryBody
		text string
	}{
		{
			wire.Hold{Time: 5, ReadOnly: true},
			wire.HistoryBody{After: 5, WaitMs: 3},
			`{"Time":5,"ReadOnly":true,"Until":9}`,
		},
		{
			wire.Hold{Time: 5, Finished: true},
			wire.HistoryBody{After: 5, WaitMs: 1, Offset: 2},
			`{"Time":5,"ReadOnly":false,"Until":9,"Tag":2}`,
		},
		{
			wire.Hold{Time: 5, Finished: true, Receipt: 1<<63 - 1},
			wire.HistoryBody{After: 5, WaitMs: 1, Offset: 1<<64 - 1},
			`{"Time":5,"ReadOnly":false,"Until":9,"Tag":18446744073709551615}`,
		},
	} {
		request := wire.HoldRequest{Hold: c.hold, Begin: true}
		if got := request.Body(); got != c.body {
			t.Errorf("%+v is encoded as %+v, want %+v", request, got, c.body)
		}
		if got := c.body.HoldRequest(); got != request {
			t.Errorf("%+v is decoded as %+v, want %+v", c.body, got, request)
		}
		want := RetentionHold{Hold: c.hold, Until: 9}
		if text, err := json.Marshal(want); err != nil || string(text) != c.text {
			t.Errorf("Marshal(%+v) = %s, %v, want %s", want, text, err, c.text)
		}
		var got RetentionHold
		if err := json.Unmarshal([]byte(c.text), &got); err != nil || got != want {
			t.Errorf("Unmarshal(%s) = %+v, %v, want %+v", c.text, got, err, want)
		}
	}
}
