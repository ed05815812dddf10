package nodeclient_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the basic key-value API and defines helpers that the other test files share. A
// fakeServer is an in-process server that implements the native protocol on top of a map. A test
// can replace its handshake reply (s.Hello), or inspect each request with s.setIntercept, whose
// hook returns false to let the server execute the request as usual.

// TestMain checks for leaked goroutines, ignoring those that the server's dependencies start during
// package initialization.
func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	goleak.VerifyTestMain(m, goleak.IgnoreCurrent())
}

// open returns a client that is connected to s, after applying the given changes to its options.
// The client is closed when the test ends.
func open(t testing.TB, s *fakeServer, configure ...func(*Options)) *Client {
	t.Helper()
	opts := Options{Addresses: []string{s.address()}}
	if s.listener == nil {
		opts.Dial = s.DialPipe
	}
	for _, f := range configure {
		f(&opts)
	}
	c, err := Open(context.Background(), opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// eachServer runs f against the fake server and, in integration tests, against a real node with and
// without TLS. Running the same test against both verifies that the fake behaves like the real
// server.
func eachServer(t *testing.T, f func(t *testing.T, c *Client)) {
	t.Run("fake", func(t *testing.T) { f(t, open(t, newFakeServer(t))) })
	if startRealNode == nil { // real nodes are available only in integration tests
		return
	}
	runReal := func(t *testing.T, secure bool) {
		address, tlsConfig := startRealNode(t, secure)
		c, err := Open(context.Background(), Options{Addresses: []string{address}, TLS: tlsConfig})
		must(t, err)
		t.Cleanup(func() { c.Close() })
		f(t, c)
	}
	t.Run("real", func(t *testing.T) { runReal(t, false) })
	t.Run("real over TLS", func(t *testing.T) { runReal(t, true) })
}

// startRealNode starts a node, with TLS if secure is true, and returns its address and the client's
// TLS configuration. It is set by real_test.go.
var startRealNode func(t *testing.T, secure bool) (address string, security *tls.Config)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inner returns the nodeclient.Client on which c is built.
func inner(c *Client) *nodeclient.Client { return nodeclient.Of(c).(*nodeclient.Client) }

// wantErr fails the test unless err is an *Error that matches target, and returns that *Error.
func wantErr(t testing.TB, err, target error) *Error {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got error %v, want %v", err, target)
	}
	var e *Error
	if !errors.As(err, &e) {
		t.Fatalf("got error %v, want an *Error", err)
	}
	return e
}

func TestPut_StoresWhatGetReturns(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		for _, value := range []string{"", "hello", "\x00\r\n\xff", strings.Repeat("x", 100_000)} {
			version, err := c.Put(ctx, "k", []byte(value))
			must(t, err)
			if version == 0 {
				t.Fatal("Put() returned version 0, want a nonzero version")
			}
			got, err := c.Get(ctx, "k")
			must(t, err)
			if string(got) != value || got == nil {
				t.Fatalf("Get() returned %d bytes, want the %d bytes that were stored", len(got), len(value))
			}
		}
		_, err := c.Get(ctx, "absent")
		if e := wantErr(t, err, ErrNotFound); e.Key != "absent" || e.Op != "GET" || e.Node == "" {
			t.Fatalf("the error is %+v, want one that names GET, the key and the node", e)
		}
	})
}

func TestGetInto_UsesTheCallersMemory(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		_, err := c.Put(ctx, "k", []byte("hello"))
		must(t, err)
		dst := make([]byte, 3, 100)
		got, err := c.GetInto(ctx, "k", dst)
		must(t, err)
		if string(got) != "hello" || &got[0] != &dst[0] {
			t.Fatalf(`GetInto() = %q (reallocated: %v), want "hello" in the caller's buffer`, got, &got[0] != &dst[0])
		}
		if got, err = c.GetInto(ctx, "k", nil); err != nil || string(got) != "hello" {
			t.Fatalf(`GetInto(k, nil) = %q, %v, want "hello"`, got, err)
		}
		if got, err = c.GetInto(ctx, "absent", dst); !errors.Is(err, ErrNotFound) || len(got) != 0 {
			t.Fatalf("GetInto(absent) = %q, %v, want an empty slice and ErrNotFound", got, err)
		}
	})
}

func TestPut_HonorsItsConditions(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		// IfPresent requires an existing key, and IfAbsent a missing one.
		_, err := c.Put(ctx, "k", nil, IfPresent())
		wantErr(t, err, ErrNotFound)
		v1, err := c.Put(ctx, "k", []byte("1"), IfAbsent())
		must(t, err)
		_, err = c.Put(ctx, "k", []byte("2"), IfAbsent())
		wantErr(t, err, ErrAlreadyExists)
		// A write with the current version succeeds, which makes that version stale.
		v2, err := c.Put(ctx, "k", []byte("2"), IfVersion(v1))
		must(t, err)
		if v2 <= v1 {
			t.Fatalf("Put() returned version %d, want more than the previous version %d", v2, v1)
		}
		_, err = c.CompareAndPut(ctx, "k", v1, []byte("3"))
		if e := wantErr(t, err, ErrVersionMismatch); e.Version != v2 {
			t.Fatalf("Error.Version = %d, want the current version %d", e.Version, v2)
		}
		// Retrying with the current version succeeds. After that, version 0, which means "absent",
		// must match a new key only once.
		_, err = c.CompareAndPut(ctx, "k", v2, []byte("3"))
		must(t, err)
		_, err = c.CompareAndPut(ctx, "new", 0, []byte("1"))
		must(t, err)
		_, err = c.CompareAndPut(ctx, "new", 0, []byte("1"))
		wantErr(t, err, ErrVersionMismatch)
		var before Previous
		// WithPrevious reports the old value whether or not the write's condition is met.
		_, err = c.Put(ctx, "k", []byte("4"), WithPrevious(&before))
		must(t, err)
		if !before.Found || string(before.Value) != "3" {
			t.Fatalf("WithPrevious stored %+v, want the value 3", before)
		}
		_, err = c.Put(ctx, "k", []byte("5"), IfAbsent(), WithPrevious(&before))
		wantErr(t, err, ErrAlreadyExists)
		if !before.Found || string(before.Value) != "4" {
			t.Fatalf("WithPrevious stored %+v after a failed condition, want the value 4", before)
		}
	})
}

func TestDelete_RemovesTheKey(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		deleted, err := c.Delete(ctx, "k")
		if deleted || err != nil {
			t.Fatalf("Delete() of an absent key = %v, %v, want false", deleted, err)
		}
		version, err := c.Put(ctx, "k", []byte("v"))
		must(t, err)
		_, err = c.Delete(ctx, "k", IfVersion(version+1))
		wantErr(t, err, ErrVersionMismatch)
		var before Previous
		deleted, err = c.Delete(ctx, "k", IfVersion(version), WithPrevious(&before))
		if !deleted || err != nil || string(before.Value) != "v" {
			t.Fatalf(`Delete() = %v, %v with previous %+v, want true and the value "v"`, deleted, err, before)
		}
		deleted, err = c.Delete(ctx, "k", WithPrevious(&before))
		if deleted || err != nil || before.Found {
			t.Fatalf("Delete() = %v, %v with previous %+v, want false and no entry", deleted, err, before)
		}
	})
}

func TestIncrement_ReturnsTheNewNumber(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		for _, step := range []struct{ delta, want int64 }{{5, 5}, {-7, -2}, {0, -2}} {
			got, err := c.Increment(ctx, "n", step.delta)
			if err != nil || got != step.want {
				t.Fatalf("Increment() = %d, %v, want %d", got, err, step.want)
			}
		}
		// The counter is -2, so adding the smallest int64 overflows.
		_, err := c.Increment(ctx, "n", -1<<63)
		wantErr(t, err, ErrOverflow)
		_, err = c.Put(ctx, "s", []byte("text"))
		must(t, err)
		_, err = c.Increment(ctx, "s", 1)
		wantErr(t, err, ErrNotInteger)
		_, err = c.Increment(ctx, "limited", 1, WithTTL(time.Hour))
		must(t, err)
		if ttl, err := c.TTL(ctx, "limited"); err != nil || ttl <= 0 || ttl > time.Hour {
			t.Fatalf("TTL() = %v, %v, want up to an hour", ttl, err)
		}
	})
}

func TestExpiry_IsSetAndRemoved(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		// All expiry operations fail on a key that does not exist.
		_, err := c.Expire(ctx, "k", time.Hour)
		wantErr(t, err, ErrNotFound)
		_, err = c.Persist(ctx, "k")
		wantErr(t, err, ErrNotFound)
		_, err = c.TTL(ctx, "k")
		wantErr(t, err, ErrNotFound)
		first, err := c.Put(ctx, "k", []byte("v"))
		must(t, err)
		ttl, err := c.TTL(ctx, "k")
		if ttl != NoExpiry || err != nil {
			t.Fatalf("TTL() = %v, %v, want NoExpiry", ttl, err)
		}
		version, err := c.Persist(ctx, "k") // no expiry to remove, so the version is unchanged
		if version != first || err != nil {
			t.Fatalf("Persist() = %d, %v, want the unchanged version %d", version, err, first)
		}
		// The key has no expiry, so IfExpiry fails and IfNoExpiry succeeds.
		_, err = c.Expire(ctx, "k", time.Hour, IfExpiry())
		wantErr(t, err, ErrConditionFailed)
		if e := new(Error); !errors.As(err, &e) || e.Version != first {
			t.Fatalf("Error.Version = %d, want %d", e.Version, first)
		}
		version, err = c.Expire(ctx, "k", time.Hour, IfNoExpiry())
		if version <= first || err != nil {
			t.Fatalf("Expire() = %d, %v, want a version above %d", version, err, first)
		}
		// KeepTTL preserves the one-hour expiry, so one minute counts as earlier, not later.
		_, err = c.CompareAndPut(ctx, "k", version, []byte("v"), KeepTTL())
		must(t, err)
		_, err = c.Expire(ctx, "k", time.Minute, IfLater())
		wantErr(t, err, ErrConditionFailed)
		_, err = c.ExpireAt(ctx, "k", time.Now().Add(time.Minute), IfEarlier())
		must(t, err)
		e, err := c.GetEntry(ctx, "k")
		must(t, err)
		if left := time.Until(e.ExpiresAt); left <= 0 || left > time.Minute || string(e.Value) != "v" || e.Version == 0 {
			t.Fatalf(`GetEntry() = %+v, want the value "v", a version and an expiry within a minute`, e)
		}
		_, err = c.Persist(ctx, "k")
		must(t, err)
		e, err = c.GetEntry(ctx, "k")
		if err != nil || !e.ExpiresAt.IsZero() {
			t.Fatalf("GetEntry() = %+v, %v, want no expiry", e, err)
		}
		// An expiry in the past removes the key immediately.
		_, err = c.Put(ctx, "k", nil, WithExpireAt(time.Unix(0, 0)))
		must(t, err)
		_, err = c.Get(ctx, "k")
		wantErr(t, err, ErrNotFound)
	})
}

func TestOptions_UnsupportedOptionsAreRejected(t *testing.T) {
	c := open(t, newFakeServer(t))
	ctx := context.Background()
	_, err := c.Get(ctx, "k", WithTTL(time.Second))
	if e := wantErr(t, err, ErrInvalidArgument); !strings.Contains(e.Message, "WithTTL") {
		t.Fatalf("Get() with WithTTL returned %v, want a message that names WithTTL", e)
	}
	// Put rejects a read option, a zero TTL, the zero Option and contradictory conditions.
	_, err = c.Put(ctx, "k", nil, WithConsistency(Lease))
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.Put(ctx, "k", nil, WithTTL(0))
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.Put(ctx, "k", nil, Option{})
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.Put(ctx, "k", nil, IfAbsent(), IfPresent())
	wantErr(t, err, ErrInvalidArgument)
	var b Batch
	// Durability applies to a whole batch, not to one item.
	b.Put("k", nil, WithDurability(SyncNever))
	_, err = c.Batch(ctx, &b)
	wantErr(t, err, ErrInvalidArgument)
}

func TestOptions_HeaderOptionsReachTheServer(t *testing.T) {
	s := newFakeServer(t)
	c := open(t, s)
	seen := make(chan wire.Request, 1)
	s.setIntercept(func(_ *fakeSession, r *wire.Request) bool {
		seen <- *r
		return false
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var receipt Receipt
	_, err := c.Put(ctx, "k", nil, WithDurability(SyncEverySec), WithAcks(AcksLeader), WithReceipt(&receipt))
	must(t, err)
	r := <-seen
	if r.Durability != wire.DurabilityEverySec || r.Acks != wire.AcksLeader || r.Flags&wire.FlagDeadline == 0 ||
		r.DeadlineMs == 0 || r.DeadlineMs > 60_001 {
		t.Fatalf("the server got %+v, want the durability, the acks and the deadline of the call", r)
	}
	// The fake server reports these fixed values in every receipt.
	want := Receipt{Node: s.address(), Version: receipt.Version, Term: 7, Consistency: Linearizable, Acks: AcksQuorum,
		Durability: SyncAlways, Queue: 1, Apply: 2, Sync: 3}
	if receipt != want || receipt.Version == 0 {
		t.Fatalf("receipt = %+v, want %+v with a nonzero version", receipt, want)
	}
	_, err = c.Get(context.Background(), "k", WithMaxStaleness(2*time.Second))
	must(t, err)
	if r = <-seen; r.Consistency != wire.Bounded || r.ConsistencyArg != 2000 || r.Flags&wire.FlagDeadline != 0 {
		t.Fatalf("the server got %+v, want a bounded read of 2000 ms without a deadline", r)
	}
	// A pooled call must not retain state from its previous use.
	_, err = c.Get(context.Background(), "k", WithDurability(SyncAlways))
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.Get(context.Background(), "k")
	must(t, err)
	if r = <-seen; r.Flags != 0 || r.OpFlags != 0 {
		t.Fatalf("the server got %+v, want no flags of an earlier call", r)
	}
}

func TestBatch_ReturnsAResultForEachItem(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		var b Batch
		if results, err := c.Batch(ctx, &b); results != nil || err != nil {
			t.Fatalf("Batch() of no writes = %v, %v, want nil", results, err)
		}
		for range 2 { // a batch can be reused
			b.Reset()
			b.Put("a", []byte("1"), WithTTL(time.Hour))
			b.Delete("absent")
			b.Increment("n", 2)
			b.Put("a", []byte("2"), IfAbsent())
			b.CompareAndPut("a", 999999, nil)
			b.Increment("a", 1)
			b.Expire("a", time.Minute)
			b.Persist("a")
			if b.Len() != 8 {
				t.Fatalf("Len() = %d, want 8", b.Len())
			}
			results, err := c.Batch(ctx, &b)
			must(t, err)
			var names []string
			for i := range results {
				names = append(names, results[i].Status.String())
			}
			want := []string{"OK", "NOT_FOUND", "OK", "ALREADY_EXISTS", "VERSION_MISMATCH", "OK", "OK", "OK"}
			if !slices.Equal(names, want) {
				t.Fatalf("Batch() returned the statuses %v, want %v", names, want)
			}
			// Item 2 increments n, whose value depends on the iteration. Item 5 increments a, which
			// still holds 1 because items 3 and 4 failed.
			if results[2].Int == 0 || results[5].Int != 2 || results[0].Version == 0 || !results[0].Found() || results[0].Err() != nil {
				t.Fatalf("Batch() = %+v, want the sums of the increments and the version of the put", results)
			}
			wantErr(t, results[4].Err(), ErrVersionMismatch)
		}
		results, err := c.GetBatch(ctx, []string{"a", "absent", "n"})
		must(t, err)
		if string(results[0].Value) != "2" || results[1].Found() || !errors.Is(results[1].Err(), ErrNotFound) || string(results[2].Value) != "4" {
			t.Fatalf("GetBatch() = %+v, want the stored values, and ErrNotFound for the absent key", results)
		}
		if results, err := c.GetBatch(ctx, nil); results != nil || err != nil {
			t.Fatalf("GetBatch() of no keys = %v, %v, want nil", results, err)
		}
	})
}

func TestScan_FindsTheKeys(t *testing.T) {
	eachServer(t, func(t *testing.T, c *Client) {
		ctx := context.Background()
		var want []string
		for i := range 25 {
			key := fmt.Sprintf("user:%03d", i)
			want = append(want, key)
			_, err := c.Put(ctx, key, []byte{byte(i)})
			must(t, err)
		}
		_, err := c.Put(ctx, "other", nil)
		must(t, err)
		var got []string
		for e, err := range c.Scan(ctx, WithPrefix("user:"), WithPageSize(10)) {
			must(t, err)
			if e.Version == 0 || len(e.Value) != 1 || !e.ExpiresAt.IsZero() {
				t.Fatalf("Scan() yielded %+v, want a version, a value of one byte and no expiry", e)
			}
			got = append(got, e.Key)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("Scan() yielded %v, want %v", got, want)
		}
		count := 0
		for e, err := range c.Scan(ctx, WithKeysOnly()) {
			must(t, err)
			if e.Value != nil {
				t.Fatalf("Scan(WithKeysOnly) yielded the value %q, want nil", e.Value)
			}
			if count++; count == 3 {
				break
			}
		}
		canceled, cancel := context.WithCancel(ctx)
		cancel()
		errs := 0
		for _, err := range c.Scan(canceled) {
			wantErr(t, err, ErrCanceled)
			errs++
		}
		if errs != 1 {
			t.Fatalf("Scan() with a canceled context yielded %d errors, want 1", errs)
		}
	})
}

func TestServerCalls_ReturnTheServersReplies(t *testing.T) {
	s := newFakeServer(t)
	c := open(t, s)
	ctx := context.Background()
	must(t, c.Ping(ctx))
	_, err := c.Put(ctx, "k", nil)
	must(t, err)
	if n, err := c.Count(ctx); n != 1 || err != nil {
		t.Fatalf("Count() = %d, %v, want 1", n, err)
	}
	if stats, err := c.Stats(ctx); string(stats) != `{"keys":1}` || err != nil {
		t.Fatalf("Stats() = %s, %v, want one key", string(stats), err)
	}
	must(t, c.Snapshot(ctx, WithWait()))
	topology, err := c.Topology(ctx)
	must(t, err)
	// This is the fake server's fixed topology: two partitions, of which the second has no leader
	// (-1).
	want := Topology{Epoch: 1, ClusterID: "c", Databases: 16, Nodes: []TopologyNode{{ID: "n", Address: s.address(), State: "active"}},
		Partitions: []TopologyPartition{{Leader: 0, Replicas: []int{0}, LastSlot: 8191}, {Leader: -1, Replicas: []int{}, FirstSlot: 8192, LastSlot: 16383}}}
	if !reflect.DeepEqual(topology, want) {
		t.Fatalf("Topology() = %+v, want %+v", topology, want)
	}
	must(t, c.FlushAll(ctx))
	if n, err := c.Count(ctx); n != 0 || err != nil {
		t.Fatalf("Count() = %d, %v, want 0", n, err)
	}
}

func TestValidation_OversizedRequestsAreNotSent(t *testing.T) {
	s := newFakeServer(t)
	s.Hello = func(wire.ClientHello) wire.ServerHello {
		return wire.ServerHello{Version: 1, Limits: wire.Limits{MaxFrame: 4096, MaxKey: 10, MaxValue: 100, MaxBatch: 3, MaxScan: 10}}
	}
	c := open(t, s)
	ctx := context.Background()
	// Exceed each limit in turn: the key length, the batch length and the frame size.
	_, err := c.Get(ctx, "01234567890")
	wantErr(t, err, ErrTooLarge)
	_, err = c.GetBatch(ctx, []string{"a", "b", "c", "d"})
	wantErr(t, err, ErrTooLarge)
	var b Batch
	for range 3 {
		b.Put("k", make([]byte, 2000))
	}
	_, err = c.Batch(ctx, &b)
	wantErr(t, err, ErrTooLarge)
	if n := s.Requests.Load(); n != 0 {
		t.Fatalf("the server received %d requests, want 0", n)
	}
	// A key that is exactly at its limit is sent. So is a longer value, because the server's limit on
	// values may have been raised.
	_, err = c.Put(ctx, "0123456789", make([]byte, 101))
	must(t, err)
}

func TestError_TextHasOperationNodeAndCause(t *testing.T) {
	e := &Error{Op: "PUT", Key: "k\n", Node: "h:1", Status: Status(wire.Busy), Message: "queue is full",
		RetryAfter: 20 * time.Millisecond, Cause: context.DeadlineExceeded}
	want := `vegadb: PUT "k\n" on h:1: BUSY: queue is full: context deadline exceeded (retry after 20ms)`
	if e.Error() != want {
		t.Fatalf("Error() = %q, want %q", e.Error(), want)
	}
	e.Message = e.Cause.Error()
	if strings.Count(e.Error(), e.Message) != 1 {
		t.Fatalf("Error() = %q, want the cause to appear exactly once", e.Error())
	}
	long := &Error{Op: "GET", Key: strings.Repeat("k", 1000), Status: Status(wire.NotFound)}
	if len(long.Error()) > 200 {
		t.Fatalf("Error() for a long key is %d bytes long, want at most 200", len(long.Error()))
	}
}

func TestError_EveryStatusMatchesOneSentinel(t *testing.T) {
	sentinels := []error{ErrNotFound, ErrAlreadyExists, ErrConditionFailed, ErrVersionMismatch, ErrInvalidArgument, ErrWrongType,
		ErrNotInteger, ErrOverflow, ErrTooLarge, ErrUnsupported, ErrUnauthenticated, ErrPermission, ErrBusy, ErrMemoryLimit, ErrNoSpace,
		ErrReadOnly, ErrNoReplicas, ErrTimeout, ErrUnknownOutcome, ErrUnavailable, ErrCorrupt, ErrCompacted,
		ErrOtherTimeline, ErrInternal, ErrProtocol, ErrCanceled, ErrClosed}
	for _, info := range wire.Statuses() {
		matches := 0
		for _, s := range sentinels {
			if errors.Is(&Error{Status: Status(info.Status)}, s) {
				matches++
			}
		}
		if matches != 1 && info.Status != wire.OK {
			t.Errorf("status %s matches %d Err variables, want exactly 1", info.Name, matches)
		}
	}
}
