package command

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"weak"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// These tests apply hand-built log entries to an in-memory table of keys, and check the results and
// the stored keys. An entry is a header (Begin) followed by ops, which are basic operations such as
// put or delete. Each Append function encodes one op onto its first argument. The less obvious
// signatures are AppendIncr(dst, key, delta, expiryIfCreated) and AppendExpire(dst, key, expiry,
// flags).
//
// newMachine returns an empty table and an Applier, and theTable holds the definitions of all
// commands. Times are small numbers of milliseconds, an expiry of 0 means that the key never
// expires, and a key's version is the index of the entry that last wrote it.

// findEntry returns a copy of the table entry for key, even if it has expired.
func findEntry(t *store.Table, key string) (e store.Entry, ok bool) {
	h := t.Hash([]byte(key))
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	ok = s.Find(h, []byte(key), &e)
	e.Key = bytes.Clone(e.Key)
	e.Value = bytes.Clone(e.Value)
	return e, ok
}

// mustApply applies ops to table as a single entry with the given log index and timestamp, and
// returns the outcome of each op. In an outcome, n is the integer result and bytes is the string
// result.
func mustApply(t testing.TB, table *store.Table, index uint64, timestamp int64, ops ...[]byte) (results []modelResult) {
	t.Helper()
	entry := append(Begin(nil), bytes.Join(ops, nil)...)
	SetCount(entry, len(ops))
	SetTimestamp(entry, timestamp)
	if err := theTable.Apply(table, index, entry, collectOutcomes(&results)); err != nil {
		t.Fatal(err)
	}
	return results
}

// An expired key that is still in the table must behave like a missing key. Ops that create a key
// start from scratch, and ops that require an existing key return NotFound.
func TestApply_ExpiredEntryIsReplacedNotExtended(t *testing.T) {
	key := []byte("k")
	// In every case, entry 1 stores the key at time 50 with the expiry time 100, and entry 2
	// applies the op at time 100, when the key has just expired.
	putExpiring := AppendPut(nil, key, []byte("old"), PutOp{ExpireAt: 100})
	for name, c := range map[string]struct {
		op   []byte
		want store.Entry
	}{
		"put":           {AppendPut(nil, key, []byte("new"), PutOp{}), store.Entry{Value: []byte("new"), Version: 2}},
		"put if absent": {AppendPut(nil, key, []byte("new"), PutOp{Flags: IfAbsent}), store.Entry{Value: []byte("new"), Version: 2}},
		// The expected version is left at 0, which matches only a missing key.
		"put if version":  {AppendPut(nil, key, []byte("new"), PutOp{Flags: IfVersion}), store.Entry{Value: []byte("new"), Version: 2}},
		"put keeping ttl": {AppendPut(nil, key, []byte("new"), PutOp{Flags: KeepTTL}), store.Entry{Value: []byte("new"), Version: 2}},
		"append":          {AppendAppend(nil, key, []byte("new")), store.Entry{Value: []byte("new"), Version: 2}},
		// Add 5. The expiry time 300 applies only because the increment creates the key.
		"increment": {AppendIncr(nil, key, 5, 300), store.Entry{Value: []byte("5"), Version: 2, ExpireAt: 300}},
	} {
		x := newMachine(t)
		mustApply(t, x.table, 1, 50, putExpiring)
		r := mustApply(t, x.table, 2, 100, c.op)[0]
		if r.status != wire.OK {
			t.Errorf("%s on an expired key: got status %v, want OK", name, r.status)
		}
		if e, ok := findEntry(x.table, "k"); !ok || !bytes.Equal(e.Value, c.want.Value) ||
			e.Version != c.want.Version || e.ExpireAt != c.want.ExpireAt {
			t.Errorf("after %s on an expired key, the entry is %+v, want %+v", name, e, c.want)
		}
	}
	for name, op := range map[string][]byte{
		"delete":  AppendDelete(nil, key, DeleteOp{}),
		"expire":  AppendExpire(nil, key, 1000, 0),
		"persist": AppendPersist(nil, key, 0),
		"present": AppendPut(nil, key, []byte("new"), PutOp{Flags: IfPresent}),
	} {
		x := newMachine(t)
		mustApply(t, x.table, 1, 50, putExpiring)
		if r := mustApply(t, x.table, 2, 100, op)[0]; r.status != wire.NotFound || r.n != 0 {
			t.Errorf("%s on an expired key = %+v, want status NotFound and count 0", name, r)
		}
	}
}

// Whether a key has expired depends on the timestamp of the log entry, not on the time at which the
// entry is applied. Otherwise, a lagging follower would expire different keys than its leader.
func TestApply_ExpiryUsesTheEntryTimestamp(t *testing.T) {
	x := newMachine(t)
	mustApply(t, x.table, 1, 50, AppendPut(nil, []byte("k"), []byte("1"), PutOp{ExpireAt: 100}))
	// At time 99, the key still exists, so its value goes from 1 to 2.
	if r := mustApply(t, x.table, 2, 99, AppendIncr(nil, []byte("k"), 1, 0))[0]; r.n != 2 || r.expireAt != 100 {
		t.Errorf("increment 1 ms before the expiry = %+v, want value 2 and expiry 100", r)
	}
	// At time 100, it has expired, so the increment starts again from 0.
	if r := mustApply(t, x.table, 3, 100, AppendIncr(nil, []byte("k"), 1, 0))[0]; r.n != 1 || r.expireAt != 0 {
		t.Errorf("increment at the expiry time = %+v, want value 1 and no expiry", r)
	}
}

func TestApply_ReturnsTheOldValueBeforeOverwritingIt(t *testing.T) {
	x := newMachine(t)
	key := []byte("k")
	results := mustApply(t, x.table, 1, 0,
		AppendPut(nil, key, []byte("first"), PutOp{Flags: ReturnOld}),
		AppendPut(nil, key, []byte("other"), PutOp{Flags: ReturnOld}),
		AppendDelete(nil, key, DeleteOp{Flags: ReturnOld}),
		AppendDelete(nil, key, DeleteOp{Flags: ReturnOld}),
	)
	// An empty string stands for a nil result: the key does not exist before the first and last
	// ops.
	want := []string{"", "first", "other", ""}
	for i, r := range results {
		if r.bytes != want[i] || (r.kind == ResultNil) != (want[i] == "") {
			t.Errorf("result of op %d = %+v, want old value %q", i, r, want[i])
		}
	}
}

// String ops that read the value must return WrongType for a key of another type, and leave the key
// unchanged. A plain put, delete or expire works on any type.
func TestApply_StringOpsRejectOtherTypes(t *testing.T) {
	const otherKind = 7
	key := []byte("k")
	for name, c := range map[string]struct {
		op   []byte
		want wire.Status
		left bool // whether the key keeps its type and value
	}{
		"increment":      {AppendIncr(nil, key, 1, 0), wire.WrongType, true},
		"append":         {AppendAppend(nil, key, []byte("x")), wire.WrongType, true},
		"get":            {AppendGet(nil, key), wire.WrongType, true},
		"put and return": {AppendPut(nil, key, []byte("x"), PutOp{Flags: ReturnOld}), wire.WrongType, true},
		"get and delete": {AppendDelete(nil, key, DeleteOp{Flags: ReturnOld}), wire.WrongType, true},
		"get and expire": {AppendExpire(nil, key, 100, ReturnOld), wire.WrongType, true},
		"expire":         {AppendExpire(nil, key, 100, 0), wire.OK, true},
		"put":            {AppendPut(nil, key, []byte("x"), PutOp{}), wire.OK, false},
		"delete":         {AppendDelete(nil, key, DeleteOp{}), wire.OK, false},
	} {
		x := newMachine(t)
		h := x.table.Hash(key)
		s := x.table.Stripe(h)
		s.Lock()
		s.Put(h, key, []byte("5"), store.Meta{Version: 1, Kind: otherKind})
		s.Unlock()
		if r := mustApply(t, x.table, 2, 50, c.op)[0]; r.status != c.want {
			t.Errorf("%s: got status %v, want %v", name, r.status, c.want)
		}
		if e, ok := findEntry(x.table, "k"); c.left != (ok && e.Kind == otherKind && string(e.Value) == "5") {
			t.Errorf("after %s, the entry is %+v, want value unchanged = %v", name, e, c.left)
		}
	}
}

func TestFlush_EmptiesTheTableAndReturnsOK(t *testing.T) {
	x := newMachine(t)
	mustApply(t, x.table, 1, 0, AppendPut(nil, []byte("a"), nil, PutOp{}), AppendPut(nil, []byte("b"), nil, PutOp{}))
	if r := mustApply(t, x.table, 2, 0, AppendFlush(nil, database.All)); len(r) != 1 || r[0].status != wire.OK {
		t.Errorf("flush returned %+v, want one result with status OK", r)
	}
	if n := x.table.Len(); n != 0 {
		t.Errorf("after a flush, Len() = %d, want 0", n)
	}
}

// An entry with several ops is applied atomically. A writer repeatedly sets three keys to the same
// value in one entry, and a reader that locks the stripes of all three keys must always see equal
// values.
func TestBatch_IsAtomicForReaders(t *testing.T) {
	x := newMachine(t)
	keys := [][]byte{[]byte("first"), []byte("second"), []byte("third")}
	var mask uint64
	for _, key := range keys {
		mask |= 1 << x.table.StripeIndex(x.table.Hash(key))
	}
	var wg sync.WaitGroup
	wg.Add(1)
	go func() {
		defer wg.Done()
		for i := range 2000 {
			value := fmt.Appendf(nil, "%d", i)
			entry := Begin(nil)
			for _, key := range keys {
				entry = AppendPut(entry, key, value, PutOp{})
			}
			SetCount(entry, len(keys))
			if err := x.applier.Apply(x.table, uint64(i+1), entry, nil); err != nil {
				t.Error(err)
			}
		}
	}()
	for range 2000 {
		x.table.LockMask(mask)
		var seen []string
		for _, key := range keys {
			var e store.Entry
			h := x.table.Hash(key)
			x.table.Stripe(h).Find(h, key, &e)
			seen = append(seen, string(e.Value))
		}
		x.table.UnlockMask(mask)
		if seen[0] != seen[1] || seen[1] != seen[2] {
			t.Fatalf("the three keys have the values %q, want them to be equal", seen)
		}
	}
	wg.Wait()
}

// countSink counts results without allocating.
type countSink struct{ n int }

func (c *countSink) Result(int, *Result) { c.n++ }

func TestApplier_DoesNotAllocate(t *testing.T) {
	x := newMachine(t)
	key := []byte("key:000000000001")
	entries := [][]byte{
		AppendPut(Begin(nil), key, []byte("12"), PutOp{Flags: ReturnOld}),
		AppendIncr(Begin(nil), key, 1, 0),
		AppendExpire(Begin(nil), key, 1<<40, ExpireXX),
		AppendPut(AppendPut(Begin(nil), key, []byte("12"), PutOp{}), []byte("k2"), []byte("3"), PutOp{}),
	}
	SetCount(entries[3], 2)
	sink := &countSink{}
	apply := func() {
		for i, entry := range entries {
			if err := x.applier.Apply(x.table, uint64(i+1), entry, sink); err != nil {
				t.Fatal(err)
			}
		}
	}
	apply()
	if allocs := testing.AllocsPerRun(100, apply); allocs != 0 {
		t.Fatalf("Apply made %v allocations per run, want 0", allocs)
	}
}

func TestEncode_DoesNotAllocate(t *testing.T) {
	requests := [][][]byte{
		{[]byte("SET"), []byte("key"), []byte("value")},
		{[]byte("SET"), []byte("key"), []byte("value"), []byte("EX"), []byte("10"), []byte("NX")},
		{[]byte("INCRBY"), []byte("key"), []byte("5")},
		{[]byte("EXPIRE"), []byte("key"), []byte("5"), []byte("GT")},
	}
	entry := make([]byte, 0, 1024)
	if allocs := testing.AllocsPerRun(100, func() {
		for _, args := range requests {
			spec, err := theTable.Resolve(args)
			if err != nil {
				t.Fatal(err)
			}
			if entry, err = spec.Encode(Begin(entry[:0]), args, 1); err != nil {
				t.Fatal(err)
			}
		}
	}); allocs != 0 {
		t.Fatalf("Resolve and Encode made %v allocations per run, want 0", allocs)
	}
}

// FuzzApply checks that Apply is safe on arbitrary input. Its allocations must be proportional to
// the size of the entry, it must reject exactly the entries that Validate rejects, and a rejected
// entry must not modify the table.
func FuzzApply(f *testing.F) {
	f.Add(AppendPut(Begin(nil), []byte("k"), []byte("1"), PutOp{Flags: ReturnOld, ExpireAt: 5}))
	f.Add(AppendIncr(BeginSession(nil, Session{Seq: 1}), []byte("k"), -1, 0))
	f.Add(AppendFlush(Begin(nil), database.All))
	twoOps := AppendExpire(AppendDelete(Begin(nil), []byte("k"), DeleteOp{Flags: IfVersion}), []byte("k"), 9, ExpireGT)
	SetCount(twoOps, 2)
	f.Add(twoOps)
	// This get claims a key length of 4 GiB - 1, encoded as a uvarint, but contains no key.
	f.Add(append(Begin(nil), opGet, 0, 0xff, 0xff, 0xff, 0xff, 0x0f))
	f.Fuzz(func(t *testing.T, entry []byte) {
		table := store.New(store.Options{Stripes: 2})
		defer table.Close()
		mustApply(t, table, 1, 0, AppendPut(nil, []byte("k"), []byte("1"), PutOp{}))
		before := Fingerprint(table, 0)
		var m0, m1 runtime.MemStats
		applier := NewApplier(theTable)
		runtime.ReadMemStats(&m0)
		err := applier.Apply(table, 2, entry, nil)
		runtime.ReadMemStats(&m1)
		if allocated, limit := m1.TotalAlloc-m0.TotalAlloc, uint64(20<<10+4*len(entry)); allocated > limit {
			t.Fatalf("applying an entry of %d bytes allocated %d bytes, want at most %d", len(entry), allocated, limit)
		}
		if (err == nil) != (theTable.Validate(entry) == nil) {
			t.Fatalf("Apply returned %v and Validate returned %v, want both to succeed or both to fail",
				err, theTable.Validate(entry))
		}
		if err != nil && Fingerprint(table, 0) != before {
			t.Fatalf("Apply failed with %v, but modified the table", err)
		}
	})
}

func BenchmarkApply(b *testing.B) {
	const keys = 1 << 16
	value := bytes.Repeat([]byte("x"), 64)
	for _, bench := range []struct {
		name   string
		append func(dst, key []byte) []byte
	}{
		{"put", func(dst, key []byte) []byte { return AppendPut(dst, key, value, PutOp{}) }},
		{"increment", func(dst, key []byte) []byte { return AppendIncr(dst, key, 1, 0) }},
		{"delete", func(dst, key []byte) []byte { return AppendDelete(dst, key, DeleteOp{}) }},
	} {
		b.Run(bench.name, func(b *testing.B) {
			table := store.New(store.Options{})
			defer table.Close()
			key := []byte("key:000000")
			applier := NewApplier(theTable)
			var entry []byte
			sink := &countSink{}
			b.ReportAllocs()
			i := uint64(0)
			for b.Loop() {
				i++
				// Multiplying by a prime visits the keys in a scattered order. The digits are
				// written in place to avoid allocating.
				for n, at := i*7919%keys, len(key)-1; n > 0; n, at = n/10, at-1 {
					key[at] = '0' + byte(n%10)
				}
				entry = bench.append(Begin(entry[:0]), key)
				if err := applier.Apply(table, i, entry, sink); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkResolveAndEncodeSET(b *testing.B) {
	args := [][]byte{[]byte("SET"), []byte("key:000000000001"), []byte("xxx")}
	var entry []byte
	b.ReportAllocs()
	for b.Loop() {
		spec, _ := theTable.Resolve(args)
		entry, _ = spec.Encode(Begin(entry[:0]), args, 1)
	}
}

// A write whose expiry time has already passed succeeds, but leaves no key behind.
func TestApply_DoesNotStoreAnAlreadyExpiredKey(t *testing.T) {
	x := newMachine(t)
	key := []byte("k")
	for name, op := range map[string][]byte{
		"put":       AppendPut(nil, key, []byte("v"), PutOp{ExpireAt: 50}),
		"increment": AppendIncr(nil, key, 1, 50),
	} {
		if r := mustApply(t, x.table, 1, 50, op)[0]; r.status != wire.OK {
			t.Errorf("%s: got status %v, want OK", name, r.status)
		}
		if n := x.table.Len(); n != 0 {
			t.Errorf("after %s with a past expiry, Len() = %d, want 0", name, n)
		}
	}
	// If the key already exists, such a write removes it.
	mustApply(t, x.table, 1, 0, AppendPut(nil, key, []byte("v"), PutOp{}))
	mustApply(t, x.table, 2, 50, AppendPut(nil, key, []byte("v"), PutOp{ExpireAt: 50}))
	if n := x.table.Len(); n != 0 {
		t.Errorf("after overwriting a key with an already expired value, Len() = %d, want 0", n)
	}
}

// lockRecorder is a Sink that records, for each result, whether any lock stripe of the table was
// locked when the result was delivered.
type lockRecorder struct {
	t      *store.Table
	locked []bool
}

func (l *lockRecorder) Result(int, *Result) {
	free := true
	// The top bits of a hash select its stripe, so these 64 hashes cover every stripe.
	for i := range uint64(64) {
		s := l.t.Stripe(i << 58)
		if s.TryLock() {
			s.Unlock()
		} else {
			free = false
		}
	}
	l.locked = append(l.locked, !free)
}

func TestBatch_HoldsLocksUntilAllOpsAreApplied(t *testing.T) {
	table := store.New(store.Options{Stripes: 4})
	defer table.Close()
	e := Begin(nil)
	for i := range 20 {
		e = AppendPut(e, fmt.Appendf(nil, "key-%d", i), []byte("v"), PutOp{})
	}
	SetCount(e, 20)
	l := &lockRecorder{t: table}
	if err := theTable.Apply(table, 1, e, l); err != nil {
		t.Fatal(err)
	}
	if len(l.locked) != 20 || slices.Contains(l.locked, false) {
		t.Errorf("stripe locked at each result = %v, want true for all 20 results", l.locked)
	}
}

// Each partition has an Applier, which may stay idle for a long time after a large write.
func TestApplier_DoesNotRetainALargeEntry(t *testing.T) {
	entry := AppendPut(Begin(nil), []byte("k"), make([]byte, 1<<20), PutOp{})
	SetCount(entry, 1)
	retained := weak.Make(&entry[0])
	a := NewApplier(theTable)
	table := store.New(store.Options{})
	defer table.Close()
	if err := a.Apply(table, 1, entry, nil); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if retained.Value() != nil {
		t.Error("the entry is still reachable after Apply")
	}
	runtime.KeepAlive(a)
}
