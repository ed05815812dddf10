package feed

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
)

// A fixture is the Feeds of a test node, together with one client. The tests run in synctest
// bubbles, so they can check exactly how long a request waits.
type fixture struct {
	*Feeds
	client *enginetest.Client
	drain  context.CancelFunc
}

// inBothModes runs test on a standalone node and on a node that uses Raft. It then checks that all
// memory charged to the client has been released.
func inBothModes(t *testing.T, test func(*testing.T, fixture)) {
	for name, open := range map[string]func(testing.TB) *dataset.Dataset{
		"standalone": enginetest.Standalone, "replicated": enginetest.Replicated,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			data := open(t)
			draining, drain := context.WithCancel(t.Context())
			defer drain()
			f := fixture{New(draining, data), enginetest.NewClient(data), drain}
			test(t, f)
			if held := f.client.Account.Held(); held != 0 {
				t.Errorf("%d bytes are still charged to the client, want none", held)
			}
		})
	}
}

// watchQuery returns a WATCH request for key that waits for up to five seconds.
func watchQuery(key string) *request.Query {
	return &request.Query{Code: wire.OpWatch, Watch: wire.WatchBody{Key: []byte(key), WaitMs: 5000}}
}

// begin starts watching key and returns the query for the first change.
func (f fixture) begin(t *testing.T, key string) *request.Query {
	t.Helper()
	q := watchQuery(key)
	op, p, err := Begin(f.data, q, f.data.Node.Now())
	if err == nil {
		part := partition.Part{Partition: p, Entry: command.AppendWatch(command.Begin(nil), op)}
		err = f.data.Set.Writer.SubmitAndWait(t.Context(), part)
	}
	if err != nil {
		t.Fatal(err)
	}
	q.Watch.From.Index = f.data.Set.Reader.Applied(p) + 1
	return q
}

// next executes q, returns the new values from the changes that it reports, and advances q past
// those changes.
func (f fixture) next(q *request.Query) (values []string, err error) {
	run, err := f.Watch(q, wire.ConsistencyDefault, 0, f.client)
	if err != nil {
		return nil, err
	}
	out := enginetest.NewReply()
	if err := run(out); err != nil {
		return nil, err
	}
	var changes []byte
	q.Watch.From, changes, err = wire.DecodeWatchReply(out.W.Buf)
	for err == nil && len(changes) > 0 {
		var c wire.Change
		changes, err = c.Decode(changes)
		values = append(values, string(c.Value))
	}
	return values, err
}

// expect checks that executing q returns the values in want after the given delay.
func (f fixture) expect(t *testing.T, q *request.Query, after time.Duration, want ...string) {
	t.Helper()
	began := time.Now()
	got, err := f.next(q)
	if elapsed := time.Since(began).Round(time.Second); err != nil || !slices.Equal(got, want) || elapsed != after {
		t.Errorf("Watch returned changes %q and error %v after %v, want %q after %v", got, err, elapsed, want, after)
	}
}

func TestWatch_ReturnsEachChangeOfItsKeyOnce(t *testing.T) {
	inBothModes(t, func(t *testing.T, f fixture) {
		q := f.begin(t, "k")
		// The hash tag puts {k}other in the same partition as k, but its change must not be
		// reported.
		for _, line := range []string{"SET k 1", "SET {k}other 2", "SET k 3"} {
			enginetest.Write(t, f.data, line)
		}
		// Both values of k are returned without any wait.
		f.expect(t, q, 0, "1", "3")
		// Nothing is left, so the next request waits its full five seconds and returns no changes.
		f.expect(t, q, 5*time.Second)
	})
}

func TestWatch_WaitsForChangeOrShutdown(t *testing.T) {
	inBothModes(t, func(t *testing.T, f fixture) {
		q := f.begin(t, "k")
		// A write after two seconds ends the wait, and its value is returned.
		time.AfterFunc(2*time.Second, func() { enginetest.Write(t, f.data, "SET k 1") })
		f.expect(t, q, 2*time.Second, "1")
		// A shutdown after three seconds also ends the wait, with an error that makes the client pause.
		time.AfterFunc(3*time.Second, f.drain)
		began := time.Now()
		if _, err := f.next(q); err != dataset.ErrShuttingDown || time.Since(began) != 3*time.Second {
			t.Errorf("Watch returned %v after %v, want ErrShuttingDown after 3s", err, time.Since(began))
		}
	})
}

// A partition retains changes only from the time that a watch begins, so a request for an earlier
// position must fail.
func TestWatch_RejectsCompactedPosition(t *testing.T) {
	inBothModes(t, func(t *testing.T, f fixture) {
		enginetest.Write(t, f.data, "SET k 1")
		_, version := enginetest.Lookup(f.data, "k")
		q := f.begin(t, "k")
		q.Watch.From.Index = version
		_, err := f.next(q)
		if _, _, compacted := f.FeedStats(); dataset.StatusOf(err) != wire.Compacted || compacted != 1 {
			t.Errorf("Watch returned error %v and FeedStats counted %d compacted requests, want Compacted and 1",
				err, compacted)
		}
	})
}

// An out-of-range partition number is invalid on a standalone node. In a cluster, it may come from
// a split that this node has not seen yet.
func TestWatch_DistinguishesAnUnknownPartitionFromARecentSplit(t *testing.T) {
	inBothModes(t, func(t *testing.T, f fixture) {
		q := watchQuery("")
		q.Flags = wire.WatchPrefix
		q.Watch.Partition = uint32(len(f.data.Present()))
		want := error(request.ErrNoPartition)
		if f.data.Clustered {
			want = partition.ErrNotHere
		}
		if _, err := f.next(q); err != want {
			t.Errorf("Watch of a nonexistent partition returned error %v, want %v", err, want)
		}
	})
}

// history returns the page of p's change log that follows the given index.
func (f fixture) history(p *partition.Partition, after uint64) (changelog.Page, error) {
	body := wire.HistoryBody{Partition: uint32(p.Number), After: after}
	run, err := f.History(&request.Query{Code: wire.OpHistory, Flags: wire.HistoryConfirm, ChangeLog: body}, f.client)
	if err != nil {
		return changelog.Page{}, err
	}
	var piece wire.HistoryPiece
	out := enginetest.NewReply()
	if err := cmp.Or(run(out), piece.Decode(out.W.Buf)); err != nil {
		return changelog.Page{}, err
	}
	return changelog.DecodePage(piece.Data)
}

func TestHistory_UsesPooledBufferForLargeReply(t *testing.T) {
	inBothModes(t, func(t *testing.T, f fixture) {
		enginetest.Write(t, f.data, "SET k 1")
		// A key's version is the log index of its last write, so the page after it holds the large
		// SET.
		_, before := enginetest.Lookup(f.data, "k")
		enginetest.Write(t, f.data, "SET k "+strings.Repeat("x", 100_000))
		body := wire.HistoryBody{Partition: uint32(f.data.Partition([]byte("k")).Number), After: before}
		run, err := f.History(&request.Query{Code: wire.OpHistory, Flags: wire.HistoryConfirm, ChangeLog: body}, f.client)
		if err != nil {
			t.Fatal(err)
		}
		out := enginetest.NewReply()
		err = run(out)
		// The reply's capacity must be the pool's size class for 100,000 bytes.
		if want := buffers.Capacity(100_000); err != nil || !out.Pooled || cap(out.W.Buf) != want {
			t.Errorf("History returned error %v, Pooled = %v and capacity %d, want a pooled buffer of capacity %d",
				err, out.Pooled, cap(out.W.Buf), want)
		}
	})
}

func TestHistory_ReturnsTheWritesAfterAnIndex(t *testing.T) {
	inBothModes(t, func(t *testing.T, f fixture) {
		// Write three times. Each version of k is the log index of that write.
		var versions []uint64
		for range 3 {
			enginetest.Write(t, f.data, "INCR k")
			_, version := enginetest.Lookup(f.data, "k")
			versions = append(versions, version)
		}
		p := f.data.Partition([]byte("k"))
		// The history after the first write consists of the second and the third.
		page, err := f.history(p, versions[0])
		var got []uint64
		for _, r := range page.Records {
			got = append(got, r.Index)
		}
		if err != nil || !slices.Equal(got, versions[1:]) {
			t.Errorf("History returned records %v and error %v, want records %v", got, err, versions[1:])
		}
		// An index that the log has not reached is an error rather than an empty page.
		if _, err := f.history(p, versions[2]+1000); err != errAhead {
			t.Errorf("History past the end of the log returned error %v, want %v", err, errAhead)
		}
	})
}
