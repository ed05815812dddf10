//go:build integration || long

package server

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

func TestKeys_EmptyPatternMatchesTheEmptyKeyOnly(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	c.send("SET a 1\r\n")
	for request, want := range map[string]string{
		"*2\r\n$4\r\nKEYS\r\n$0\r\n\r\n":                           "*0\r\n",
		"*4\r\n$4\r\nSCAN\r\n$1\r\n0\r\n$5\r\nMATCH\r\n$0\r\n\r\n": "*2\r\n$1\r\n0\r\n*0\r\n",
	} {
		if got := c.send(request); got != want {
			t.Errorf("%q returned %q, want %q", request, got, want)
		}
	}
}

// A page of SCAN compares a bounded number of bytes, whatever COUNT says. With many partitions, none of
// them has enough keys to end a page.
func TestScan_ReturnsLongKeysInShortPages(t *testing.T) {
	const keys, length = 300, 50 << 10
	for _, partitions := range []int{1, 256} {
		h := newHarness(t, harnessOptions{settings: func(s *config.Server) { s.Partitions = partitions }})
		for i := range keys {
			h.preload(fmt.Sprintf("%s%03d", strings.Repeat("a", length), i), 1)
		}
		c := h.connect()
		cursor := "0"
		pages := 0
		for ; pages == 0 || cursor != "0"; pages++ {
			reply := c.send("SCAN " + cursor + " MATCH a*a COUNT 10000\r\n")
			if strings.Contains(reply, "aaa") {
				t.Fatal("a key matches that ends with a digit")
			}
			cursor = scanReply.FindStringSubmatch(reply)[1]
		}
		if least := keys * length / (2 * request.ScanPageBytes); pages < least {
			t.Errorf("%d partitions: %d pages for %d bytes of keys, want at least %d",
				partitions, pages, keys*length, least)
		}
	}
}

func TestSlowLog_SlowCommandsAreLoggedWithoutTheirArguments(t *testing.T) {
	var log bytes.Buffer
	h := newHarness(t, harnessOptions{server: func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }})
	c := h.connect()
	c.send("PING\r\nSET secret-key secret-value\r\n")
	if log.Len() > 0 {
		t.Errorf("quick commands: %s", log.String())
	}
	c.ses.Meter.Batch.Begin()
	c.ses.Meter.Batch.Began = time.Now().Add(-2 * metrics.SlowAfter)
	c.ses.FrontEnd.Consume([]byte("MGET secret-key\r\n"))
	c.ses.Meter.EndBatch()
	if line := log.String(); !strings.Contains(line, `msg="slow command" command=mget`) || !strings.Contains(line, "client=1") || strings.Contains(line, "secret") {
		t.Errorf("the log has %s, want a slow mget of client 1 without its arguments", line)
	}
	h.srv.Shared.NoteSlow(c.ses, "get", nil, metrics.ShortKey{}, time.Second)
	if lines := strings.Count(log.String(), "\n"); lines != 1 {
		t.Errorf("%d lines within a second", lines)
	}
}
