//go:build integration || long

package server

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// mostExact is the largest integer that JavaScript's numbers, which some clients parse replies into, hold exactly.
const mostExact = 1<<53 - 1

var (
	scanReply  = regexp.MustCompile(`^\*2\r\n\$\d+\r\n(\d+)\r\n`)
	anyInteger = regexp.MustCompile(`\b\d+\b`)
)

// A client that takes cursors for floating-point numbers sees every key, also in the last of as many partitions as
// there can be, and while the table grows.
func TestScan_WithRoundedCursorsShowsEveryKeyAndEnds(t *testing.T) {
	const keys = 3000
	for _, partitions := range []int{1, 8, 4096} {
		h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.Partitions = partitions }})
		for i := range keys {
			h.preload(fmt.Sprintf("key-%d", i), 1)
		}
		c := h.connect()
		seen := map[string]bool{}
		cursor := 0.0
		pages := 0
		for ; pages < 4*keys+2*partitions; pages++ {
			reply := c.send(fmt.Sprintf("SCAN %.0f COUNT 7\r\n", cursor))
			for _, key := range regexp.MustCompile(`key-\d+`).FindAllString(reply, -1) {
				seen[key] = true
			}
			next := scanReply.FindStringSubmatch(reply)
			if next == nil {
				t.Fatalf("%d partitions: %.80q", partitions, reply)
			}
			if cursor, _ = strconv.ParseFloat(next[1], 64); cursor == 0 {
				break
			}
			if exact, _ := strconv.ParseUint(next[1], 10, 64); exact > mostExact {
				t.Fatalf("%d partitions: cursor %d is above 2^53-1", partitions, exact)
			}
			h.preload(fmt.Sprintf("more-%d-%d", partitions, pages), 1)
		}
		if cursor != 0 || len(seen) != keys {
			t.Errorf("%d partitions: %d of %d keys after %d pages, cursor %.0f", partitions, len(seen), keys, pages, cursor)
		}
	}
}

func TestScan_LargestCursorIsANumberThatJavaScriptHolds(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	if got := c.send("SCAN 9007199254740992\r\n"); got != "-ERR invalid cursor\r\n" {
		t.Errorf("a cursor of 2^53: %q", got)
	}
}

// Replies in which every number is the server's own.
func TestNumbers_ThatTheServerMakesUpAreExactInJavaScript(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	c.send("SET k v\r\nSET k w\r\n")
	for _, request := range []string{"CLIENT ID", "HELLO 3", "CLIENT LIST", "CLUSTER SLOTS", "CLUSTER INFO", "DBSIZE", "LASTSAVE", "TIME", "COMMAND", "TTL k"} {
		for _, digits := range anyInteger.FindAllString(c.send(request+"\r\n"), -1) {
			if n, err := strconv.ParseUint(digits, 10, 64); len(digits) < 20 && (err != nil || n > mostExact) {
				t.Errorf("%s: %s is above 2^53-1", request, digits)
			}
		}
	}
}
