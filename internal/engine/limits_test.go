package engine_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests the limits on a request's reply size (output-limit), memory and work
// (work-limit). The central rule is that a request that exceeds a limit has no effect at all, even
// if it is a transaction or a script whose earlier commands succeeded.
//
// harness.New starts an in-process node, with eight partitions by default. c.Want(reply,
// command...) runs a command and checks its reply, and exec wraps commands in MULTI and EXEC and
// returns the reply to EXEC. ConnectNative uses VegaDB's binary protocol, in which each reply must
// fit in one frame. harness.Command(0, 2, ...) wraps a Redis command for that protocol, with no
// flags and a RESP2 reply.

// logEntryCount returns the total number of log entries across all partitions.
func logEntryCount(h *harness.Harness) (n uint64) {
	for _, p := range h.Engine.Present() {
		n += p.State().Index
	}
	return n
}

func TestExec_WritesNoEntryIfItOnlyReads(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	c.DoAll("HSET item name tea", "SET a 1", "SET b 2")
	before := logEntryCount(h)
	resptest.Check(t, exec(c, "HGET item name", "MGET a b c", "EXISTS a b"), []any{"tea", []any{"1", "2", nil}, 2})
	// SORT and BITFIELD can write, but do not in these forms. 49 is the ASCII code of "1".
	resptest.Check(t, exec(c, "SORT none", "BITFIELD a GET u8 0"), []any{[]any{}, []any{49}})
	c.Want("+OK", "WATCH a b")
	resptest.Check(t, exec(c, "GET a"), []any{"1"})
	c.Want("+OK", "WATCH a")
	resptest.Check(t, exec(c), []any{})
	if added := logEntryCount(h) - before; added != 0 {
		t.Errorf("read-only transactions added %d log entries, want 0", added)
	}

	// A read-only transaction still detects a change to a watched key, even though it does not
	// write an entry.
	c.Want("+OK", "WATCH b")
	h.Connect().Want("+OK", "SET b 3")
	resptest.Check(t, exec(c, "GET a"), resptest.NilArray)
}

// A command that exceeds the output, memory or work limit must fail without modifying any data,
// whether it runs alone, in a transaction or in a script.
func TestLimits_ApplyToCommandsTransactionsAndScripts(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) {
		c.OutputLimit = 64 << 10
		c.WorkLimit = 100_000
		c.MemoryLimit = 16 << 20
	}})
	c := h.Connect()
	for i := range 200 {
		member := fmt.Sprint(strings.Repeat("v", 500), i)
		c.DoAll("RPUSH {k}list "+member, "ZADD {k}sorted 1 "+member)
	}
	for line, want := range map[string]string{
		// Each command maps to text that its error must contain. The list holds about 100 KB, which
		// exceeds the output limit.
		"LPOP {k}list 200":              "output-limit",
		"LRANGE {k}list 0 -1":           "output-limit",
		"SETRANGE {k}result 30000000 x": "memory",
		"ZUNIONSTORE {k}result 100" + strings.Repeat(" {k}sorted", 100): "work-limit",
		"ZUNIONSTORE other 100" + strings.Repeat(" {k}sorted", 100):     "work-limit",
		"ZUNION 100" + strings.Repeat(" {k}sorted", 100):                "work-limit",
	} {
		// The "job" case adds a script to the transaction, which forces it to run on copies of the
		// keys before it is logged. Where {k}n is incremented first, that write must be discarded.
		for mode, request := range map[string]string{
			"alone":       line,
			"transaction": "MULTI\r\nINCR {k}n\r\n" + line + "\r\nEXEC",
			"job":         "MULTI\r\nEVAL return(1) 0\r\n" + line + "\r\nEXEC",
			"script":      `EVAL "redis.call('INCR', '{k}n') return redis.pcall(unpack(ARGV))" 0 ` + line,
		} {
			want := want
			// Reads inside a script are bounded by buffer-limit instead of output-limit.
			if mode == "script" && strings.HasPrefix(line, "LRANGE") {
				request = strings.Replace(request, "return redis", "return #redis", 1)
				want = ":200"
			}
			c.Do("DEL {k}n")
			if got := c.DoAll(request); !strings.Contains(got, want) {
				t.Errorf("%.30s (%s) returned %.200q, want %q", line, mode, got, want)
			}
			if want == ":200" {
				continue
			}
			if got := resptest.Words(c.DoAll("LLEN {k}list", "EXISTS {k}result other {k}n")); got != "200 0" {
				t.Fatalf("%.30s (%s) modified the data: LLEN and EXISTS returned %s, want 200 0", line, mode, got)
			}
		}
	}
}

func TestScript_IsAbortedIfItsResultExceedsTheOutputLimit(t *testing.T) {
	c := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.OutputLimit = 64 << 10 }}).Connect()
	c.SetLarge("k", 50_000)
	c.Want(resptest.Contains("output-limit"), "EVAL", "local v = redis.call('GETDEL', 'k') return {v, v}", 0)
	// The script's GETDEL must have been discarded.
	c.Want(50_000, "STRLEN k")
}

func TestExec_OutputLimitIsSharedAcrossPartitions(t *testing.T) {
	const limit = 64 << 10
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.OutputLimit = limit }})
	c := h.Connect()
	request := "MULTI\r\n"
	for _, key := range []string{"slow", "fast"} { // these keys are in different partitions
		c.Do("HSET " + key + " f " + strings.Repeat("v", 1000))
		// Each reply is about 50 KB, so either one fits within the limit, but both together do not.
		request += "HGETEX " + key + " FIELDS 50" + strings.Repeat(" f", 50) + "\r\n"
	}
	if got := c.Exchange(request + "EXEC\r\n"); len(got) > limit || !strings.Contains(got, "exceed output-limit") {
		t.Errorf("EXEC returned %d bytes (%.100q), want an output-limit error within %d bytes",
			len(got), got, limit)
	}
	// With 30 fields, the upper bounds of the replies exceed the limit, but the replies do not.
	request = strings.ReplaceAll(request, "FIELDS 50"+strings.Repeat(" f", 20), "FIELDS 30")
	if got := c.Exchange(request + "EXEC\r\n"); strings.Count(got, "$1000\r\n") != 60 {
		t.Errorf("EXEC returned %.100q, want 60 values", got)
	}
}

func TestBackpressure_OneReplyCannotExceedTheOutputLimit(t *testing.T) {
	const size = 100 << 10
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.OutputLimit = 1 << 20 }})
	c := h.Connect()
	c.SetLarge("k", size)
	if got := c.Do("MGET" + strings.Repeat(" k", 5)); len(got) < 5*size {
		t.Errorf("MGET of 5 large values returned %.80q, want all of the values", got)
	}
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("-ERR the values exceed output-limit: request fewer keys at once", "MGET"+strings.Repeat(" k", 20_000))
		p.Want("+PONG", "PING")
	})
	h.Server.Limits.MaxFrame = 1 << 20
	n := h.ConnectNative()
	body := wire.BeginBatch(nil)
	// Eleven values of 100 KiB do not fit in a 1 MiB frame.
	for range 11 {
		body = wire.AppendSized(body, "k")
	}
	wire.FinishBatch(body, 0, 11)
	if r := n.RoundTrip(wire.Request{Op: wire.OpGetBatch, Body: body}); r.Status != wire.TooLarge {
		t.Errorf("GETBATCH with a reply larger than a frame returned %v, want TOO_LARGE", r.Status)
	}
	if r := n.RoundTrip(wire.Request{Op: wire.OpGet, Body: []byte("absent")}); r.Status != wire.NotFound {
		t.Errorf("GET after the oversized GETBATCH returned %v, want NOT_FOUND", r.Status)
	}
}

// A proxy receives its replies in native frames, whose size is limited. A write must not take
// effect if its reply would be too large to send. Two of the 400 KiB values fit in a frame, but
// three do not.
//
// VEGA EXEC and VEGA COMMIT send a whole transaction in one request. Their arguments are the number
// of watched keys, and then each command preceded by its word count.
func TestBackpressure_RejectsWritesWhoseReplyExceedsAFrame(t *testing.T) {
	const size = 400 << 10
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.Partitions = 1 }})
	h.Server.Limits.MaxFrame = 1 << 20
	c := h.Connect()
	n := h.ConnectNative()
	c.SetLarge("k", size)
	c.Do(`EVAL "for i = 1, 3 do redis.call('RPUSH', 'l', redis.call('GET', 'k')) end" 0`)
	largeValue := regexp.MustCompile(`\$409600\r\n[^\r]*`)
	for _, test := range []struct{ request, want string }{
		// "refused" stands for the reply limit error, and "aborted" for the same error wrapped in
		// EXECABORT.
		{"LPOP l 3", "refused "},
		{"VEGA EXEC 0 3 LPOP l 3 2 LLEN l", "aborted "},
		{"VEGA EXEC 0 2 INCR n 2 GET k 2 GET k 2 GET k", "aborted "},
		{"VEGA COMMIT 0 2 INCR n 2 GET k 2 GET k 2 GET k", "refused "},
		{"VEGA EXEC 0 2 GET k 2 GET k 3 LPOP l 1 2 GET n", "aborted "},
		// This reply has only two large values, so it fits. It also shows that the requests above
		// had no effect: n does not exist, and two of the three elements remain after this pop.
		{"VEGA EXEC 0 2 GET k 3 LPOP l 1 2 GET n 2 LLEN l", "*4 value *1 value $-1 :2 "},
	} {
		r := n.RoundTrip(harness.Command(0, 2, strings.Fields(test.request)...))
		// Abbreviate the large values and the two expected errors.
		got := largeValue.ReplaceAllString(string(r.Body), "value")
		got = strings.NewReplacer("-"+command.ErrReplyLimit.Error(), "refused", "\r\n", " ",
			"-"+request.Aborted(command.ErrReplyLimit).Error(), "aborted").Replace(got)
		if got != test.want {
			t.Errorf("%s returned %v %.200q, want %q", test.request, r.Status, got, test.want)
		}
	}
}

func TestBackpressure_ScanPagesFitInAFrame(t *testing.T) {
	const keys, size = 60, 300 << 10
	h := harness.New(t, harness.Options{})
	h.Server.Limits.MaxFrame = 2 << 20
	c := h.Connect()
	for i := range keys {
		c.SetLarge(fmt.Sprintf("large-%d", i), size)
	}
	n := h.ConnectNative()
	for _, flags := range []uint8{0, wire.ScanKeysOnly} {
		seen := n.ScanAll(flags, "large-", 1000)
		if len(seen) != keys {
			t.Errorf("scan with flags %d returned %d keys, want %d", flags, len(seen), keys)
		}
	}
	if n.LargestReply > 2<<20 {
		t.Errorf("the largest page is %d bytes, want at most the 2 MiB frame limit", n.LargestReply)
	}
	// Make the frame smaller than a single value. Only a scan that omits the values can still
	// succeed.
	h.Server.Limits.MaxFrame = 200 << 10
	scan := wire.Request{Op: wire.OpScan, Body: wire.AppendScan(nil, 0, 10, "large-")}
	if r := n.RoundTrip(scan); r.Status != wire.TooLarge {
		t.Errorf("scan of an entry larger than a frame returned %v, want TOO_LARGE", r.Status)
	}
	scan.OpFlags = wire.ScanKeysOnly
	if r := n.RoundTrip(scan); r.Status != wire.OK {
		t.Errorf("keys-only scan of the same entry returned %v, want OK", r.Status)
	}
}

func TestWatch_RejectsLongKeys(t *testing.T) {
	const maxWatchedKeyBytes = 2 << 10
	c := harness.New(t, harness.Options{}).ConnectNative()
	for size, want := range map[int]wire.Status{maxWatchedKeyBytes: wire.OK, maxWatchedKeyBytes + 1: wire.TooLarge} {
		body := wire.WatchBody{Key: []byte(strings.Repeat("k", size))}
		if r := c.Call(wire.OpWatch, wire.WatchBegin, body.Append(nil)); r.Status != want {
			t.Errorf("WATCH with a key of %d bytes returned %v, want %v", size, r.Status, want)
		}
	}
}
