//go:build integration || long

package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// logged returns the sizes and the first two words of the commands in a log, the newest first.
func logged(log *metrics.CommandLog) string {
	var all []string
	for _, c := range log.Commands() {
		all = append(all, fmt.Sprint(c.Bytes, c.Args[:2]))
	}
	return strings.Join(all, ", ")
}

func TestCommandLog_HasLargeRequestsAndRepliesOnce(t *testing.T) {
	value := strings.Repeat("v", 100_000)
	set := "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\n" + value + "\r\n"
	for _, limit := range []int{1000, 90_000} { // each command is measured, or only large ones
		h := newHarness(t, harnessOptions{})
		c := h.connect()
		c.send(fmt.Sprintf("CONFIG SET commandlog-request-larger-than %d commandlog-reply-larger-than %[1]d\r\n", limit))
		c.send(set + "SET small v\r\nGET small\r\nGET k\r\n")
		if got, want := logged(&h.srv.Shared.LargeRequests), fmt.Sprint(len(set), " [SET k]"); got != want {
			t.Errorf("limit %d: requests %s, want %s", limit, got, want)
		}
		if got := logged(&h.srv.Shared.LargeReplies); got != "100011 [GET k]" {
			t.Errorf("limit %d: replies %s", limit, got)
		}
		got := c.send("COMMANDLOG GET -1 large-reply\r\nCOMMANDLOG RESET LARGE-REPLY\r\nCOMMANDLOG LEN large-reply\r\n" +
			"COMMANDLOG LEN large-request\r\nCOMMANDLOG LEN large\r\n")
		want := "*1\r\n*6\r\n:1\r\n:1700000000\r\n:100011\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n$14\r\n127.0.0.1:4000\r\n$0\r\n\r\n" +
			"+OK\r\n:0\r\n:1\r\n-ERR type should be one of the following: slow, large-request, large-reply\r\n"
		if got != want {
			t.Errorf("limit %d: %q", limit, got)
		}
	}
}

func TestCommandLog_NamesTheKeyOfADeferredReply(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	h.preload("k", 100_000)
	c.send("CONFIG SET commandlog-reply-larger-than 90000\r\n")
	c.input("GETDEL k\r\n")
	p.commit(1)
	c.settle()
	if got := logged(&h.srv.Shared.LargeReplies); got != "100011 [getdel k]" {
		t.Errorf("the log of large replies has %q, want only GETDEL k with 100011 bytes", got)
	}
}

func TestCommandLog_SharesTheSlowCommandsWithSlowLog(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	c.send("CONFIG SET commandlog-execution-slower-than 0\r\n") // the first slow command
	c.send("GET k\r\nCONFIG SET slowlog-log-slower-than 1000000000\r\n")
	slow := c.send("SLOWLOG GET\r\n")
	if !strings.HasPrefix(slow, "*2\r\n") || c.send("COMMANDLOG GET 10 slow\r\n") != slow {
		t.Errorf("SLOWLOG GET returned %q, want two entries, the same as in COMMANDLOG GET", slow)
	}
}

func TestHotKeysCommand_AddsUpBytesByKeyUntilItsTimeIsOver(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	c.send("GET before\r\nHOTKEYS START METRICS 1 NET COUNT 3 DURATION 10\r\n")
	c.send("SET a 1\r\nMSET b 2 c 3\r\nGET d\r\n")
	c.send("SELECT 1\r\nMULTI\r\nINCR e\r\nEXEC\r\n")
	if got := c.send("HOTKEYS START METRICS 1 CPU\r\nHOTKEYS RESET\r\n"); strings.Count(got, "-ERR hotkey tracking session") != 2 {
		t.Errorf("HOTKEYS START and RESET during tracking returned %q, want two errors", got)
	}
	h.clock.Advance(11 * time.Second)
	c.send(strings.Repeat("GET late\r\n", 10))
	if h.srv.redis.Hooks.Active.Load() {
		t.Error("commands are still measured")
	}
	// Redis 8.8 reports the same 32 bytes for a.
	want := regexp.MustCompile(`^\*1 \*18 \$15 tracking-active :0 .* collection-duration-ms :10000 .* ` +
		`by-net-bytes \*6 \$1 e :\d+ \$1 a :32 \$1 d :25 $`)
	if got := strings.ReplaceAll(c.send("HOTKEYS GET\r\n"), "\r\n", " "); !want.MatchString(got) {
		t.Errorf("HOTKEYS GET returned %s, want a match of %s", got, want)
	}
	if got := c.send("HOTKEYS STOP\r\nHOTKEYS RESET\r\nHOTKEYS GET\r\n"); got != "$-1\r\n+OK\r\n$-1\r\n" {
		t.Errorf("HOTKEYS STOP, RESET and GET returned %q, want nil, OK and nil", got)
	}
}

func TestHotKeysCommand_CountsDeferredCommandsOfTheChosenSlots(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	c.send("HOTKEYS START METRICS 2 CPU NET SLOTS 3 15495 7 8\r\n") // a is in slot 15495
	for _, key := range []string{"a", "b"} {
		c.input("SET " + key + " 1\r\n")
		p.commit(1)
		c.settle()
	}
	want := regexp.MustCompile(`selected-slots \*2 \*2 :7 :8 \*1 :15495 .* net-bytes-all-commands-selected-slots :32 ` +
		`\$\d+ net-bytes-all-commands-all-slots :64 .* by-cpu-time-us \*2 \$1 a :[1-9]\d* \$12 by-net-bytes \*2 \$1 a :32 $`)
	if got := strings.ReplaceAll(c.send("HOTKEYS GET\r\n"), "\r\n", " "); !want.MatchString(got) {
		t.Errorf("HOTKEYS GET returned %s, want a match of %s", got, want)
	}
}

func TestInfo_KeySizesAreThoseOfRedis(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	c.send("SET e \"\"\r\nMSET a 1 b 2\r\nSETRANGE r 5000 x\r\nSADD s a b c d e\r\nXADD x * a b\r\nSELECT 2\r\n" +
		"RPUSH l" + strings.Repeat(" e", 2000) + "\r\n")
	want := "# Keysizes\r\ndb0_distrib_strings_sizes:0=1,1=2,4K=1\r\ndb0_distrib_sets_items:4=1\r\ndb2_distrib_lists_items:1K=1\r\n"
	if got := c.send("INFO keysizes\r\n"); got != fmt.Sprintf("$%d\r\n%s\r\n", len(want), want) {
		t.Errorf("INFO keysizes returned %q, want %q", got, want)
	}
	if got := c.send("INFO all\r\n"); strings.Contains(got, "Keysizes") {
		t.Error("INFO ALL visits all keys")
	}
}

func TestInfo_HasWhatExportersAndLibrariesLookFor(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	set := &h.srv.Shared.Counters.Commands[h.srv.Shared.Commands.Find("set").ID]
	set.Add(98, 10*time.Microsecond)
	set.Add(2, time.Millisecond)
	set.Add(900, 0) // inside scripts: they must not lower the percentiles
	for line, want := range map[string]string{
		"INFO latencystats": `\nlatency_percentiles_usec_set:p50=8\.\d{3},p99=512\.000,p99\.9=9\d\d\.\d{3}\r`,
		"INFO commandstats": `\ncmdstat_set:calls=1000,usec=2980,usec_per_call=2\.98,rejected_calls=0,failed_calls=0\r`,
		"INFO server":       `\nrun_id:[0-9a-f]{40}\r`,
		"INFO stats":        `\nclient_output_buffer_limit_disconnections:0\r`,
		"INFO modules":      `\nmodule:name=bf,ver=`,
		"MODULE LIST":       `\nbf\r`,
		"HELLO 2":           `\nbf\r`,
	} {
		if got := c.send(line + "\r\n"); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s returned %q, want a match of %s", line, got, want)
		}
	}
}

func TestInfo_HasTheFieldsThatDashboardsRead(t *testing.T) {
	info := newHarness(t, harnessOptions{}).connect().send("INFO\r\n")
	for program, fields := range map[string]string{
		"Sidekiq": "redis_version uptime_in_days connected_clients used_memory_human used_memory_peak_human maxmemory_policy",
		"RedisInsight": "role used_memory uptime_in_seconds keyspace_hits keyspace_misses number_of_cached_scripts " +
			"instantaneous_ops_per_sec instantaneous_input_kbps instantaneous_output_kbps used_cpu_sys used_cpu_user",
	} {
		for field := range strings.FieldsSeq(fields) {
			if !strings.Contains(info, "\n"+field+":") {
				t.Errorf("%s reads %s", program, field)
			}
		}
	}
}
