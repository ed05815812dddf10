package engine_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// This file tests requests in the native protocol, VegaDB's binary alternative to RESP, on a
// cluster node with eight partitions.
//
// The tests replace Raft with a fake, p, which initially leads every partition. A write stays
// pending until the test calls p.Commit(n), which commits the n oldest writes, or p.Fail. A read
// waits at its read barrier (the check that the local replica is up to date) until p.Grant(i, err)
// completes the ith waiting barrier. TryRequest sends a request without waiting, Poll lets the
// connection make progress, Frames returns the replies so far, and One asserts that there is
// exactly one.
//
// h.KeyIn(n) returns a key in partition n, and h.Preload(key, size) stores a string directly in the
// table. harness.Command(flags, respVersion, args...) wraps a Redis command in a native request.

// Every kind of native read must wait for its read barrier. The test covers a barrier that
// succeeds, one that fails, and one that completes after the request's deadline.
func TestNative_ReadsWaitForReadIndex(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	a := h.KeyIn(0)
	b := h.KeyIn(1)
	h.Preload(a, 3)
	h.Preload(b, 5)
	for name, req := range map[string]wire.Request{
		"GET": {Op: wire.OpGet, Body: []byte(a)}, "GETBATCH": {Op: wire.OpGetBatch, Body: harness.KeysBody(a, a)},
		"SCAN":    {Op: wire.OpScan, Body: wire.AppendScan(nil, 0, 100, "")},
		"COMMAND": harness.Command(wire.CommandReads, 2, "STRLEN", a),
	} {
		req.Flags = wire.FlagReceipt | wire.FlagTiming
		if got := c.TryRequest(req); len(got) != 0 {
			t.Fatalf("%s returned %+v before its read barrier completed, want no reply", name, got)
		}
		p.Grant(0, nil)
		c.Poll()
		r := c.One(c.Frames())
		if r.Status != wire.OK || r.Consistency != wire.Linearizable || r.Term != 1 ||
			r.Flags&wire.ReplyIndex == 0 || r.SyncNs == 0 || r.ApplyNs == 0 {
			t.Errorf("%s returned %+v, want a linearizable OK with term 1, an index and timings", name, r)
		}
		c.TryRequest(req)
		p.Grant(0, &partition.NotLeaderError{Partition: 0, Addr: "10.0.0.2:7000"})
		c.Poll()
		if r := c.One(c.Frames()); r.Status != wire.NotLeader || string(r.Leader) != "10.0.0.2:7000" {
			t.Errorf("%s with a failed barrier returned %+v, want NOT_LEADER with the leader's address", name, r)
		}
		req.Flags = wire.FlagDeadline
		req.DeadlineMs = 1
		c.TryRequest(req)
		h.Clock.Advance(2 * time.Millisecond) // the deadline passes
		p.Grant(0, nil)
		c.Poll()
		if r := c.One(c.Frames()); r.Status != wire.Timeout {
			t.Errorf("%s after its deadline returned %+v, want TIMEOUT", name, r)
		}
	}
	if !c.Session.Idle() || c.CopiedBytes() != 0 || h.Server.Stats.InFlight() != 0 {
		t.Errorf("after all reads: idle = %v, %d bytes held, %d requests in flight; want true, 0, 0",
			c.Session.Idle(), c.CopiedBytes(), h.Server.Stats.InFlight())
	}
}

// A GETBATCH requests one read barrier for each partition that it uses. Keys in partitions that
// cannot be read get their own error status, without failing the other keys.
func TestNative_GetBatchUsesOneBarrierPerPartition(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	var keys []string
	for i := range 5 {
		key := h.KeyIn(i)
		h.Preload(key, 1)
		keys = append(keys, key, "{"+key+"}absent")
	}
	p.SetLeader("10.0.0.2:7000", 1)
	// Partition 1 is led by another node, and partition 2 has no leader. Their barriers fail
	// immediately, so only those of partitions 0, 3 and 4 wait.
	p.RemoveLeader(2)
	if got := c.TryRequest(wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody(keys...)}); len(got) != 0 {
		t.Fatalf("GETBATCH returned %+v, want no reply yet", got)
	}
	if reads, _ := p.Waiting(); reads != 3 || len(p.TakeBarriers()) != 5 {
		t.Fatalf("%d reads are waiting, want 3, after 5 barrier requests", reads)
	}
	// Grant's first argument is a position in the list of waiting barriers. Fail the barrier of
	// partition 4, and then pass that of partition 3.
	p.Grant(2, &partition.NotLeaderError{Partition: 4, Addr: "10.0.0.3:7000"})
	p.Grant(1, nil)
	c.Poll()
	if got := c.Frames(); len(got) != 0 {
		t.Fatalf("GETBATCH returned %+v before all barriers completed, want no reply", got)
	}
	p.Grant(0, nil)
	c.Poll()
	items := harness.ItemResults(t, c.One(c.Frames()))
	// Each partition has two items: an existing key and a missing one.
	for i, want := range []wire.Status{wire.OK, wire.NotFound, wire.NotLeader, wire.NotLeader, wire.Unavailable,
		wire.Unavailable, wire.OK, wire.NotFound, wire.NotLeader, wire.NotLeader} {
		if items[i].Status != want {
			t.Errorf("status of item %d = %v, want %v", i, items[i].Status, want)
		}
	}
	r := c.One(c.TryRequest(wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody(keys[2], keys[3])}))
	if r.Status != wire.NotLeader || string(r.Leader) != "10.0.0.2:7000" {
		t.Errorf("GETBATCH with all keys on another node returned %+v, want NOT_LEADER with the leader's address", r)
	}
	if r := c.One(c.TryRequest(wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody()})); r.Status != wire.OK {
		t.Errorf("GETBATCH without keys returned %+v, want OK", r)
	}
}

// Each kind of proposal failure maps to its own status. A WRITEBATCH is atomic only within a
// partition, so its items in other partitions still succeed.
func TestNative_FailedWritesReportTheirOutcome(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	key := h.KeyIn(0)
	otherKey := h.KeyIn(1)
	put := func(key string) harness.WriteItem {
		return harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, "v", 0, 0)}
	}
	notLeader := &partition.NotLeaderError{Partition: 0, Addr: "10.0.0.2:7000"}
	for failure, want := range map[error]wire.Status{notLeader: wire.NotLeader,
		partition.ErrNoLeader: wire.Unavailable, partition.ErrUnknownOutcome: wire.UnknownOutcome} {
		for _, req := range []wire.Request{
			{Op: wire.OpPut, Body: put(key).Body, Flags: wire.FlagReceipt},
			harness.Command(0, 2, "DEL", key, "{"+key+"}2"),
		} {
			c.TryRequest(req)
			p.Fail(failure)
			c.Poll()
			if r := c.One(c.Frames()); r.Status != want {
				t.Errorf("%v returned %+v, want status %v", req.Op, r, want)
			}
		}
		c.TryRequest(wire.Request{Op: wire.OpWriteBatch,
			Body: harness.WriteBatchBody(put(key), put(otherKey), put("{"+key+"}2"))})
		// Fail only the entry of partition 0, which holds the first and last items.
		p.Fail(failure, 0)
		p.Commit(1) // commit the entry of the other partition
		c.Poll()
		items := harness.ItemResults(t, c.One(c.Frames()))
		if items[0].Status != want || items[1].Status != wire.OK || items[2].Status != want {
			t.Errorf("WRITEBATCH returned the items %+v, want %v for the first and last, and "+
				"OK for the second", items, want)
		}
	}
	p.SetLeader("10.0.0.2:7000", 1)
	c.TryRequest(wire.Request{Op: wire.OpWriteBatch, Body: harness.WriteBatchBody(put(key), put(otherKey))})
	p.Commit(1)
	c.Poll()
	if items := harness.ItemResults(t, c.One(c.Frames())); items[0].Status != wire.OK ||
		items[1].Status != wire.NotLeader {
		t.Errorf("WRITEBATCH with one key on another node returned the items %+v, want OK and NOT_LEADER", items)
	}
	r := c.One(c.TryRequest(wire.Request{Op: wire.OpWriteBatch, Body: harness.WriteBatchBody(put(otherKey))}))
	if r.Status != wire.NotLeader || string(r.Leader) != "10.0.0.2:7000" {
		t.Errorf("WRITEBATCH with all keys on another node returned %+v, want NOT_LEADER with the "+
			"leader's address", r)
	}
}

// In a cluster, each page of a native scan contains keys from only the partition named by the
// cursor, because the next partition may have a different leader.
func TestNative_ScanPagesStayWithinOnePartition(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.AutoComplete(t, rand.New(rand.NewPCG(3, 4)))
	c := h.ConnectNative()
	for i := range 8 {
		// Partitions get 0, 50 or 100 keys, so the scan must also cross empty ones.
		for j := range 50 * (i % 3) {
			h.Preload(fmt.Sprintf("{%s}%d", h.KeyIn(i), j), 1)
		}
	}
	p.SetLeader("10.0.0.2:7000", 4)
	pages := map[int]int{}
	keys := 0
	for cursor := uint64(0); ; {
		current := request.CursorPartition(cursor)
		pages[current]++
		r := c.Call(wire.OpScan, wire.ScanKeysOnly, wire.AppendScan(nil, cursor, 20, ""))
		if current == 4 {
			if r.Status != wire.NotLeader {
				t.Errorf("SCAN of a partition led by another node returned %v, want NOT_LEADER", r.Status)
			}
			// The upper bits of a cursor hold the partition number. Skip to the start of partition 5.
			cursor = 5 << request.CursorBits
			continue
		}
		var page wire.ScanPage
		if err := page.Decode(wire.ScanKeysOnly, r.Body); err != nil || r.Status != wire.OK {
			t.Fatalf("SCAN at cursor %d: got error %v and status %v, want a page", cursor, err, r.Status)
		}
		var e wire.ScanEntry
		for {
			ok, err := page.Next(&e)
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				break
			}
			if got := h.Engine.Partition(e.Key).Number; got != current {
				t.Fatalf("a page of partition %d contains a key from partition %d", current, got)
			}
			keys++
		}
		if cursor = page.NextCursor; cursor == 0 {
			break
		}
		if next := request.CursorPartition(cursor); next != current && cursor != uint64(current+1)<<request.CursorBits {
			t.Fatalf("a page of partition %d returned cursor %x, want the same partition or the "+
				"start of the next", current, cursor)
		}
	}
	// Partitions 1, 2, 5 and 7 contribute keys. Partition 4 is led by another node.
	if len(pages) != 8 || keys != 50+100+0+100+0+50 {
		t.Errorf("scanned %d partitions and %d keys, want 8 and 300", len(pages), keys)
	}
	harness.WantReply(t, "a cursor for a nonexistent partition",
		c.Call(wire.OpScan, 0, wire.AppendScan(nil, 77<<request.CursorBits, 20, "")), wire.InvalidArgument, "")
	harness.WantReply(t, "COUNT", c.Call(wire.OpCount, 0, nil), wire.OK, string(wire.AppendInt(nil, int64(keys))))
}

// A receipt reports the guarantees that a request actually received: the consistency level or
// acknowledgments, the Raft term, and the log index that the reply reflects.
func TestNative_ReceiptsReportTheGuaranteesProvided(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.Change(func() { p.HasLease = true })
	c := h.ConnectNative()
	key := h.KeyIn(0)
	roundTrip := func(req wire.Request) wire.Response {
		t.Helper()
		got := c.TryRequest(req)
		reads, writes := p.Waiting()
		if writes > 0 {
			p.Commit(1)
		}
		if reads > 0 {
			p.Grant(0, nil)
		}
		c.Poll()
		return c.One(append(got, c.Frames()...))
	}
	put := wire.Request{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, "v", 0, 0), Flags: wire.FlagReceipt}
	first := roundTrip(put)
	second := roundTrip(put)
	if first.Term != 1 || first.Acks != wire.AcksQuorum || first.Index == 0 || second.Index <= first.Index ||
		second.Index < second.Version {
		t.Errorf("two PUTs returned %+v and %+v, want term 1, quorum acks and increasing indexes", first, second)
	}
	// Each requested level maps to the level that the receipt must report.
	for level, want := range map[wire.Consistency]wire.Consistency{wire.ConsistencyDefault: wire.Linearizable,
		wire.Linearizable: wire.Linearizable,
		wire.Lease:        wire.Lease, wire.SessionReads: wire.SessionReads, wire.Bounded: wire.Bounded,
		wire.Local: wire.Local} {
		get := wire.Request{Op: wire.OpGet, Body: []byte(key), Flags: wire.FlagReceipt | wire.FlagConsistency,
			Consistency: level, ConsistencyArg: second.Index}
		if r := roundTrip(get); r.Consistency != want || r.Term != 1 || r.Index != second.Index ||
			string(r.Body) != "v" || r.Version != second.Version {
			t.Errorf("GET at level %v returned %+v, want level %v and the index and version of the last PUT",
				level, r, want)
		}
		if barriers := p.TakeBarriers(); len(barriers) != 1 || barriers[0].Level != want ||
			(level == wire.SessionReads && barriers[0].Arg != second.Index) {
			t.Errorf("GET at level %v requested the barriers %v, want one at level %v", level, barriers, want)
		}
	}
	session := wire.Request{Op: wire.OpGet, Body: []byte(key), Flags: wire.FlagConsistency,
		Consistency: wire.SessionReads}
	if r := roundTrip(session); r.Index != second.Index || r.Flags&wire.ReplyReceipt != 0 {
		t.Errorf("GET at the session level returned %+v, want the index of the last PUT but no receipt", r)
	}
	absent := wire.Request{Op: wire.OpGet, Body: []byte("{" + key + "}absent"), Flags: wire.FlagReceipt}
	if r := roundTrip(absent); r.Status != wire.NotFound || r.Index != second.Index {
		t.Errorf("GET of a missing key returned %+v, want NOT_FOUND with the index of the last PUT", r)
	}
	// Each partition has its own log, so no single index or term can describe this read.
	both := wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody(key, h.KeyIn(1)),
		Flags: wire.FlagReceipt | wire.FlagConsistency, Consistency: wire.Local}
	if r := roundTrip(both); r.Consistency != wire.Local || r.Index != 0 || r.Term != 0 {
		t.Errorf("GETBATCH across two partitions returned %+v, want level local without an index or term", r)
	}
	incr := harness.Command(0, 3, "INCRBY", "{"+key+"}n", "5")
	incr.Flags = wire.FlagReceipt
	if r := roundTrip(incr); r.Index != second.Index+1 || r.Version != r.Index || string(r.Body) != ":5\r\n" {
		t.Errorf("INCRBY returned %+v, want 5, with the next log index as its index and version", r)
	}
}

// Every kind of native write must store its idempotency key (a session ID and a sequence number) in
// each of its log entries, so that a retry can be recognized. Invalid idempotency keys are
// rejected.
func TestNative_SessionsAreStoredInLogEntries(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	var id wire.SessionID
	// A session ID begins with the session's start time in big-endian order.
	now := h.Server.NowMs()
	for i := range 8 {
		id[i] = byte(now >> (56 - 8*i))
	}
	id[15] = 9
	withSession := func(req wire.Request, seq, acked uint64) wire.Request {
		req.Flags |= wire.FlagSession
		req.Session = id
		req.Sequence = seq
		req.Acknowledged = acked
		return req
	}
	put := harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, "k", "v", 0, 0)}
	other := harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, h.KeyIn(5), "v", 0, 0)}
	for i, req := range []wire.Request{
		{Op: wire.OpPut, Body: put.Body}, {Op: wire.OpDelete, Body: []byte("k")},
		{Op: wire.OpIncrement, Body: wire.AppendIncrement(nil, 0, "n", 1, 0)},
		{Op: wire.OpExpire, OpFlags: wire.WriteTTL, Body: wire.AppendExpire(nil, "k", 5)},
		{Op: wire.OpPersist, Body: []byte("k")},
		{Op: wire.OpWriteBatch, Body: harness.WriteBatchBody(put, other)},
		harness.Command(0, 2, "MSET", "{k}1", "1", "{k}2", "2"), harness.Command(0, 2, "SET", "k", "v"),
	} {
		seq := uint64(i + 1)
		p.Entries = nil
		c.TryRequest(withSession(req, seq, seq-1))
		_, writes := p.Waiting() // a WRITEBATCH has one entry per partition
		p.Commit(writes)
		c.Poll()
		if r := c.One(c.Frames()); r.Status > wire.VersionMismatch {
			t.Errorf("%v returned %+v, want OK or a failed condition", req.Op, r)
		}
		for _, entry := range p.Entries {
			if got, ok := command.EntrySession(entry); !ok ||
				got != (command.Session{ID: id, Seq: seq, Acked: seq - 1}) {
				t.Errorf("the session in the log entry of %v is %+v, %v, want ID %v and sequence %d", req.Op, got,
					ok, id, seq)
			}
		}
		// Expect two entries for the WRITEBATCH, and one for every other request.
		if want := map[wire.Op]int{wire.OpWriteBatch: 2}[req.Op]; len(p.Entries) != max(want, 1) {
			t.Errorf("%v wrote %d log entries, want %d", req.Op, len(p.Entries), max(want, 1))
		}
	}
	plain := wire.Request{Op: wire.OpPut, Body: put.Body}
	for what, req := range map[string]wire.Request{"sequence 0": withSession(plain, 0, 0),
		"already acknowledged": withSession(plain, 5, 5)} {
		if r := c.One(c.TryRequest(req)); r.Status != wire.InvalidArgument {
			t.Errorf("%s returned %+v, want INVALID_ARGUMENT", what, r)
		}
	}
	// Move the session's start time far into the future.
	id[0] = 0xff
	// SESSION_EXPIRED makes the client continue with a new session.
	if r := c.One(c.TryRequest(withSession(plain, 1, 0))); r.Status != wire.SessionExpired {
		t.Errorf("a session with a start time in the far future returned %+v, want SESSION_EXPIRED", r)
	}
}

// A read barrier is valid only for the partition for which it was requested. If that partition is
// split while a read is waiting, the read must fail so that the client retries it.
func TestNative_WaitingReadFailsAfterASplit(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	const key = "moves"
	before := ring.Even(1)
	after, err := before.Split(ring.Slot([]byte(key)), 1)
	if err != nil {
		t.Fatal(err)
	}
	for name, req := range map[string]wire.Request{
		"GET": {Op: wire.OpGet, Body: []byte(key)}, "GETBATCH": {Op: wire.OpGetBatch, Body: harness.KeysBody(key, key)},
		"HLEN":   harness.Command(wire.CommandReads, 2, "HLEN", key),
		"SUNION": harness.Command(wire.CommandReads, 2, "SUNION", key, key),
	} {
		h.Server.Slots.Store(before)
		c.TryRequest(req)
		h.Server.Slots.Store(after)
		p.Grant(0, nil)
		c.Poll()
		if r := c.One(c.Frames()); r.Status != wire.Unavailable {
			t.Errorf("%s returned %+v, want UNAVAILABLE", name, r)
		}
	}
}
