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
			t.Fatalf("%s: answered without leave: %+v", name, got)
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
			t.Errorf("%s, refused: %+v", name, r)
		}
		req.Flags = wire.FlagDeadline
		req.DeadlineMs = 1
		c.TryRequest(req)
		h.Clock.Advance(2 * time.Millisecond) // the deadline passes
		p.Grant(0, nil)
		c.Poll()
		if r := c.One(c.Frames()); r.Status != wire.Timeout {
			t.Errorf("%s, too late: %+v", name, r)
		}
	}
	if !c.Session.Idle() || c.CopiedBytes() != 0 || h.Server.InFlight.Load() != 0 {
		t.Errorf("idle %v, %d bytes held, %d in flight", c.Session.Idle(), c.CopiedBytes(), h.Server.InFlight.Load())
	}
}

// A GETBATCH requests one read barrier for each partition that it uses. Keys in partitions that
// cannot be read get their own error status, without failing the other keys.
func TestNative_BatchOfReadsAsksOncePerPartition(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	var keys []string
	for i := range 5 {
		key := h.KeyIn(i)
		h.Preload(key, 1)
		keys = append(keys, key, "{"+key+"}absent")
	}
	p.SetLeader("10.0.0.2:7000", 1)
	p.RemoveLeader(2)
	if got := c.TryRequest(wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody(keys...)}); len(got) != 0 {
		t.Fatalf("GET_BATCH returned %+v, want no reply yet", got)
	}
	if reads, _ := p.Waiting(); reads != 3 || len(p.TakeBarriers()) != 5 {
		t.Fatalf("%d reads wait", reads)
	}
	p.Grant(2, &partition.NotLeaderError{Partition: 4, Addr: "10.0.0.3:7000"})
	p.Grant(1, nil)
	c.Poll()
	if got := c.Frames(); len(got) != 0 {
		t.Fatalf("answered before all have leave: %+v", got)
	}
	p.Grant(0, nil)
	c.Poll()
	items := harness.ItemResults(t, c.One(c.Frames()))
	for i, want := range []wire.Status{wire.OK, wire.NotFound, wire.NotLeader, wire.NotLeader, wire.Unavailable,
		wire.Unavailable, wire.OK, wire.NotFound, wire.NotLeader, wire.NotLeader} {
		if items[i].Status != want {
			t.Errorf("item %d: %v, want %v", i, items[i].Status, want)
		}
	}
	r := c.One(c.TryRequest(wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody(keys[2], keys[3])}))
	if r.Status != wire.NotLeader || string(r.Leader) != "10.0.0.2:7000" {
		t.Errorf("all of it elsewhere: %+v", r)
	}
	if r := c.One(c.TryRequest(wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody()})); r.Status != wire.OK {
		t.Errorf("no keys: %+v", r)
	}
}

func TestNative_WritesThatFailAreAnsweredByWhatIsKnown(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	key := h.KeyIn(0)
	other := h.KeyIn(1)
	put := func(key string) harness.WriteItem {
		return harness.WriteItem{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, "v", 0, 0)}
	}
	elsewhere := &partition.NotLeaderError{Partition: 0, Addr: "10.0.0.2:7000"}
	for fault, want := range map[error]wire.Status{elsewhere: wire.NotLeader,
		partition.ErrNoLeader: wire.Unavailable, partition.ErrUnknownOutcome: wire.UnknownOutcome} {
		for _, req := range []wire.Request{
			{Op: wire.OpPut, Body: put(key).Body, Flags: wire.FlagReceipt},
			harness.Command(0, 2, "DEL", key, "{"+key+"}2"),
		} {
			c.TryRequest(req)
			p.Fail(fault)
			c.Poll()
			if r := c.One(c.Frames()); r.Status != want {
				t.Errorf("%v: %+v, want %v", req.Op, r, want)
			}
		}
		c.TryRequest(wire.Request{Op: wire.OpWriteBatch,
			Body: harness.WriteBatchBody(put(key), put(other), put("{"+key+"}2"))})
		p.Fail(fault, 0)
		p.Commit(1) // commit the entry of the other partition
		c.Poll()
		items := harness.ItemResults(t, c.One(c.Frames()))
		if items[0].Status != want || items[1].Status != wire.OK || items[2].Status != want {
			t.Errorf("a batch: %+v, want %v for the first and the last", items, want)
		}
	}
	p.SetLeader("10.0.0.2:7000", 1)
	c.TryRequest(wire.Request{Op: wire.OpWriteBatch, Body: harness.WriteBatchBody(put(key), put(other))})
	p.Commit(1)
	c.Poll()
	if items := harness.ItemResults(t, c.One(c.Frames())); items[0].Status != wire.OK ||
		items[1].Status != wire.NotLeader {
		t.Errorf("half of it elsewhere: %+v", items)
	}
	r := c.One(c.TryRequest(wire.Request{Op: wire.OpWriteBatch, Body: harness.WriteBatchBody(put(other))}))
	if r.Status != wire.NotLeader || string(r.Leader) != "10.0.0.2:7000" {
		t.Errorf("all of it elsewhere: %+v", r)
	}
}

// In a cluster, each page of a native scan contains keys from only the partition named by the
// cursor, because the next partition may have a different leader.
func TestNative_ScansKeepToTheCursorsPartition(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.AutoComplete(t, rand.New(rand.NewPCG(3, 4)))
	c := h.ConnectNative()
	for i := range 8 {
		for j := range 50 * (i % 3) {
			h.Preload(fmt.Sprintf("{%s}%d", h.KeyIn(i), j), 1)
		}
	}
	p.SetLeader("10.0.0.2:7000", 4)
	pages := map[int]int{}
	keys := 0
	for cursor := uint64(0); ; {
		at := request.CursorPartition(cursor)
		pages[at]++
		r := c.Call(wire.OpScan, wire.ScanKeysOnly, wire.AppendScan(nil, cursor, 20, ""))
		if at == 4 {
			if r.Status != wire.NotLeader {
				t.Errorf("of a partition led elsewhere: %v", r.Status)
			}
			cursor = 5 << request.CursorBits
			continue
		}
		var page wire.ScanPage
		if err := page.Decode(wire.ScanKeysOnly, r.Body); err != nil || r.Status != wire.OK {
			t.Fatalf("page at %d: %v, %v", cursor, err, r.Status)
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
			if got := h.Engine.Partition(e.Key).Number; got != at {
				t.Fatalf("a page of partition %d has a key of %d", at, got)
			}
			keys++
		}
		if cursor = page.NextCursor; cursor == 0 {
			break
		}
		if next := request.CursorPartition(cursor); next != at && cursor != uint64(at+1)<<request.CursorBits {
			t.Fatalf("from partition %d to cursor %x", at, cursor)
		}
	}
	// Partitions 1, 2, 5 and 7 contribute keys. Partition 4 is led by another node.
	if len(pages) != 8 || keys != 50+100+0+100+0+50 {
		t.Errorf("%d partitions, %d keys", len(pages), keys)
	}
	harness.WantReply(t, "a cursor from elsewhere",
		c.Call(wire.OpScan, 0, wire.AppendScan(nil, 77<<request.CursorBits, 20, "")), wire.InvalidArgument, "")
	harness.WantReply(t, "COUNT", c.Call(wire.OpCount, 0, nil), wire.OK, string(wire.AppendInt(nil, int64(keys))))
}

// A receipt reports the guarantees that a request actually received: the consistency level or
// acknowledgments, the Raft term, and the log index that the reply reflects.
func TestNative_ReceiptsSayWhatWasGiven(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.Change(func() { p.HasLease = true })
	c := h.ConnectNative()
	key := h.KeyIn(0)
	ask := func(req wire.Request) wire.Response {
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
	first := ask(put)
	second := ask(put)
	if first.Term != 1 || first.Acks != wire.AcksQuorum || first.Index == 0 || second.Index <= first.Index ||
		second.Index < second.Version {
		t.Errorf("writes: %+v, %+v", first, second)
	}
	for level, want := range map[wire.Consistency]wire.Consistency{wire.ConsistencyDefault: wire.Lease,
		wire.Linearizable: wire.Linearizable,
		wire.Lease:        wire.Lease, wire.SessionReads: wire.SessionReads, wire.Bounded: wire.Bounded,
		wire.Local: wire.Local} {
		get := wire.Request{Op: wire.OpGet, Body: []byte(key), Flags: wire.FlagReceipt | wire.FlagConsistency,
			Consistency: level, ConsistencyArg: second.Index}
		if r := ask(get); r.Consistency != want || r.Term != 1 || r.Index != second.Index ||
			string(r.Body) != "v" || r.Version != second.Version {
			t.Errorf("a read at level %v: %+v", level, r)
		}
		if asked := p.TakeBarriers(); len(asked) != 1 || asked[0].Level != want ||
			(level == wire.SessionReads && asked[0].Arg != second.Index) {
			t.Errorf("a read at level %v asked for %v", level, asked)
		}
	}
	session := wire.Request{Op: wire.OpGet, Body: []byte(key), Flags: wire.FlagConsistency,
		Consistency: wire.SessionReads}
	if r := ask(session); r.Index != second.Index || r.Flags&wire.ReplyReceipt != 0 {
		t.Errorf("level session without a receipt: %+v", r)
	}
	absent := wire.Request{Op: wire.OpGet, Body: []byte("{" + key + "}absent"), Flags: wire.FlagReceipt}
	if r := ask(absent); r.Status != wire.NotFound || r.Index != second.Index {
		t.Errorf("of an absent key: %+v", r)
	}
	both := wire.Request{Op: wire.OpGetBatch, Body: harness.KeysBody(key, h.KeyIn(1)),
		Flags: wire.FlagReceipt | wire.FlagConsistency, Consistency: wire.Local}
	if r := ask(both); r.Consistency != wire.Local || r.Index != 0 || r.Term != 0 {
		t.Errorf("of two partitions: %+v", r)
	}
	incr := harness.Command(0, 3, "INCRBY", "{"+key+"}n", "5")
	incr.Flags = wire.FlagReceipt
	if r := ask(incr); r.Index != second.Index+1 || r.Version != r.Index || string(r.Body) != ":5\r\n" {
		t.Errorf("COMMAND: %+v", r)
	}
}

// Every kind of native write must store its idempotency key in each of its log entries. Invalid
// idempotency keys are rejected.
func TestNative_SessionsGoIntoEntries(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	var id wire.SessionID
	now := h.Server.NowMs()
	for i := range 8 {
		id[i] = byte(now >> (56 - 8*i))
	}
	id[15] = 9
	with := func(req wire.Request, seq, acked uint64) wire.Request {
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
		c.TryRequest(with(req, seq, seq-1))
		_, writes := p.Waiting() // a WRITEBATCH has one entry per partition
		p.Commit(writes)
		c.Poll()
		if r := c.One(c.Frames()); r.Status > wire.VersionMismatch {
			t.Errorf("%v returned %+v, want OK or a failed condition", req.Op, r)
		}
		for _, entry := range p.Entries {
			if got, ok := command.EntrySession(entry); !ok ||
				got != (command.Session{ID: id, Seq: seq, Acked: seq - 1}) {
				t.Errorf("the log entry of %v has the session %+v, %v, want ID %v and sequence %d", req.Op, got,
					ok, id, seq)
			}
		}
		if want := map[wire.Op]int{wire.OpWriteBatch: 2}[req.Op]; len(p.Entries) != max(want, 1) {
			t.Errorf("%v: %d entries", req.Op, len(p.Entries))
		}
	}
	plain := wire.Request{Op: wire.OpPut, Body: put.Body}
	for what, req := range map[string]wire.Request{"sequence 0": with(plain, 0, 0),
		"acknowledged already": with(plain, 5, 5)} {
		if r := c.One(c.TryRequest(req)); r.Status != wire.InvalidArgument {
			t.Errorf("%s returned %+v, want INVALID_ARGUMENT", what, r)
		}
	}
	id[0] = 0xff
	// SESSION_EXPIRED makes the client continue with a new session.
	if r := c.One(c.TryRequest(with(plain, 1, 0))); r.Status != wire.SessionExpired {
		t.Errorf("from the far future: %+v", r)
	}
}

// A read barrier is valid only for the partition for which it was requested. If that partition is
// split while a read is waiting, the read must fail so that the client retries it.
func TestNative_ReadWhosePartitionIsSplitWhileItWaitsIsRefused(t *testing.T) {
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
