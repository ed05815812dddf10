//go:build integration || long

package server_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover the diagnostic commands COMMANDLOG, SLOWLOG, HOTKEYS and INFO. harness.New runs
// a server in the test process, and Connect returns a client that drives a session (the server-side
// state of one connection) directly, without a socket. c.Want(reply, command) sends a command and
// checks its reply. An expected reply is written as "+OK" for a status, "-ERR" and a message for an
// error, a plain string for a bulk string, nil for a null and []any for an array. A trailing "..."
// matches any suffix.
//
// A deferred command is one whose reply is written later, such as a write in a cluster.
// harness.NewWithPeer replaces Raft with a fake, p, so that a write stays pending until the test
// calls p.Commit. h.Preload(key, size) stores a string of that size directly, without running a
// command.

// logEntry returns the expected form of a SLOWLOG or COMMANDLOG entry: its ID, time, amount,
// command, client address and client name. amount is in microseconds or bytes, depending on the
// log. The time and the address are constant, because the harness uses a fake clock and gives every
// client the same address.
func logEntry(id, amount any, command ...any) []any {
	return []any{id, harness.StartUnix, amount, command, "127.0.0.1:4000", ""}
}

func TestCommandLog_RecordsLargeRequestsAndRepliesOnce(t *testing.T) {
	value := strings.Repeat("v", 100_000)
	requestBytes := len(resptest.Command("SET k", value))
	replyBytes := len(resptest.Bulk(value))
	for name, limit := range map[string]int{"every command is measured": 1000,
		"only large commands are measured": 90_000} {
		t.Run(name, func(t *testing.T) {
			c := harness.New(t, harness.Options{}).Connect()
			c.Want("+OK", "CONFIG SET commandlog-request-larger-than", limit, "commandlog-reply-larger-than", limit)
			c.Pipelined(func(p *resptest.Pipeline) {
				p.Want("+OK", "SET k", value)
				p.Want("+OK", "SET small v")
				p.Want("v", "GET small")
				p.Want(value, "GET k")
			})
			// Only the large SET and the large GET are logged. The count -1 requests all entries.
			c.Want([]any{logEntry(1, requestBytes, "SET", "k", "vvv...")}, "COMMANDLOG GET -1 large-request")
			c.Want([]any{logEntry(1, replyBytes, "GET", "k")}, "COMMANDLOG GET -1 large-reply")

			c.Want("+OK", "COMMANDLOG RESET LARGE-REPLY")
			c.Want(0, "COMMANDLOG LEN large-reply")
			c.Want(1, "COMMANDLOG LEN large-request")
			c.Want("-ERR type should be one of the following: slow, large-request, large-reply", "COMMANDLOG LEN large")
		})
	}
}

func TestCommandLog_NamesTheKeyOfADeferredReply(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	h.Preload("k", 100_000)
	c.Want("+OK", "CONFIG SET commandlog-reply-larger-than 90000")
	c.Send("GETDEL k")
	p.Commit(1)
	reply := c.Receive()
	c.Want([]any{logEntry(1, len(reply), "getdel", "k")}, "COMMANDLOG GET -1 large-reply")
}

func TestCommandLog_SharesTheSlowCommandsWithSlowLog(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	// This command is itself the first one to be logged as slow.
	c.Want("+OK", "CONFIG SET commandlog-execution-slower-than 0")
	c.Want(nil, "GET k")
	c.Want("+OK", "CONFIG SET slowlog-log-slower-than 1000000000")

	want := c.Do("SLOWLOG GET")
	resptest.Check(t, want, []any{resptest.Contains("GET"), resptest.Contains("CONFIG")})
	if got := c.Do("COMMANDLOG GET 10 slow"); got != want {
		t.Errorf("COMMANDLOG GET returned %q, want the reply of SLOWLOG GET, %q", got, want)
	}
}

// hotKeysReport returns the fields of the reply to HOTKEYS GET.
func hotKeysReport(c *harness.Conn) map[string]string {
	c.T.Helper()
	reply := c.Do("HOTKEYS GET")
	resptest.Check(c.T, reply, []any{resptest.Any})
	report := resptest.Elements(reply)[0]
	fields := map[string]string{}
	for pair := range slices.Chunk(resptest.Elements(report), 2) {
		fields[resptest.Words(pair[0])] = pair[1]
	}
	return fields
}

func TestHotKeysCommand_SumsBytesPerKeyForTheDuration(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	c.DoAll("GET before", "HOTKEYS START METRICS 1 NET COUNT 3 DURATION 10")
	c.DoAll("SET a 1", "MSET b 2 c 3", "GET d")
	c.DoAll("SELECT 1", "MULTI", "INCR e", "EXEC")
	c.Want("-ERR hotkey tracking session...", "HOTKEYS START METRICS 1 CPU")
	c.Want("-ERR hotkey tracking session...", "HOTKEYS RESET")

	// Tracking ends after the 10s DURATION, so the key "late" must not be reported.
	h.Clock.Advance(11 * time.Second)
	c.DoAll(slices.Repeat([]string{"GET late"}, 10)...)
	if h.Server.Redis().Hooks.Active.Load() {
		t.Error("commands are still being measured after DURATION has elapsed")
	}

	report := hotKeysReport(c)
	if len(report) != 9 {
		t.Errorf("the report has the fields %q, want 9 fields", report)
	}
	resptest.Check(t, report["tracking-active"], 0)
	resptest.Check(t, report["collection-duration-ms"], 10_000)
	// Redis 8.8 reports the same 32 bytes for a.
	resptest.Check(t, report["by-net-bytes"], []any{"e", resptest.AnyInt, "a", 32, "d", 25})

	c.Want(nil, "HOTKEYS STOP")
	c.Want("+OK", "HOTKEYS RESET")
	c.Want(nil, "HOTKEYS GET")
}

func TestHotKeysCommand_CountsDeferredCommandsOfTheChosenSlots(t *testing.T) {
	// A SET counts as 27 bytes of request and 5 bytes of reply. Key b is not in a selected slot.
	const slotOfA, bytesPerSet = 15495, 32
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.Want("+OK", "HOTKEYS START METRICS 2 CPU NET SLOTS 3", slotOfA, 7, 8)
	for _, key := range []string{"a", "b"} {
		c.Send("SET", key, 1)
		p.Commit(1)
		c.WantNext("+OK")
	}

	report := hotKeysReport(c)
	// Adjacent slots are reported as a range.
	resptest.Check(t, report["selected-slots"], []any{[]any{7, 8}, []any{slotOfA}})
	resptest.Check(t, report["net-bytes-all-commands-selected-slots"], bytesPerSet)
	resptest.Check(t, report["net-bytes-all-commands-all-slots"], 2*bytesPerSet)
	resptest.Check(t, report["by-net-bytes"], []any{"a", bytesPerSet})
	resptest.Check(t, report["by-cpu-time-us"], []any{"a", resptest.AnyInt})
	if resptest.Match(report["by-cpu-time-us"], []any{"a", 0}) {
		t.Error("CPU time of the deferred command = 0, want more")
	}
}

func TestInfo_KeySizesMatchRedis(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.DoAll(`SET e ""`, "MSET a 1 b 2", "SETRANGE r 5000 x", "SADD s a b c d e", "XADD x * a b")
	c.DoAll("SELECT 2", "RPUSH l"+strings.Repeat(" e", 2000))
	// Each entry is a bucket's lower bound and its number of keys. For example, "4K=1" is the
	// string of 5,001 bytes.
	const want = "# Keysizes\r\n" +
		"db0_distrib_strings_sizes:0=1,1=2,4K=1\r\n" +
		"db0_distrib_sets_items:4=1\r\n" +
		"db2_distrib_lists_items:1K=1\r\n"
	c.Want(want, "INFO keysizes")
	if strings.Contains(c.Do("INFO all"), "Keysizes") {
		t.Error("INFO all includes the Keysizes section, which must be opt-in because it scans all keys")
	}
}

func TestInfo_IncludesFieldsUsedByExportersAndLibraries(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	set := &h.Server.Stats.Counters.Loop(0).Commands[h.Server.Commands.Find("set").ID]
	// Record 98 calls of 10µs, 2 calls of 1ms and 900 untimed calls, for a total of 2,980µs.
	// Percentiles are estimated from histogram buckets, so they are approximate.
	set.Add(98, 10*time.Microsecond)
	set.Add(2, time.Millisecond)
	set.Add(900, 0) // calls from scripts must not lower the percentiles
	for line, want := range map[string]string{
		"INFO latencystats": `\nlatency_percentiles_usec_set:p50=8\.\d{3},p99=512\.000,p99\.9=9\d\d\.\d{3}\r`,
		"INFO commandstats": `\ncmdstat_set:calls=1000,usec=2980,usec_per_call=2\.98,rejected_calls=0,failed_calls=0\r`,
		"INFO server":       `\nrun_id:[0-9a-f]{40}\r`,
		"INFO stats":        `\nclient_output_buffer_limit_disconnections:0\r`,
		"INFO modules":      `\nmodule:name=bf,ver=`,
		"MODULE LIST":       `\nbf\r`,
		"HELLO 2":           `\nbf\r`,
	} {
		if got := c.Do(line); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s returned %q, want a match for %s", line, got, want)
		}
	}
}

func TestInfo_IncludesFieldsUsedByDashboards(t *testing.T) {
	info := harness.New(t, harness.Options{}).Connect().Do("INFO")
	for program, fields := range map[string]string{
		"Sidekiq": "redis_version uptime_in_days connected_clients used_memory_human used_memory_peak_human maxmemory_policy",
		"RedisInsight": "role used_memory uptime_in_seconds keyspace_hits keyspace_misses number_of_cached_scripts " +
			"instantaneous_ops_per_sec instantaneous_input_kbps instantaneous_output_kbps used_cpu_sys used_cpu_user",
	} {
		for field := range strings.FieldsSeq(fields) {
			if !strings.Contains(info, "\n"+field+":") {
				t.Errorf("INFO is missing the field %s, which %s reads", field, program)
			}
		}
	}
}
