//go:build integration || long

package server

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// early returns what the session may send while the disk hangs, after all its work is done.
func (c *testConn) early(input string) string {
	c.ses.Input([]byte(input))
	for c.ses.Queue.Open > 0 {
		c.ses.Complete(<-c.delivered)
	}
	c.ses.Resume()
	c.flushLog()
	return c.take()
}

// TestDurability_NoReplyShowsAWriteBeforeItIsDurable hangs an fsync. Until it ends, no kind of read over either protocol may show
// that a key was set, created, deleted or replaced by one that has expired. Other keys are served meanwhile.
func TestDurability_NoReplyShowsAWriteBeforeItIsDurable(t *testing.T) {
	disk := newStallingDisk()
	h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
	setup := h.connect()
	setup.send("MSET set old deleted old expired old other value")
	setup.send("\r\n")
	release := disk.stall()
	defer release()
	writer := h.connect()
	if got := writer.early("SET set new\r\nSET created new\r\nDEL deleted\r\nSET expired new PX 10\r\n"); got != "" {
		t.Fatalf("a write was answered before it was durable: %q", got)
	}
	h.clock.Advance(time.Second)
	reads := map[string]string{ // with the replies after the fsync
		"GET set": "$3\r\nnew\r\n", "GET created": "$3\r\nnew\r\n", "GET deleted": "$-1\r\n", "GET expired": "$-1\r\n",
		"STRLEN set": ":3\r\n", "TTL created": ":-1\r\n", "EXISTS deleted": ":0\r\n", "MGET other created": "*2\r\n$5\r\nvalue\r\n$3\r\nnew\r\n",
		"EXISTS other expired": ":1\r\n", "DBSIZE": "", "KEYS o*": "*1\r\n$5\r\nother\r\n", "SCAN 0 COUNT 1000": "",
		"SETNX set x": ":0\r\n",
	}
	var waiting []*testConn
	var want []string
	for read, reply := range reads {
		c := h.connect()
		if got := c.early(read + "\r\n"); got != "" {
			t.Errorf("%s was answered before the fsync: %q", read, got)
		}
		waiting = append(waiting, c)
		want = append(want, reply)
	}
	batch := wire.BeginBatch(nil)
	for _, key := range []string{"other", "deleted"} {
		batch = wire.AppendSized(batch, key)
	}
	wire.FinishBatch(batch, 0, 2)
	for what, req := range map[string]wire.Request{
		"GET set":         {Op: wire.OpGet, Body: []byte("set")},
		"GET deleted":     {Op: wire.OpGet, Body: []byte("deleted")},
		"GET expired":     {Op: wire.OpGet, Body: []byte("expired")},
		"GETBATCH":        {Op: wire.OpGetBatch, Body: batch},
		"SCAN":            {Op: wire.OpScan, Body: wire.AppendScan(nil, 0, 1000, "")},
		"COUNT":           {Op: wire.OpCount},
		"COMMAND":         commandOf(0, 2, "GET", "created"),
		"the log's index": {Op: wire.OpGet, Body: []byte(h.sibling("set")), Flags: wire.FlagReceipt},
	} {
		c := h.connectNative()
		if got := c.early(string(req.Append(nil))); got != "" {
			t.Errorf("native %s was answered before the fsync: %q", what, got)
		}
		waiting = append(waiting, c)
		want = append(want, "")
	}

	if got := h.connect().early("GET other\r\nGET absent\r\nPING\r\n"); got != "$5\r\nvalue\r\n$-1\r\n+PONG\r\n" {
		t.Errorf("other keys meanwhile: %q", got)
	}
	// Native replies have no order: this one does not wait for the write before it on the same connection.
	native := h.connectNative()
	put := frameOf(1, wire.OpPut, 0, wire.AppendPut(nil, 0, "put", "new", 0, 0))
	get := frameOf(2, wire.OpGet, 0, []byte("other"))
	out := native.early(string(put) + string(get) + string(put) + string(get))
	for range 2 {
		frame, n, err := wire.ParseFrame([]byte(out), 1<<20)
		if err != nil || n == 0 {
			t.Fatalf("no reply of a read beside a write: %q, %v", out, err)
		}
		if _, id := wire.PeekReply(frame); id != 2 {
			t.Errorf("the reply of request %d was sent before the fsync", id)
		}
		out = out[n:]
	}
	if out != "" {
		t.Errorf("%d bytes too many were sent before the fsync", len(out))
	}

	// The handshake comes first, also if the client has sent requests with its own.
	hasty := h.connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	parseServerHello(t, hasty.early(string(hello.Append(nil))+string(put)+string(get)))

	release()
	for i, c := range append(waiting, writer, native, hasty) {
		got := c.send("")
		if got == "" || (i < len(want) && want[i] != "" && got != want[i]) {
			t.Errorf("after the fsync: %q, want %q", got, want[i])
		}
	}
}

// sibling returns a key without a value in the partition of another key.
func (h *harness) sibling(key string) string {
	for i := 0; ; i++ {
		if other := fmt.Sprint("sibling-", i); h.engine().partition([]byte(other)) == h.engine().partition([]byte(key)) {
			return other
		}
	}
}

// TestDurability_ClientsAreServedWhileAnFsyncHangs is the same over sockets: replies that wait are counted as output, and a client
// for which too much of it waits is not read from.
func TestDurability_ClientsAreServedWhileAnFsyncHangs(t *testing.T) {
	const size, gets = 100 << 10, 200
	onDrivers(t, func(t *testing.T, driver string) {
		disk := newStallingDisk()
		h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
		h.connect().send("SET other value\r\n")
		h.listen(driver)
		release := disk.stall()
		defer release()
		writer := h.dial()
		reader := h.dial()
		write(t, writer, fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", size, strings.Repeat("x", size))+strings.Repeat("GET k\r\n", gets))
		h.await("replies wait for the log", func() bool { return h.srv.Stats().OutputBytes >= netloop.PauseOutput })
		write(t, reader, "GET other\r\n")
		reply := make([]byte, len("$5\r\nvalue\r\n"))
		if _, err := io.ReadFull(reader, reply); err != nil || string(reply) != "$5\r\nvalue\r\n" {
			t.Errorf("another client: %q, %v", reply, err)
		}
		if held := h.srv.Stats().OutputBytes; held > 2*netloop.PauseOutput+2*size {
			t.Errorf("%d bytes of replies wait", held)
		}
		release()
		in := bufio.NewReader(writer)
		if line, err := in.ReadString('\n'); line != "+OK\r\n" {
			t.Fatalf("the write: %q, %v", line, err)
		}
		if n, err := io.CopyN(io.Discard, in, gets*int64(len(fmt.Sprintf("$%d\r\n\r\n", size))+size)); err != nil {
			t.Errorf("%d bytes of values, then %v", n, err)
		}
		h.await("no output is counted", func() bool { return h.srv.Stats().OutputBytes == 0 })
	})
}

// Large writes fill the log's queue. Both protocols then empty it and go on, instead of refusing a write.
func TestDurability_FullLogQueueRefusesNoWriteOfASingleNode(t *testing.T) {
	h := newHarness(t, harnessOptions{dir: "data", fs: vfs.NewMem(), policy: wal.EverySec, segment: 64 << 20}) // a new segment could be late
	c := h.connectNative()
	var requests string
	for i := range 10 { // 7 MB, with room for 4 MiB
		requests += string(frameOf(uint32(i+1), wire.OpPut, 0, wire.AppendPut(nil, 0, "k", strings.Repeat("x", 700<<10), 0, 0)))
	}
	out := []byte(c.send(requests))
	for len(out) > 0 {
		frame, n, err := wire.ParseFrame(out, h.srv.Shared.Limits.MaxFrame)
		var reply wire.Response
		if err != nil || n == 0 || reply.Decode(frame) != nil {
			t.Fatalf("not a reply: %.40q, %v", out, err)
		}
		if reply.Status != wire.OK {
			t.Errorf("write %d: %v", reply.ID, reply.Status)
		}
		out = out[n:]
	}
}

// The client has lost its connection while the reply to its first attempt waited for the disk.
func TestDurability_RepeatedScriptIsNotAnsweredBeforeItsFirstAttemptIsDurable(t *testing.T) {
	disk := newStallingDisk()
	h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
	first := h.connectNative()
	second := h.connectNative()
	release := disk.stall()
	defer release()
	req := first.numbered(1, "EVAL", "return redis.call('INCR', KEYS[1])", "1", "k")
	for i, c := range []*testConn{first, second} {
		if got := c.early(string(req.Append(nil))); got != "" {
			t.Errorf("attempt %d was answered before the fsync: %q", i+1, got)
		}
	}
}
