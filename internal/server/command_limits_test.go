//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// entriesOf returns the number of log entries in all partitions.
func entriesOf(h *harness) (n uint64) {
	for _, p := range h.engine().present() {
		n += p.State().Index
	}
	return n
}

func TestExec_WritesNoEntryIfItOnlyReads(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	c.send("HSET item name tea\r\nSET a 1\r\nSET b 2\r\n")
	before := entriesOf(h)
	for request, want := range map[string]string{
		"MULTI\r\nHGET item name\r\nMGET a b c\r\nEXISTS a b\r\nEXEC\r\n": "*3 tea *3 1 2 $-1 :2",
		"WATCH a b\r\nMULTI\r\nGET a\r\nEXEC\r\n":                         "*1 1",
		"WATCH a\r\nMULTI\r\nEXEC\r\n":                                    "*0",
		"MULTI\r\nSORT none\r\nBITFIELD a GET u8 0\r\nEXEC\r\n":           "*2 *0 *1 :49",
	} {
		if got := words(c.send(request)); !strings.HasSuffix(got, want) {
			t.Errorf("%q: %s, want %s", request, got, want)
		}
	}
	if added := entriesOf(h) - before; added != 0 {
		t.Errorf("reads have added %d entries to the log", added)
	}
	c.send("WATCH b\r\n")
	h.connect().send("SET b 3\r\n")
	if got := words(c.send("MULTI\r\nGET a\r\nEXEC\r\n")); got != "+OK +QUEUED *-1" {
		t.Errorf("after a change of a watched key: %s", got)
	}
}

func TestLimits_HoldAloneInTransactionsAndInScripts(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) {
		c.OutputLimit = 64 << 10
		c.WorkLimit = 100_000
		c.MemoryLimit = 16 << 20
	}})
	c := h.connect()
	for i := range 200 {
		member := fmt.Sprint(strings.Repeat("v", 500), i)
		c.send("RPUSH {k}list " + member + "\r\nZADD {k}sorted 1 " + member + "\r\n")
	}
	for line, want := range map[string]string{
		"LPOP {k}list 200":              "output-limit",
		"LRANGE {k}list 0 -1":           "output-limit",
		"SETRANGE {k}result 30000000 x": "memory",
		"ZUNIONSTORE {k}result 100" + strings.Repeat(" {k}sorted", 100): "work-limit",
		"ZUNIONSTORE other 100" + strings.Repeat(" {k}sorted", 100):     "work-limit",
		"ZUNION 100" + strings.Repeat(" {k}sorted", 100):                "work-limit",
	} {
		for way, request := range map[string]string{
			"alone":       line,
			"transaction": "MULTI\r\nINCR {k}n\r\n" + line + "\r\nEXEC",
			"job":         "MULTI\r\nEVAL return(1) 0\r\n" + line + "\r\nEXEC",
			"script":      `EVAL "redis.call('INCR', '{k}n') return redis.pcall(unpack(ARGV))" 0 ` + line,
		} {
			if got := c.send(request + "\r\n"); !strings.Contains(got, want) {
				t.Errorf("%.30s (%s) returned %.200q, want %q", line, way, got, want)
			}
			if got := words(c.send("LLEN {k}list\r\nEXISTS {k}result other\r\n")); got != ":200 :0" {
				t.Fatalf("%.30s, %s has changed the data: %s", line, way, got)
			}
		}
	}
}

func TestExec_SharesTheLimitOnRepliesAmongPartitions(t *testing.T) {
	const limit = 64 << 10
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.OutputLimit = limit }})
	c := h.connect()
	request := "MULTI\r\n"
	for _, key := range []string{"slow", "fast"} { // in two partitions
		c.send("HSET " + key + " f " + strings.Repeat("v", 1000) + "\r\n")
		request += "HGETEX " + key + " FIELDS 50" + strings.Repeat(" f", 50) + "\r\n"
	}
	if got := c.send(request + "EXEC\r\n"); len(got) > limit || !strings.Contains(got, "exceed output-limit") {
		t.Errorf("%d bytes: %.100q", len(got), got)
	}
}

func TestWait_KeepsNoJobAfterItsReply(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	c.send("EVAL \"return string.rep('x', 100000)\" 0\r\n")
	if c.ses.Queue.Free == nil {
		t.Fatal("no wait is kept for reuse")
	}
	for w := c.ses.Queue.Free; w != nil; w = w.Next {
		if w.Reply.Step != nil || w.Then != nil {
			t.Error("a free wait still refers to its job, whose memory buffer-limit does not count")
		}
	}
}
