package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// This file tests the key-value operations of the native protocol, VegaDB's binary alternative to
// RESP, on a standalone node. OnNativePolicies repeats a test in memory and with each of two fsync
// policies.
//
// c.Call(op, flags, body) sends one request and returns its reply. The wire.Append functions encode
// the bodies, as in AppendPut(dst, flags, key, value, expiry, version), where the flags determine
// whether expiry and version are used. A key's version grows with each write, which allows
// compare-and-set. WantReply takes a label for failure messages, the reply, and the expected status
// and body.

func TestNative_PutsHonorTheirConditions(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		put := func(flags uint8, value string, expiry, version uint64) wire.Response {
			return c.Call(wire.OpPut, flags, wire.AppendPut(nil, flags, "k", value, expiry, version))
		}
		get := func() wire.Response { return c.Call(wire.OpGet, 0, []byte("k")) }
		harness.WantReply(t, "if present, key missing", put(wire.WriteIfPresent, "x", 0, 0), wire.NotFound, "")
		// Version 0 stands for a missing key, so this put succeeds.
		harness.WantReply(t, "if version 0, key missing", put(wire.WriteIfVersion, "one", 0, 0), wire.OK, "")
		harness.WantReply(t, "if absent, key exists", put(wire.WriteIfAbsent, "x", 0, 0), wire.AlreadyExists, "")
		version := get().Version
		mismatched := put(wire.WriteIfVersion, "x", 0, version+1)
		harness.WantReply(t, "if version, wrong version", mismatched, wire.VersionMismatch, "")
		if mismatched.Version != version {
			t.Errorf("the VERSION_MISMATCH reply has version %d, want the current version %d",
				mismatched.Version, version)
		}
		matched := put(wire.WriteIfVersion, "two", 0, version)
		harness.WantReply(t, "if version, correct version", matched, wire.OK, "")
		if got := get(); string(got.Body) != "two" || got.Version != matched.Version || matched.Version <= version {
			t.Errorf(`GET after the PUT = %q with version %d, want "two" with version %d, which must exceed %d`,
				got.Body, got.Version,
				matched.Version, version)
		}
		// With WriteReturnOld, the body is the byte 1 followed by the previous value.
		harness.WantReply(t, "return old", put(wire.WriteReturnOld, "three", 0, 0), wire.OK, "\x01two")
		harness.WantReply(t, "a failed condition returns the old value",
			put(wire.WriteIfAbsent|wire.WriteReturnOld, "x", 0, 0), wire.AlreadyExists, "\x01three")
		harness.WantReply(t, "conflicting conditions", put(wire.WriteIfAbsent|wire.WriteIfPresent, "x", 0, 0),
			wire.InvalidArgument, "")
		// Set a TTL of 10 s. It must survive an overwrite with WriteKeepTTL.
		harness.WantReply(t, "with TTL", put(wire.WriteTTL, "four", 10_000, 0), wire.OK, "")
		harness.WantReply(t, "keep TTL", put(wire.WriteKeepTTL, "five", 0, 0), wire.OK, "")
		c.Harness.Clock.Advance(9 * time.Second)
		harness.WantReply(t, "after 9 s", get(), wire.OK, "five")
		c.Harness.Clock.Advance(2 * time.Second)
		harness.WantReply(t, "after 11 s", get(), wire.NotFound, "")
		// A put whose expiry is in the past succeeds, and deletes the existing key.
		past := uint64(c.Harness.Clock.Now().UnixMilli() - 1)
		put(0, "six", 0, 0)
		harness.WantReply(t, "expiry in the past", put(wire.WriteExpireAt, "x", past, 0), wire.OK, "")
		harness.WantReply(t, "deletes", get(), wire.NotFound, "")
	})
}

func TestNative_GetReturnsMetadata(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		c.Call(wire.OpPut, wire.WriteTTL, wire.AppendPut(nil, wire.WriteTTL, "k", "value", 5000, 0))
		c.Put("for-ever", "")
		for flags, wantValue := range map[uint8]string{wire.GetMeta: "value", wire.GetMeta | wire.GetNoValue: ""} {
			r := c.Call(wire.OpGet, flags, []byte("k"))
			var m wire.EntryMeta
			value, err := m.Decode(r.Body)
			if err != nil || string(value) != wantValue || m.RemainingMs != 5000 || m.ValueLen != 5 ||
				m.ExpireAt != uint64(c.Harness.Clock.Now().UnixMilli()+5000) {
				t.Errorf("GET with flags %d returned metadata %+v, value %q and error %v, want length 5 "+
					"and a TTL of 5000 ms", flags, m, value, err)
			}
		}
		var m wire.EntryMeta
		if _, err := m.Decode(c.Call(wire.OpGet, wire.GetMeta, []byte("for-ever")).Body); err != nil ||
			m.RemainingMs != -1 || m.ExpireAt != 0 || m.ValueLen != 0 {
			t.Errorf("GET of a key without expiry returned metadata %+v and error %v, want length 0 "+
				"and RemainingMs -1", m, err)
		}
		harness.WantReply(t, "absent", c.Call(wire.OpGet, wire.GetMeta, []byte("nothing")), wire.NotFound, "")
		harness.WantReply(t, "PUT empty key", c.Put("", "empty"), wire.OK, "")
		harness.WantReply(t, "GET empty key", c.Call(wire.OpGet, 0, nil), wire.OK, "empty")
	})
}

func TestNative_DeletesIncrementsExpiresAndPersists(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		version := c.Put("d", "v").Version
		harness.WantReply(t, "delete with the wrong version",
			c.Call(wire.OpDelete, wire.WriteIfVersion, wire.AppendDelete(nil, wire.WriteIfVersion, "d", version+7)),
			wire.VersionMismatch, "")
		harness.WantReply(t, "delete with the correct version, return old",
			c.Call(wire.OpDelete, wire.WriteIfVersion|wire.WriteReturnOld,
				wire.AppendDelete(nil, wire.WriteIfVersion|wire.WriteReturnOld, "d", version)), wire.OK, "\x01v")
		harness.WantReply(t, "delete a missing key", c.Call(wire.OpDelete, 0, wire.AppendDelete(nil, 0, "d", 0)),
			wire.NotFound, "")

		incr := func(delta int64, flags uint8, expiry uint64) wire.Response {
			return c.Call(wire.OpIncrement, flags, wire.AppendIncrement(nil, flags, "n", delta, expiry))
		}
		harness.WantReply(t, "create with expiry", incr(5, wire.WriteTTL, 3000), wire.OK,
			string(wire.AppendInt(nil, 5)))
		// The TTL of an increment applies only if it creates the key, so the key still expires
		// after 3 s.
		harness.WantReply(t, "keep the expiry", incr(-7, wire.WriteTTL, 90_000), wire.OK,
			string(wire.AppendInt(nil, -2)))
		c.Harness.Clock.Advance(4 * time.Second)
		harness.WantReply(t, "restart after expiry", incr(1, 0, 0), wire.OK, string(wire.AppendInt(nil, 1)))
		harness.WantReply(t, "overflow", incr(1<<63-1, 0, 0), wire.Overflow, "")
		c.Put("word", "w")
		harness.WantReply(t, "not a number",
			c.Call(wire.OpIncrement, 0, wire.AppendIncrement(nil, 0, "word", 1, 0)), wire.NotInteger, "")

		expire := func(flags uint8, ms uint64) wire.Status {
			return c.Call(wire.OpExpire, flags|wire.WriteTTL, wire.AppendExpire(nil, "word", ms)).Status
		}
		// The steps build on each other. The key starts without an expiry, which counts as later
		// than any deadline.
		for i, step := range []struct {
			flags uint8
			ms    uint64
			want  wire.Status
		}{
			{wire.ExpireIfSome, 1000, wire.ConditionFailed}, {wire.ExpireIfLater, 1000, wire.ConditionFailed},
			{wire.ExpireIfEarlier, 9000, wire.OK}, {wire.ExpireIfNone, 1000, wire.ConditionFailed},
			{wire.ExpireIfLater, 5000, wire.ConditionFailed}, {wire.ExpireIfLater, 9500, wire.OK},
			{wire.ExpireIfEarlier, 9600, wire.ConditionFailed}, {wire.ExpireIfSome, 8000, wire.OK},
		} {
			if got := expire(step.flags, step.ms); got != step.want {
				t.Errorf("EXPIRE step %d returned %v, want %v", i, got, step.want)
			}
		}
		harness.WantReply(t, "persist", c.Call(wire.OpPersist, 0, []byte("word")), wire.OK, "")
		harness.WantReply(t, "persist again", c.Call(wire.OpPersist, 0, []byte("word")), wire.ConditionFailed, "")
		harness.WantReply(t, "persist a missing key", c.Call(wire.OpPersist, 0, []byte("gone")), wire.NotFound, "")
		harness.WantReply(t, "expire a missing key",
			c.Call(wire.OpExpire, wire.WriteTTL, wire.AppendExpire(nil, "gone", 5)), wire.NotFound, "")
		harness.WantReply(t, "expire without a TTL or deadline flag",
			c.Call(wire.OpExpire, 0, wire.AppendExpire(nil, "word", 5)), wire.InvalidArgument, "")
	})
}

// The items of a batch span all partitions, but writes to the same key must be applied in order,
// and the results must be returned in request order. A malformed item rejects the whole batch.
func TestNative_BatchesKeepTheOrderOfTheirItems(t *testing.T) {
	const keys = 200
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		put := func(key, value string) harness.WriteItem {
			return harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, value, 0, 0)}
		}
		var items []harness.WriteItem
		gets := wire.BeginBatch(nil)
		// Write each key several times. The last write must win.
		for i := range keys {
			items = append(items, put(fmt.Sprint("key-", i), "early"),
				put(fmt.Sprint("key-", (i*7)%keys), fmt.Sprint("late-", (i*7)%keys)))
			gets = wire.AppendSized(gets, fmt.Sprint("key-", i))
		}
		for i := range keys {
			items = append(items, put(fmt.Sprint("key-", i), fmt.Sprint("last-", i)))
		}
		gets = wire.AppendSized(gets, "absent")
		wire.FinishBatch(gets, 0, keys+1)
		items = append(items,
			harness.WriteItem{Op: wire.OpIncrement, Body: wire.AppendIncrement(nil, 0, "counter", 4, 0)},
			harness.WriteItem{Op: wire.OpIncrement, Body: wire.AppendIncrement(nil, 0, "counter", 5, 0)},
			harness.WriteItem{Op: wire.OpDelete, Body: wire.AppendDelete(nil, 0, "absent", 0)},
			harness.WriteItem{Op: wire.OpIncrement, Body: wire.AppendIncrement(nil, 0, "key-0", 1, 0)})
		got := harness.ItemResults(t, c.Call(wire.OpWriteBatch, 0, harness.WriteBatchBody(items...)))
		if len(got) != len(items) {
			t.Fatalf("WRITEBATCH returned %d results, want %d", len(got), len(items))
		}
		// The first 3*keys items are the puts. The four items after them increment a counter twice,
		// delete a missing key, and increment a value that is not a number.
		for i := range 3 * keys {
			if got[i].Status != wire.OK || got[i].Version == 0 {
				t.Errorf("result of item %d = %+v, want OK with a version", i, got[i])
			}
		}
		for i, want := range []wire.ItemResult{
			{Status: wire.OK, Body: wire.AppendInt(nil, 4)}, {Status: wire.OK, Body: wire.AppendInt(nil, 9)},
			{Status: wire.NotFound}, {Status: wire.NotInteger},
		} {
			if g := got[3*keys+i]; g.Status != want.Status || string(g.Body) != string(want.Body) {
				t.Errorf("result of item %d = %+v, want %+v", 3*keys+i, g, want)
			}
		}
		read := harness.ItemResults(t, c.Call(wire.OpGetBatch, 0, gets))
		for i := range keys {
			if want := fmt.Sprint("last-", i); string(read[i].Body) != want ||
				read[i].Version != got[2*keys+i].Version {
				t.Errorf("GETBATCH result for key %d = %+v, want %q with version %d",
					i, read[i], want, got[2*keys+i].Version)
			}
		}
		if read[keys].Status != wire.NotFound {
			t.Errorf("GETBATCH result for a missing key = %+v, want NOT_FOUND", read[keys])
		}
		if empty := harness.ItemResults(t, c.Call(wire.OpWriteBatch, 0, harness.WriteBatchBody())); len(empty) != 0 {
			t.Errorf("an empty WRITEBATCH returned %+v, want no results", empty)
		}
		malformed := harness.WriteBatchBody(put("not-written", "x"), harness.WriteItem{Op: wire.OpPut, Body: []byte{1}})
		if r := c.Call(wire.OpWriteBatch, 0, malformed); r.Status != wire.InvalidArgument {
			t.Errorf("WRITEBATCH with a malformed item returned %v, want INVALID_ARGUMENT", r.Status)
		}
		harness.WantReply(t, "the other item", c.Call(wire.OpGet, 0, []byte("not-written")), wire.NotFound, "")
		harness.WantReply(t, "a read in a batch",
			c.Call(wire.OpWriteBatch, 0,
				harness.WriteBatchBody(harness.WriteItem{Op: wire.OpGet, Body: []byte("k")})), wire.InvalidArgument, "")
	})
}

// GETBATCH processes its keys in a three-stage pipeline, which prefetches only if the node holds
// enough data. This test enables prefetching and tries every batch size below 30, to cover filling
// and draining the pipeline.
func TestNative_GetBatchReturnsKeysInOrderAtEverySize(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Preload("ballast", 2*harness.PrefetchBytes)
	c := h.ConnectNative()
	if !c.Session.Backend.WantsPrefetch() {
		t.Fatal("WantsPrefetch() = false, want true")
	}
	gets := wire.BeginBatch(nil)
	for n := range 30 {
		wire.FinishBatch(gets, 0, n)
		got := harness.ItemResults(t, c.Call(wire.OpGetBatch, 0, gets))
		if len(got) != n {
			t.Fatalf("GETBATCH returned %d results, want %d", len(got), n)
		}
		for i := range got {
			if string(got[i].Body) != fmt.Sprint(i) {
				t.Errorf("value of key %d in a batch of %d = %q, want the key's number", i, n, got[i].Body)
			}
		}
		// Extend the batch by one key for the next iteration. Without its last byte, the batch must
		// be rejected.
		wire.FinishBatch(gets, 0, n+1)
		gets = wire.AppendSized(gets, fmt.Sprint("key-", n))
		harness.WantReply(t, "truncated last key", c.Call(wire.OpGetBatch, 0, gets[:len(gets)-1]),
			wire.InvalidArgument, "")
		c.Put(fmt.Sprint("key-", n), fmt.Sprint(n))
	}
}

func TestNative_ScansFindEveryKeyOnce(t *testing.T) {
	const keys = 3000
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		var items []harness.WriteItem
		for i := range keys {
			for _, prefix := range []string{"a:", "b:"} {
				items = append(items, harness.WriteItem{Op: wire.OpPut,
					Body: wire.AppendPut(nil, 0, fmt.Sprint(prefix, i), "value", 0, 0)})
			}
		}
		harness.ItemResults(t, c.Call(wire.OpWriteBatch, 0, harness.WriteBatchBody(items...)))
		for _, flags := range []uint8{0, wire.ScanKeysOnly} {
			for _, limit := range []uint32{1, 7, 100, 0} {
				if limit == 1 && flags == 0 {
					continue
				}
				seen := c.ScanAll(flags, "a:", limit)
				for i := range keys {
					if seen[fmt.Sprint("a:", i)] != 1 {
						t.Fatalf("scan with limit %d returned key %d %d times, want once",
							limit, i, seen[fmt.Sprint("a:", i)])
					}
				}
				if len(seen) != keys {
					t.Errorf("scan with limit %d returned %d keys, want %d", limit, len(seen), keys)
				}
			}
		}
		harness.WantReply(t, "COUNT", c.Call(wire.OpCount, 0, nil), wire.OK, string(wire.AppendInt(nil, 2*keys)))
		harness.WantReply(t, "FLUSH", c.Call(wire.OpFlush, 0, nil), wire.OK, "")
		harness.WantReply(t, "COUNT", c.Call(wire.OpCount, 0, nil), wire.OK, string(wire.AppendInt(nil, 0)))
		// Cursors that the server never issued must be harmless.
		for _, cursor := range []uint64{1, 1<<48 - 1, 1 << 48, 1 << 60, 1<<64 - 1} {
			if r := c.Call(wire.OpScan, 0, wire.AppendScan(nil, cursor, 10, "")); r.Status != wire.OK {
				t.Errorf("SCAN at cursor %d returned %v, want OK", cursor, r.Status)
			}
		}
	})
}
