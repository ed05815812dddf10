//go:build integration || long

package engine_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file continues listing_test.go with tests that are too slow to run by default.

// Some clients store cursors as floating-point numbers. Such a client must still see every key,
// even with the maximum number of partitions and while the table is growing.
func TestScan_WorksWithFloatingPointCursors(t *testing.T) {
	const keys = 3000
	for _, partitions := range []int{1, 8, 4096} {
		h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.Partitions = partitions }})
		for i := range keys {
			h.Preload(fmt.Sprintf("key-%d", i), 1)
		}
		c := h.Connect()
		seen := map[string]bool{}
		cursor := 0.0
		pages := 0
		// The generous bound only stops a scan that would never finish.
		for ; pages < 4*keys+2*partitions; pages++ {
			reply := c.Do(fmt.Sprintf("SCAN %.0f COUNT 7", cursor))
			for _, key := range resptest.Strings(reply) {
				if strings.HasPrefix(key, "key-") {
					seen[key] = true
				}
			}
			resptest.Check(t, reply, []any{resptest.Any, resptest.Any})
			next := resptest.Strings(reply)[0]
			if cursor, _ = strconv.ParseFloat(next, 64); cursor == 0 {
				break
			}
			if exact, _ := strconv.ParseUint(next, 10, 64); exact >= 1e14 {
				t.Fatalf("%d partitions: cursor %d has more digits than a Lua number preserves", partitions, exact)
			}
			// Add a key after each page, so that the tables grow during the scan.
			h.Preload(fmt.Sprintf("more-%d-%d", partitions, pages), 1)
		}
		if cursor != 0 || len(seen) != keys {
			t.Errorf("%d partitions: saw %d of %d keys after %d pages, with cursor %.0f; want all "+
				"keys and cursor 0", partitions, len(seen), keys,
				pages, cursor)
		}
	}
}
