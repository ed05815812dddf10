//go:build integration || long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// openReal starts a real node and returns a client that is connected to it.
func openReal(t testing.TB, change ...func(*vegadb.Config)) *Client {
	t.Helper()
	c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: []string{vegadbtest.Start(t, change...).Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// A transcript records the results of a sequence of calls as text, so that they can be compared
// with a list of expected results.
type transcript struct{ got []string }

// record appends one call's results, formatted with fmt.Sprint. Since Sprint adds no space next to
// a string, "Ann<nil>" stands for the string "Ann" and a nil error, and "3 <nil>" for the number 3
// and a nil error. A call that fails with a well-known error is recorded as just the text of that
// Err variable.
func (s *transcript) record(results ...any) {
	line := fmt.Sprint(results...)
	for _, known := range []error{ErrNotFound, ErrNoGroup, ErrWrongType, ErrNotInteger, ErrOverflow, ErrAlreadyExists, ErrInvalidArgument, ErrTimeout} {
		if err, ok := results[len(results)-1].(error); ok && errors.Is(err, known) {
			line = known.Error()
		}
	}
	s.got = append(s.got, line)
}

// want fails the test unless the recorded results equal want, with one element for each call to
// record.
func (s *transcript) want(t *testing.T, want ...string) {
	t.Helper()
	for i := range max(len(want), len(s.got)) {
		if i >= len(want) || i >= len(s.got) || s.got[i] != want[i] {
			t.Fatalf("results differ from step %d on:\ngot  %q\nwant %q",
				i, s.got[min(i, len(s.got)):], want[min(i, len(want)):])
		}
	}
}

func TestHash_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(transcript)
	h := c.Hash("user:1")
	s.record(h.Get(ctx, "name"))
	s.record(h.Set(ctx, "name", "Ann"))
	s.record(h.SetMany(ctx, map[string]string{"visits": "2", "empty": ""}))
	s.record(h.SetMany(ctx, nil))
	s.record(h.Get(ctx, "name"))
	// An empty value is found, and recorded as just "<nil>". A missing field is an error.
	s.record(h.Get(ctx, "empty"))
	s.record(h.Get(ctx, "none"))
	s.record(h.GetMany(ctx, "visits", "none", "name"))
	s.record(h.All(ctx))
	s.record(c.Hash("none").All(ctx))
	s.record(h.Has(ctx, "name"))
	s.record(h.Len(ctx))
	s.record(h.SetIfAbsent(ctx, "name", "Bob"))
	s.record(h.Increment(ctx, "visits", 40))
	s.record(h.Increment(ctx, "name", 1))
	s.record(h.Delete(ctx, "empty", "none"))
	s.record(h.Delete(ctx))
	fields, err := h.Fields(ctx)
	slices.Sort(fields)
	s.record(fields, err)
	s.record(h.ExpireFields(ctx, time.Minute, "name"))
	// The key holds a hash, so a list command must fail.
	s.record(c.List("user:1").Len(ctx))
	s.want(t, "vegadb: not found", "<nil>", "<nil>", "<nil>", "Ann<nil>", "<nil>", "vegadb: not found", "map[name:Ann visits:2] <nil>",
		"map[empty: name:Ann visits:2] <nil>", "map[] <nil>", "true <nil>", "3 <nil>", "false <nil>", "42 <nil>", "vegadb: value is not an integer",
		"1 <nil>", "0 <nil>", "[name visits] <nil>", "<nil>", "vegadb: wrong type of value")
}

func TestList_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(transcript)
	l := c.List("jobs")
	s.record(l.PopLeft(ctx))
	s.record(l.PushRight(ctx, "b", "c", "d", "c"))
	s.record(l.PushLeft(ctx, "a"))
	s.record(l.Range(ctx, 0, -1))
	s.record(l.At(ctx, -1))
	// Index 9 is out of range, which is "not found" for At but "invalid argument" for SetAt.
	s.record(l.At(ctx, 9))
	s.record(l.SetAt(ctx, 0, "A"))
	s.record(l.SetAt(ctx, 9, "A"))
	s.record(l.Remove(ctx, "c"))
	s.record(l.PopLeft(ctx))
	s.record(l.PopLeftTo(ctx, "running"))
	s.record(l.PopRight(ctx))
	s.record(c.List("running").Range(ctx, 0, -1))
	// Trimming to an empty range removes every element.
	s.record(c.List("running").Trim(ctx, 1, 0))
	s.record(c.List("running").Len(ctx))
	// PopLeft accepts only WithWait.
	s.record(l.PopLeft(ctx, WithTTL(time.Second)))
	s.want(t, "vegadb: not found", "4 <nil>", "5 <nil>", "[a b c d c] <nil>", "c<nil>", "vegadb: not found", "<nil>", "vegadb: invalid argument", "2 <nil>", "A<nil>", "b<nil>",
		"d<nil>", "[b] <nil>", "<nil>", "0 <nil>", "vegadb: invalid argument")
}

func TestSet_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(transcript)
	sorted := func(members []string, err error) (string, error) {
		slices.Sort(members)
		return fmt.Sprint(members), err
	}
	a := c.Set("a")
	s.record(a.Pop(ctx))
	s.record(a.Add(ctx, "x", "y", "y"))
	s.record(c.Set("b").Add(ctx, "y", "z"))
	s.record(a.Has(ctx, "x"))
	s.record(a.Len(ctx))
	s.record(sorted(a.Members(ctx)))
	s.record(sorted(a.Union(ctx, "b")))
	s.record(sorted(a.Intersection(ctx, "b")))
	s.record(sorted(a.Difference(ctx, "b")))
	s.record(sorted(a.Random(ctx, 5)))
	s.record(a.Remove(ctx, "x", "none"))
	s.record(a.Pop(ctx))
	s.want(t, "vegadb: not found", "2 <nil>", "2 <nil>", "true <nil>", "2 <nil>", "[x y]<nil>", "[x y z]<nil>", "[y]<nil>", "[x]<nil>", "[x y]<nil>", "1 <nil>", "y<nil>")
}

func TestSortedSet_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(transcript)
	z := c.SortedSet("scores")
	s.record(z.PopLowest(ctx))
	s.record(z.Add(ctx, "ann", 1.5))
	s.record(z.AddMany(ctx, Scored{"bob", 2}, Scored{"cid", math.Inf(1)}))
	s.record(z.Increment(ctx, "ann", 2))
	s.record(z.Score(ctx, "cid"))
	s.record(z.Score(ctx, "none"))
	s.record(z.Rank(ctx, "ann"))
	s.record(z.RankFromTop(ctx, "ann"))
	s.record(z.Rank(ctx, "none"))
	s.record(z.Len(ctx))
	s.record(z.Count(ctx, 2, 3))
	s.record(z.Range(ctx, 0, -1))
	s.record(z.Highest(ctx, 2))
	// The last argument limits the number of results, and -1 means no limit.
	s.record(z.Between(ctx, math.Inf(-1), 9, 1))
	s.record(z.Between(ctx, math.Inf(-1), 9, -1))
	s.record(z.PopHighest(ctx))
	s.record(z.PopLowest(ctx))
	s.record(z.Remove(ctx, "none"))
	s.record(z.RemoveBetween(ctx, 0, 9))
	s.want(t, "vegadb: not found", "<nil>", "<nil>", "3.5 <nil>", "+Inf <nil>", "vegadb: not found", "1 <nil>", "1 <nil>", "vegadb: not found", "3 <nil>", "1 <nil>",
		"[{bob 2} {ann 3.5} {cid +Inf}] <nil>", "[{cid +Inf} {ann 3.5}] <nil>", "[{bob 2}] <nil>", "[{bob 2} {ann 3.5}] <nil>", "{cid +Inf} <nil>", "{bob 2} <nil>", "0 <nil>", "1 <nil>")
}

func TestStream_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(transcript)
	events := c.Stream("events")
	fields := func(messages []StreamMessage, err error) (string, error) {
		text := ""
		for _, m := range messages {
			text += fmt.Sprint(m.Fields)
		}
		return text, err
	}
	mailers := events.Group("mailers")
	s.record(mailers.Create(ctx, "0"))
	s.record(mailers.Create(ctx, "0"))
	s.record(fields(events.After(ctx, "0", 9)))
	var ids []string
	for i := range 3 {
		id, err := events.Add(ctx, map[string]string{"n": fmt.Sprint(i)})
		must(t, err)
		ids = append(ids, id)
	}
	s.record(events.Len(ctx))
	s.record(fields(events.Range(ctx, "-", "+", 2)))
	s.record(fields(events.Newest(ctx, 2)))
	s.record(fields(events.After(ctx, ids[0], 9)))
	// Consumer "one" receives two messages and consumer "two" the third, which leaves nothing for
	// the next read.
	s.record(fields(mailers.Read(ctx, "one", 2)))
	s.record(fields(mailers.Read(ctx, "two", 9)))
	s.record(fields(mailers.Read(ctx, "two", 9)))
	// Only message 1 remains unacknowledged, so it is the only one that can be claimed.
	s.record(mailers.Ack(ctx, ids[0], ids[2]))
	s.record(fields(mailers.Claim(ctx, "two", 0, 9)))
	s.record(events.Delete(ctx, ids[0]))
	s.record(events.Trim(ctx, 1))
	s.record(fields(events.Group("none").Read(ctx, "one", 1)))
	s.want(t, "<nil>", "vegadb: already exists", "vegadb: not found", "3 <nil>", "map[n:0]map[n:1]<nil>", "map[n:2]map[n:1]<nil>", "map[n:1]map[n:2]<nil>",
		"map[n:0]map[n:1]<nil>", "map[n:2]<nil>", "vegadb: not found", "2 <nil>", "map[n:1]<nil>", "1 <nil>", "1 <nil>", "vegadb: no such consumer group")
}

func TestPop_WaitsForAnElement(t *testing.T) {
	c := openReal(t)
	// Start two consumers on an empty list. Each pushed job must be delivered to one of them.
	popped := make(chan string)
	for range 2 {
		go func() {
			job, err := c.List("jobs").PopLeft(t.Context(), WithWait())
			popped <- fmt.Sprint(job, err)
		}()
	}
	for _, job := range []string{"a", "b"} {
		_, err := c.List("jobs").PushRight(t.Context(), job)
		must(t, err)
		if got := <-popped; got != job+"<nil>" {
			t.Fatalf("PopLeft() = %q, want %q", got, job)
		}
	}
	wantTimeout(t, func(ctx context.Context) error {
		_, err := c.List("jobs").PopLeft(ctx, WithWait())
		return err
	})
	wantTimeout(t, func(ctx context.Context) error {
		_, err := c.Stream("events").After(ctx, "0", 1, WithWait())
		return err
	})
}

// wantTimeout checks that call fails with ErrTimeout at its deadline. On a busy machine, the
// deadline can pass while a write is in flight, in which case an unknown outcome is correct. When
// that happens, wantTimeout tries again with twice the time, up to about 13 seconds.
func wantTimeout(t *testing.T, call func(context.Context) error) {
	t.Helper()
	err := ErrUnknownOutcome
	for limit := 50 * time.Millisecond; errors.Is(err, ErrUnknownOutcome) && limit < 20*time.Second; limit *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		err = call(ctx)
		cancel()
	}
	wantErr(t, err, ErrTimeout)
}
