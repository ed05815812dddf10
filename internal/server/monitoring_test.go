//go:build integration || long

package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

func TestSlowLog_HasTheWordsOfRequests(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	long := strings.Repeat("v", 130)
	c.send("CONFIG SET slowlog-log-slower-than 0\r\nCLIENT SETNAME me\r\nSLOWLOG RESET\r\n")
	c.send("SET k " + long + "\r\nRPUSH l" + strings.Repeat(" e", 40) + "\r\nCONFIG SET save secret\r\nCONFIG SET slowlog-log-slower-than -1\r\nGET k\r\n")
	var got []string
	for _, s := range c.ses.Shared.SlowLog.Commands() {
		got = append(got, strings.Join(s.Args, " "))
	}
	want := []string{
		"CONFIG SET (redacted) (redacted)", "RPUSH l" + strings.Repeat(" e", 29) + " ... (11 more arguments)", "SET k " + long[:128] + "... (2 more bytes)",
	}
	if len(got) < 3 || !slices.Equal(got[len(got)-4:len(got)-1], want) {
		t.Errorf("got %q", got)
	}
	if got := c.send("CONFIG SET slowlog-max-len 1 slowlog-log-slower-than 0\r\nGET k\r\nSLOWLOG LEN\r\n"); !strings.HasSuffix(got, ":1\r\n") {
		t.Errorf("SLOWLOG LEN with slowlog-max-len 1 returned %q, want 1", got)
	}
}

func TestSlowLog_DoesNotCountEarlierCommandsOfAPipeline(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	c.send("CONFIG SET slowlog-log-slower-than 0\r\n")
	c.ses.Meter.Batch.Began = time.Now().Add(-time.Hour) // the command before has taken so long
	c.ses.FrontEnd.Consume([]byte("SET k v\r\n"))
	p.commit(1)
	c.settle()
	slow := h.srv.SlowLog.Commands()
	if last := slow[slices.IndexFunc(slow, func(s metrics.LoggedCommand) bool { return slices.Contains(s.Args, "k") })]; last.Seconds >= time.Hour.Seconds() {
		t.Errorf("the slow log entry is %+v, want a duration of less than an hour", last)
	}
}

// The texts and shapes are those of Redis 7.4.
func TestMonitoringCommands_AnswerAsRedisDoes(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	h.srv.Shared.NoteSlow(c.ses, "get set", nil, metrics.ShortKey{}, 150*time.Millisecond)
	h.srv.Shared.NoteSlow(c.ses, "keys", nil, metrics.ShortKey{}, 200*time.Millisecond)
	for _, test := range []struct{ request, want string }{
		{"ROLE", "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"},
		{"WAIT 1 1", ":0\r\n"},
		{"WAIT x 0", "-ERR value is not an integer or out of range\r\n"},
		{"WAIT 1 -1", "-ERR timeout is negative\r\n"},
		{"WAIT 0 10000000000000", ":0\r\n"},
		{"WAIT 0 9223372036854775807", "-ERR timeout is out of range\r\n"},
		{"WAIT 1 x", "-ERR timeout is not an integer or out of range\r\n"},
		{"WAITAOF 0 0 0", "*2\r\n:0\r\n:0\r\n"},
		{"WAITAOF 1 0 0", "-ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.\r\n"},
		{"WAITAOF 2 0 0", "-ERR value is out of range, value must between 0 and 1\r\n"},
		{"SLOWLOG LEN", ":2\r\n"},
		{"SLOWLOG GET 1", "*1\r\n*6\r\n:2\r\n:1700000000\r\n:200000\r\n*1\r\n$4\r\nkeys\r\n$14\r\n127.0.0.1:4000\r\n$0\r\n\r\n"},
		{"SLOWLOG GET -2", "-ERR count should be greater than or equal to -1\r\n"},
		{"LATENCY LATEST", "*1\r\n*4\r\n$7\r\ncommand\r\n:1700000000\r\n:200\r\n:200\r\n"},
		{"LATENCY HISTORY command", "*2\r\n*2\r\n:1700000000\r\n:150\r\n*2\r\n:1700000000\r\n:200\r\n"},
		{"LATENCY HISTORY fork", "*0\r\n"},
		{"LATENCY RESET fork", ":0\r\n"},
		{"LATENCY RESET", ":1\r\n"},
		{"LATENCY LATEST", "*0\r\n"},
		{"LATENCY HISTOGRAM nosuch", "*0\r\n"},
		{"SLOWLOG RESET", "+OK\r\n"},
		{"SLOWLOG LEN", ":0\r\n"},
		{"SET a b", "+OK\r\n"},
		{"MEMORY USAGE a", ":26\r\n"},
		{"MEMORY USAGE none", "$-1\r\n"},
		{"MEMORY USAGE a SAMPLES -1", "-ERR syntax error\r\n"},
		{"MEMORY USAGE a b", "-ERR syntax error\r\n"},
		{"MEMORY PURGE", "+OK\r\n"},
	} {
		if got := c.send(test.request + "\r\n"); got != test.want {
			t.Errorf("%s: %q, want %q", test.request, got, test.want)
		}
	}
	if got := c.send("LATENCY HISTOGRAM set\r\n"); !strings.HasPrefix(got, "*2\r\n$3\r\nset\r\n*4\r\n$5\r\ncalls\r\n:1\r\n$14\r\nhistogram_usec\r\n*2\r\n") {
		t.Errorf("LATENCY HISTOGRAM set returned %q, want one call in one bucket", got)
	}
	if got := c.send("RPUSH l 0123456789 0123456789\r\nMEMORY USAGE l\r\n"); got != ":2\r\n:47\r\n" {
		t.Errorf("a list: %q", got)
	}
	if got := c.send("MEMORY STATS\r\nMEMORY DOCTOR\r\nLATENCY DOCTOR\r\nINFO\r\n"); !strings.Contains(got, "keys.count\r\n:2\r\n") || strings.Contains(got, "-ERR") {
		t.Errorf("MEMORY, LATENCY and INFO returned %q, want a count of 2 keys and no error", got)
	}
}

func TestWaitAOF_WaitsForTheDisk(t *testing.T) {
	h := newHarness(t, harnessOptions{dir: "data", fs: vfs.NewMem(), policy: wal.EverySec})
	if got := h.connect().send("SET a b\r\nWAITAOF 1 0 0\r\n"); got != "+OK\r\n*2\r\n:1\r\n:0\r\n" {
		t.Errorf("SET and WAITAOF 1 0 0 returned %q, want OK and [1 0]", got)
	}
}

func TestMigrate_ShowsItsLoginInNoLogAndToNoMonitor(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	watching := h.connect()
	c := h.connect()
	c.send("CONFIG SET slowlog-log-slower-than 0 commandlog-request-larger-than 1\r\n")
	watching.send("MONITOR\r\n")
	c.send("MIGRATE host 1 k 0 1 COPY auth secret\r\n")
	c.send("MIGRATE host 1 \"\" 0 1 AUTH2 secret secret KEYS k\r\n")
	watching.ses.Complete(<-watching.delivered)
	watching.collect()
	for _, text := range []string{
		watching.take(), c.send("SLOWLOG GET\r\n"), c.send("COMMANDLOG GET 10 large-request\r\n"),
	} {
		if strings.Contains(text, "secret") || !strings.Contains(text, "AUTH2") || !strings.Contains(text, "KEYS") {
			t.Errorf("the command is shown as %q, want AUTH2 and KEYS but no password", text)
		}
	}
}
