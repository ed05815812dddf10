package command

import (
	"fmt"
	"maps"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests Apply against a model: a plain map that implements the same ops. The test
// generates random log entries, applies them to both, and compares the outcomes.

// model is a reference implementation of a table of string keys, written to be as simple as
// possible. The only code that it shares with Apply is the op decoder.
type model map[string]modelEntry

type modelEntry struct {
	value    string
	version  uint64
	expireAt int64
}

// modelResult is a copy of an op's Result that is comparable and remains valid after the Sink
// returns.
type modelResult struct {
	status   wire.Status
	kind     ResultKind
	n        int64
	bytes    string
	version  uint64
	expireAt int64
}

// apply applies a single op to the model and returns the outcome that Apply should report. limit is
// the maximum size of a value, in bytes.
func (m model) apply(index uint64, timestamp int64, limit int64, o op) (out modelResult) {
	key := string(o.key)
	e, live := m[key]
	if live && e.expireAt != 0 && e.expireAt <= timestamp {
		delete(m, key)
		e = modelEntry{}
		live = false
	}
	out.version = e.version
	out.expireAt = e.expireAt
	wantsOld := (o.flags&ReturnOld != 0 && o.code != opGet) || o.code == opGet
	if wantsOld {
		if out.kind = ResultNil; live {
			out.kind = ResultBytes
			out.bytes = e.value
		}
	}
	// set stores the value, or deletes the key if expireAt has already passed. In both cases, it
	// records the new version and expiry in the outcome.
	set := func(value string, expireAt int64) {
		out.version = index
		out.expireAt = expireAt
		if expireAt != 0 && expireAt <= timestamp {
			delete(m, key)
			return
		}
		m[key] = modelEntry{value, index, expireAt}
	}
	reportOneKeyChanged := func() {
		if !wantsOld {
			out.kind = ResultInt
			out.n = 1
		}
	}
	if !wantsOld && (o.code == opDelete || o.code == opExpire || o.code == opPersist) {
		out.kind = ResultInt
	}
	switch o.code {
	case opPut:
		switch {
		case o.flags&IfVersion != 0 && e.version != o.ifVersion:
			out.status = wire.VersionMismatch
		case o.flags&IfAbsent != 0 && live:
			out.status = wire.AlreadyExists
		case o.flags&IfPresent != 0 && !live:
			out.status = wire.NotFound
		case o.flags&KeepTTL != 0:
			set(string(o.value), e.expireAt)
		default:
			set(string(o.value), o.expireAt)
		}
	case opDelete:
		switch {
		case o.flags&IfVersion != 0 && e.version != o.ifVersion:
			out.status = wire.VersionMismatch
		case !live:
			out.status = wire.NotFound
		default:
			delete(m, key)
			out.version = index
			out.expireAt = 0
			reportOneKeyChanged()
		}
	case opIncr:
		m.incr(&out, o, e, live, set)
	case opAppend:
		value := e.value + string(o.value)
		if int64(len(value)) > limit && len(o.value) > 0 {
			out.status = wire.TooLarge
		} else {
			out.kind = ResultInt
			out.n = int64(len(value))
			set(value, e.expireAt)
		}
	case opExpire:
		f := o.flags
		noExpiry := e.expireAt == 0
		switch {
		case !live:
			out.status = wire.NotFound
		case f&ExpireNX != 0 && !noExpiry, f&ExpireXX != 0 && noExpiry,
			f&ExpireGT != 0 && (noExpiry || o.expireAt <= e.expireAt),
			f&ExpireLT != 0 && !noExpiry && o.expireAt >= e.expireAt:
			out.status = wire.ConditionFailed
		case o.expireAt <= timestamp:
			delete(m, key)
			out.version = index
			out.expireAt = 0
			reportOneKeyChanged()
		default:
			set(e.value, o.expireAt)
			reportOneKeyChanged()
		}
	case opPersist:
		switch {
		case !live:
			out.status = wire.NotFound
		case e.expireAt == 0:
			out.status = wire.ConditionFailed
		default:
			set(e.value, 0)
			reportOneKeyChanged()
		}
	case opCheck:
		if e.version != o.ifVersion {
			out.status = wire.VersionMismatch
		}
	case opFlush:
		maps.DeleteFunc(m, func(key string, _ modelEntry) bool {
			return o.dbA == database.All || database.Of([]byte(key)) == o.dbA
		})
		return modelResult{version: index}
	case opSwap:
		a, b := o.dbA, o.dbB
		old := maps.Clone(m)
		clear(m)
		for key, e := range old {
			if db, plain := database.Split([]byte(key)); db == a || db == b {
				// a+b-db is the other one of the two databases.
				key = string(database.AppendKey(nil, a+b-db, plain))
				e.version = index
			}
			m[key] = e
		}
		return modelResult{version: index}
	case opClock:
		return modelResult{}
	}
	return out
}

// checksPass reports whether every check op in ops matches the current version of its key.
func (m model) checksPass(now int64, count uint32, ops []byte) bool {
	for range count {
		var o op
		ops, _ = o.decode(ops)
		if o.code != opCheck {
			continue
		}
		e := m[string(o.key)]
		version := uint64(0)
		if e.version != 0 && !Expired(e.expireAt, now) {
			version = e.version
		}
		if version != o.ifVersion {
			return false
		}
	}
	return true
}

// incr applies an increment to the entry e, and stores the new value by calling set.
func (m model) incr(out *modelResult, o op, e modelEntry, live bool, set func(string, int64)) {
	expireAt := o.expireAt
	old := int64(0)
	if live {
		expireAt = e.expireAt
		v, err := strconv.ParseInt(e.value, 10, 64)
		// As in Redis, only the canonical form is an integer, so "01" and "-0" are rejected.
		if err != nil || strconv.FormatInt(v, 10) != e.value {
			out.status = wire.NotInteger
			return
		}
		old = v
	}
	// The addition has overflowed if both operands have the same sign and the sum has the opposite
	// sign.
	sum := old + o.delta
	if (old > 0 && o.delta > 0 && sum < 0) || (old < 0 && o.delta < 0 && sum >= 0) {
		out.status = wire.Overflow
		return
	}
	out.kind = ResultInt
	out.n = sum
	set(strconv.FormatInt(sum, 10), expireAt)
}

// drawOp appends a random op to dst. Keys are drawn from a small set, so that ops often affect the
// same key. The keys that start with "\x00db" belong to databases 1, 2 and 257.
func drawOp(t *rapid.T, dst []byte, now int64, index uint64) []byte {
	key := []byte(rapid.SampledFrom([]string{"", "a", "\x00db1a", "\x00db2a", database.HighMark + "0101a", "b", "c", "{a}d", "k\x00\r\n"}).Draw(t, "key"))
	if rapid.IntRange(0, 20).Draw(t, "long key") == 0 {
		// The encoded key length grows from one byte to two between 127 and 128.
		key = make([]byte, rapid.SampledFrom([]int{127, 128, 300}).Draw(t, "key length"))
	}
	value := []byte(rapid.OneOf(
		rapid.SampledFrom([]string{"", "0", "1", "-1", "-0", "01", " 1", "9223372036854775807", "-9223372036854775808", "x"}),
		rapid.StringN(0, 40, 200),
	).Draw(t, "value"))
	expiry := rapid.OneOf(
		rapid.Int64Range(now-3, now+10),
		rapid.SampledFrom([]int64{0, -1, 1, 1<<63 - 1, -1 << 63}),
	)
	version := rapid.Uint64Range(0, index)
	drawFlags := func(flags ...OpFlags) (all OpFlags) {
		for _, f := range flags {
			if rapid.IntRange(0, 2).Draw(t, "flag") == 0 {
				all |= f
			}
		}
		return all
	}
	delta := rapid.OneOf(rapid.Int64Range(-3, 3), rapid.SampledFrom([]int64{1<<63 - 1, -1 << 63})).Draw(t, "delta")
	switch rapid.SampledFrom([]int{opPut, opPut, opPut, opDelete, opIncr, opIncr, opAppend, opExpire, opExpire, opPersist, opGet, opClock, opCheck}).Draw(t, "op") {
	case opPut:
		return AppendPut(dst, key, value, PutOp{drawFlags(IfAbsent, IfPresent, IfVersion, KeepTTL, ReturnOld),
			expiry.Draw(t, "at"), version.Draw(t, "version")})
	case opDelete:
		return AppendDelete(dst, key, DeleteOp{drawFlags(IfVersion, ReturnOld), version.Draw(t, "version")})
	case opIncr:
		return AppendIncr(dst, key, delta, expiry.Draw(t, "at"))
	case opAppend:
		return AppendAppend(dst, key, value)
	case opExpire:
		return AppendExpire(dst, key, expiry.Draw(t, "at"),
			drawFlags(ExpireNX, ExpireXX, ExpireGT, ExpireLT, ReturnOld))
	case opPersist:
		return AppendPersist(dst, key, drawFlags(ReturnOld))
	case opGet:
		return AppendGet(dst, key)
	case opCheck:
		return AppendCheck(dst, key, version.Draw(t, "version"))
	}
	return AppendClock(dst)
}

// drawEntry returns a random log entry with the timestamp now. Most entries have a single op, but
// some have none or several, or flush or swap databases.
func drawEntry(t *rapid.T, now int64, index uint64) []byte {
	entry := Begin(nil)
	if rapid.IntRange(0, 9).Draw(t, "session") == 0 {
		entry = BeginSession(nil, Session{Seq: index})
	}
	SetTimestamp(entry, now)
	if rapid.IntRange(0, 4).Draw(t, "limited") == 0 {
		SetValueLimit(entry, 10)
	}
	if rapid.IntRange(0, 30).Draw(t, "flush") == 0 {
		return AppendFlush(entry, rapid.SampledFrom([]int{database.All, 0, 1, 2, 16, 257}).Draw(t, "database"))
	}
	if rapid.IntRange(0, 20).Draw(t, "swap") == 0 {
		return AppendSwap(entry, 0, rapid.SampledFrom([]int{1, 2, 257}).Draw(t, "with"))
	}
	n := rapid.SampledFrom([]int{1, 1, 1, 1, 0, 2, 5, 20}).Draw(t, "ops")
	for range n {
		entry = drawOp(t, entry, now, index)
	}
	SetCount(entry, n)
	return entry
}

// collectOutcomes returns a Sink that appends each result to *outcomes. It panics if the results
// arrive out of order.
func collectOutcomes(outcomes *[]modelResult) Sink {
	return SinkFunc(func(i int, r *Result) {
		if i != len(*outcomes) {
			panic(fmt.Sprintf("got result %d, want result %d next", i, len(*outcomes)))
		}
		*outcomes = append(*outcomes, modelResult{r.Status, r.Kind, r.Int, string(r.Bytes), r.Version, r.ExpireAt})
	})
}

// This test applies a random log to both a table and the model, and compares the results and the
// contents after each entry. It then replays the log on a table with a different number of lock
// stripes, which must end up with the same data.
func TestApply_MatchesTheModel(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		table := store.New(store.Options{})
		replica := store.New(store.Options{Stripes: 1})
		defer table.Close()
		defer replica.Close()
		m := model{}
		now := int64(1000)
		applier := NewApplier(theTable)
		var log [][]byte
		for index := uint64(1); index <= uint64(rapid.IntRange(1, 30).Draw(t, "entries")); index++ {
			now += rapid.Int64Range(0, 5).Draw(t, "elapsed")
			entry := drawEntry(t, now, index)
			log = append(log, entry)
			var got, want []modelResult
			if err := applier.Apply(table, index, entry, collectOutcomes(&got)); err != nil {
				t.Fatal(err)
			}
			h, ops, _ := decodeHeader(entry)
			rejected := !m.checksPass(now, h.count, ops)
			for range h.count {
				var o op
				ops, _ = o.decode(ops)
				// In an entry with several ops, the checks guard the whole entry. If one fails, no
				// op is applied and all report VersionMismatch. Otherwise, each check has an empty
				// result.
				if rejected && h.count > 1 {
					want = append(want, modelResult{status: wire.VersionMismatch})
					continue
				}
				if o.code == opCheck && h.count > 1 {
					want = append(want, modelResult{})
					continue
				}
				want = append(want, m.apply(index, now, h.valueLimit, o))
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("results of entry %d (%x):\n got %v\nwant %v", index, entry, got, want)
			}
			compareWithModel(t, table, m, now)
		}
		// Replay the log, as a follower or a restarted node would.
		for i, entry := range log {
			if err := theTable.Apply(replica, uint64(i+1), entry, nil); err != nil {
				t.Fatal(err)
			}
		}
		if a, b := Fingerprint(table, now), Fingerprint(replica, now); a != b {
			t.Fatalf("replaying the same log produced the fingerprints %x and %x, want them to be equal", a, b)
		}
	})
}

// compareWithModel fails the test unless the table and the model have the same unexpired keys, with
// the same values, versions and expiry times.
func compareWithModel(t *rapid.T, table *store.Table, m model, now int64) {
	live := 0
	for key, want := range m {
		h := table.Hash([]byte(key))
		s := table.Stripe(h)
		s.Lock()
		var e store.Entry
		found := s.Find(h, []byte(key), &e)
		got := modelEntry{string(e.Value), e.Version, e.ExpireAt}
		s.Unlock()
		if want.expireAt != 0 && want.expireAt <= now {
			continue
		}
		live++
		if !found || got != want {
			t.Fatalf("key %q = %+v, want %+v", key, got, want)
		}
	}
	view := table.NewView()
	defer view.Close()
	inTable := 0
	for scratch := view.Next(nil); len(scratch) > 0; scratch = view.Next(scratch) {
		for i := range scratch {
			if !Expired(scratch[i].ExpireAt, now) {
				inTable++
			}
		}
	}
	if inTable != live {
		t.Fatalf("the table contains %d unexpired keys, want %d, as in the model", inTable, live)
	}
}

// Each case builds a table that differs from the base case in one way, and all fingerprints must be
// distinct. A case gives n more ops to apply, the log index (which becomes the keys' version), and
// the time at which to take the fingerprint.
func TestFingerprint_DetectsEveryDifference(t *testing.T) {
	base := []byte(nil)
	base = AppendPut(base, []byte("a"), []byte("1"), PutOp{})
	base = AppendPut(base, []byte("b"), []byte("2"), PutOp{ExpireAt: 100})
	seen := map[uint64]string{}
	for name, ops := range map[string]struct {
		more  []byte
		n     int
		index uint64
		now   int64
	}{
		"base":            {nil, 0, 1, 0},
		"another version": {nil, 0, 2, 0},
		"another value":   {AppendPut(nil, []byte("a"), []byte("2"), PutOp{}), 1, 1, 0},
		"another expiry":  {AppendExpire(nil, []byte("b"), 200, 0), 1, 1, 0},
		"one more":        {AppendPut(nil, []byte("c"), []byte("2"), PutOp{}), 1, 1, 0},
		"one expired":     {nil, 0, 1, 100},
		"bytes moved":     {AppendPut(nil, []byte("a1"), nil, PutOp{}), 1, 1, 0},
		"swapped":         {AppendPut(AppendPut(nil, []byte("a"), []byte("2"), PutOp{ExpireAt: 100}), []byte("b"), []byte("1"), PutOp{}), 2, 1, 0},
	} {
		x := newMachine(t)
		entry := append(append(Begin(nil), base...), ops.more...)
		SetCount(entry, 2+ops.n)
		if err := theTable.Apply(x.table, ops.index, entry, nil); err != nil {
			t.Fatal(err)
		}
		sum := Fingerprint(x.table, ops.now)
		if other, dup := seen[sum]; dup {
			t.Errorf("cases %q and %q have the same fingerprint, want different ones", name, other)
		}
		seen[sum] = name
	}
}
