//go:build integration || long

package server_test

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover the slow log and the monitoring commands, such as LATENCY and MEMORY.
// harness.New runs a server in the test process, and Connect returns a client that drives a session
// (the server-side state of one connection) directly, without a socket. c.Want(reply, command)
// sends a command and checks its reply. An expected reply is written as "+OK" for a status, "-ERR"
// and a message for an error, a plain string for a bulk string, nil for a null and []any for an
// array. A trailing "..." matches any suffix.
//
// The server times a batch of pipelined commands as a whole. Several tests simulate a slow command
// by moving the batch's start time (Meter.Batch.Began) into the past, executing input with
// FrontEnd.Consume, and calling EndBatch, which logs the batch if it was slow.
//
// logEntry(id, microseconds, command...) builds an expected SLOWLOG entry. harness.NewWithPeer
// replaces Raft with a fake, p, so that a write stays pending until the test calls p.Commit.

func TestSlowLog_RecordsCommandArguments(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	long := strings.Repeat("v", 130)
	c.DoAll("CONFIG SET slowlog-log-slower-than 0", "CLIENT SETNAME me", "SLOWLOG RESET")
	c.DoAll(
		"SET k "+long,
		"RPUSH l"+strings.Repeat(" e", 40),
		"CONFIG SET save secret",
		"CONFIG SET slowlog-log-slower-than -1", // turns the log off
		"GET k",
	)

	var got []string
	for _, entry := range slices.Backward(h.Server.Stats.SlowLog.Commands()) {
		got = append(got, strings.Join(entry.Args, " "))
	}
	// Arguments are truncated to 128 bytes, and an entry holds at most 32 of them, including the
	// note about the rest. CONFIG SET's arguments are redacted because they may be secrets.
	want := []string{
		"SLOWLOG RESET",
		"SET k " + long[:128] + "... (2 more bytes)",
		"RPUSH l" + strings.Repeat(" e", 29) + " ... (11 more arguments)",
		"CONFIG SET (redacted) (redacted)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("slow log = %q, want %q", got, want)
	}

	c.Want("+OK", "CONFIG SET slowlog-max-len 1 slowlog-log-slower-than 0")
	c.Want(long, "GET k")
	c.Want(1, "SLOWLOG LEN")
}

func TestSlowLog_DoesNotCountEarlierCommandsOfAPipeline(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.Want("+OK", "CONFIG SET slowlog-log-slower-than 0")

	// Pretend that the SET is part of a pipeline whose earlier commands took an hour.
	c.Session.Meter.Batch.Began = time.Now().Add(-time.Hour)
	c.Session.FrontEnd.Consume([]byte(resptest.Inline("SET k v")))
	p.Commit(1)
	c.WantNext("+OK")

	log := h.Server.Stats.SlowLog.Commands()
	i := slices.IndexFunc(log, func(entry metrics.LoggedCommand) bool { return slices.Contains(entry.Args, "k") })
	if i < 0 || log[i].Seconds >= time.Hour.Seconds() {
		t.Errorf("slow log = %+v, want a SET that took less than an hour", log)
	}
}

// The expected messages and reply formats are taken from Redis 7.4.
func TestMonitoringCommands_MatchRedis(t *testing.T) {
	// run runs a subtest on a new node that has already recorded two slow commands.
	run := func(name string, test func(c *harness.Conn)) {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, harness.Options{})
			c := h.Connect()
			recordSlow(c, "get set", 150*time.Millisecond)
			recordSlow(c, "keys", 200*time.Millisecond)
			test(c)
		})
	}

	run("replication", func(c *harness.Conn) {
		c.Want([]any{"master", 0, []any{}}, "ROLE")
		c.Want(0, "WAIT 1 1")
		c.Want(0, "WAIT 0 10000000000000")
		c.Want("-ERR value is not an integer or out of range", "WAIT x 0")
		c.Want("-ERR timeout is negative", "WAIT 1 -1")
		c.Want("-ERR timeout is out of range", "WAIT 0 9223372036854775807")
		c.Want("-ERR timeout is not an integer or out of range", "WAIT 1 x")
		c.Want([]any{0, 0}, "WAITAOF 0 0 0")
		c.Want("-ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.", "WAITAOF 1 0 0")
		c.Want("-ERR value is out of range, value must between 0 and 1", "WAITAOF 2 0 0")
	})

	run("SLOWLOG", func(c *harness.Conn) {
		c.Want(2, "SLOWLOG LEN")
		c.Want([]any{logEntry(2, 200_000, "keys")}, "SLOWLOG GET 1")
		c.Want("-ERR count should be greater than or equal to -1", "SLOWLOG GET -2")
		c.Want("+OK", "SLOWLOG RESET")
		c.Want(0, "SLOWLOG LEN")
	})

	run("LATENCY", func(c *harness.Conn) {
		const now = harness.StartUnix
		// The fields are the event, its time, and its latest and maximum latency in milliseconds.
		c.Want([]any{[]any{"command", now, 200, 200}}, "LATENCY LATEST")
		c.Want([]any{[]any{now, 150}, []any{now, 200}}, "LATENCY HISTORY command")
		c.Want([]any{}, "LATENCY HISTORY fork")
		c.Want(0, "LATENCY RESET fork")
		c.Want(1, "LATENCY RESET")
		c.Want([]any{}, "LATENCY LATEST")
		c.Want(resptest.Any, "LATENCY DOCTOR")

		c.Want("+OK", "SET a b")
		oneBucket := []any{resptest.AnyInt, 1}
		c.Want([]any{"set", []any{"calls", 1, "histogram_usec", oneBucket}}, "LATENCY HISTOGRAM set")
		c.Want([]any{}, "LATENCY HISTOGRAM nosuch")
	})

	run("MEMORY", func(c *harness.Conn) {
		c.Want("+OK", "SET a b")
		c.Want(2, "RPUSH l 0123456789 0123456789")
		c.Want(26, "MEMORY USAGE a")
		c.Want(47, "MEMORY USAGE l")
		c.Want(nil, "MEMORY USAGE none")
		c.Want("-ERR syntax error", "MEMORY USAGE a SAMPLES -1")
		c.Want("-ERR syntax error", "MEMORY USAGE a b")
		c.Want("+OK", "MEMORY PURGE")
		c.Want(resptest.Contains("keys.count\r\n:2\r\n"), "MEMORY STATS")
		c.Want(resptest.Any, "MEMORY DOCTOR")
		c.Want(resptest.Any, "INFO")
	})
}

func TestWaitAOF_WaitsForTheDisk(t *testing.T) {
	h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.EverySec})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SET a b")
		// The arguments are the local and replica syncs to wait for, and a timeout. The reply
		// confirms one local sync and no replicas.
		p.Want([]any{1, 0}, "WAITAOF 1 0 0")
	})
}

func TestMigrate_RedactsCredentialsInLogsAndMonitor(t *testing.T) {
	h := harness.New(t, harness.Options{})
	monitor := h.Connect()
	c := h.Connect()
	c.Want("+OK", "CONFIG SET slowlog-log-slower-than 0 commandlog-request-larger-than 1")
	monitor.Want("+OK", "MONITOR")
	c.Want("+NOKEY", "MIGRATE host 1 k 0 1 COPY auth secret")
	c.Want("+NOKEY", `MIGRATE host 1 "" 0 1 AUTH2 secret secret KEYS k`)

	for source, output := range map[string]string{
		"MONITOR":    monitor.Pushed(),
		"SLOWLOG":    c.Do("SLOWLOG GET"),
		"COMMANDLOG": c.Do("COMMANDLOG GET 10 large-request"),
	} {
		if strings.Contains(output, "secret") {
			t.Errorf("%s shows the password: %q", source, output)
		}
		if !strings.Contains(output, "AUTH2") || !strings.Contains(output, "KEYS") {
			t.Errorf("%s shows %q, want the options AUTH2 and KEYS", source, output)
		}
	}
}

func TestSlowLog_SlowCommandsAreLoggedWithoutTheirArguments(t *testing.T) {
	var log bytes.Buffer
	h := harness.New(t, harness.Options{Server: func(o *server.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }})
	c := h.Connect()
	c.DoAll("PING", "SET secret-key secret-value")
	if log.Len() > 0 {
		t.Errorf("fast commands were logged: %s", log.String())
	}
	c.Session.Meter.Batch.Begin()
	c.Session.Meter.Batch.Began = time.Now().Add(-2 * metrics.SlowAfter)
	c.Session.FrontEnd.Consume([]byte("MGET secret-key\r\n"))
	c.Session.Meter.EndBatch()
	if line := log.String(); !strings.Contains(line, `msg="slow command" command=mget`) ||
		!strings.Contains(line, "client=1") || strings.Contains(line, "secret") {
		t.Errorf("log = %s, want a slow mget from client 1 without its arguments", line)
	}
	recordSlow(c, "get", time.Second)
	if lines := strings.Count(log.String(), "\n"); lines != 1 {
		t.Errorf("logged %d lines within a second, want 1", lines)
	}
}

// recordSlow adds a command with the given name and duration to the slow log, without running it.
func recordSlow(c *harness.Conn, name string, took time.Duration) {
	c.Session.Shared.Stats.NoteSlow(c.Session, new(session.Subject).Describe(name), took, request.Runs{Count: 1, Time: took})
}

func TestSlowLog_NamesScriptsAndKeysButNoValues(t *testing.T) {
	const source = "return'secret'"
	digest := script.Digest(source)
	long := strings.Repeat("k", 128)
	for input, want := range map[string]string{
		// Each input maps to the expected words of its log entry: the command, any script, and the
		// distinct keys.
		"MSET a secret b secret a secret":         "mset a b",
		"EVALSHA " + digest + " 2 a b secret":     "evalsha " + digest + " a b",
		`EVAL "` + source + `" 1 a secret`:        "eval " + digest + " a",
		"FCALL report 1 a secret":                 "fcall report a",
		"MULTI\r\nSET a secret\r\nINCR b\r\nEXEC": "exec a b",
		"SELECT 3\r\nGET a\r\nGET b\r\nHGETALL c": "get hgetall a c ... (more keys)",
		"DEL " + long + "1 " + long + "2":         "del " + long + "... ... (more keys)",
		"MIGRATE host 1 a 0 1 AUTH secret":        "migrate a",

		// This EXEC replies after its batch of pipelined commands has finished, and shares that
		// batch's log entry.
		"MULTI\r\nDEL " + long + " " + long + "\r\nFCALL f 0\r\nEXEC": "pipeline f " + long + " ... (more keys)",
	} {
		h := harness.New(t, harness.Options{})
		c := h.Connect()
		c.Want(digest, `SCRIPT LOAD "`+source+`"`)
		h.Server.Stats.SlowLog.Reset()
		c.Session.Meter.Batch.Began = time.Now().Add(-time.Hour)
		c.Session.FrontEnd.Consume([]byte(input + "\r\n"))
		c.Session.Meter.EndBatch()
		c.Receive()

		got := ""
		for _, entry := range h.Server.Stats.SlowLog.Commands() {
			got += strings.Join(entry.Words(), " ") + "\n"
		}
		if !strings.Contains(got, want+"\n") || strings.Contains(got, "secret") {
			t.Errorf("after %q, slow log = %q, want %q", input, got, want)
		}
	}
}

func TestSlowLog_ShowsAUserOnlyItsKeys(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	// The slow log truncates keys to 128 bytes. This key matches the user's pattern only after
	// truncation, so it must stay hidden.
	startsLikePublic := strings.Repeat("x", 128-len(":public")) + ":public:hidden"
	c.Session.Meter.Batch.Began = time.Now().Add(-time.Hour)
	c.Session.FrontEnd.Consume([]byte(resptest.Inline("MGET hidden a:public " + startsLikePublic)))
	c.Session.Meter.EndBatch()
	c.Receive()
	c.DoAll("ACL SETUSER u on nopass ~*:public +slowlog", "AUTH u any")
	got := c.Do("SLOWLOG GET")
	if !strings.Contains(got, "a:public") || strings.Contains(got, "hidden") || strings.Contains(got, "xxx") {
		t.Errorf("SLOWLOG GET = %q, want only the key a:public", got)
	}
}

// redis-cli --hotkeys shows this error to the user, so it must suggest a command that works.
func TestObjectFreq_PointsToHotKeys(t *testing.T) {
	const advice = "HOTKEYS START METRICS 2 CPU NET"
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "SET k v")
	c.Want(resptest.Contains(advice), "OBJECT FREQ k")
	c.Want("+OK", advice)
}
