//go:build integration || long

package importer

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// This file continues fit_test.go with tests that are too slow to run by default.

// Each import fails in a 64 MiB container. It must succeed in the container that the error names,
// with either of the suggested memory limits, and that container must not be far too large.
func TestRun_FailsWithLimitsThatAreEnoughForTheWholeFile(t *testing.T) {
	for name, groups := range map[string][]group{
		"small keys after large ones": {{keys: 100, value: text(100 << 10)}, {keys: 300_000, value: text(1)}},
		"a sorted set":                {{keys: 1, value: collection(rdb.Sorted, 12_000)}},
		"a stream":                    {{keys: 1, value: collection(rdb.StreamType, 12_000)}},
		"two long strings":            {{keys: 1, value: text(3 << 20)}, {keys: 1, value: text(24 << 20)}},
		"a string above the budget":   {{keys: 1, value: text(50 << 20)}},
	} {
		run := func(container, limit, maxValue int64) error {
			c := config.Default()
			c.MemoryLimit = limit
			c.FitMemory(config.Memory{Bytes: container, Dedicated: true}, config.GuessOrigins(&c))
			o, _ := newOptions(t, c.MemoryLimit)
			o.Memory.Within(footprint.NewBudget(container, footprint.HostProcess{}))
			o.MaxValueBytes = max(c.MaxValueBytes, maxValue)
			o.Evictor.SetEviction("volatile-lru")
			_, err := Run(t.Context(), sourceOf(groups), o)
			return err
		}
		failure := fmt.Sprint(run(64<<20, 0, 0))
		advised := func(pattern string) (bytes int64) {
			if match := regexp.MustCompile(pattern).FindStringSubmatch(failure); match != nil {
				bytes, _ = strconv.ParseInt(match[1], 10, 64)
			}
			return bytes << 20
		}
		container := advised(`least (\d+) MiB`)
		if container == 0 || container > 256<<20 {
			t.Fatalf("%s: got the error %q, want it to name a container of up to 256 MiB", name, failure)
		}
		for _, limit := range []int64{0, advised(`least (\d+)MiB`)} {
			if err := run(container, limit, advised(`max-value-bytes to (\d+)MiB`)); err != nil {
				t.Errorf("%s: after following %q with a limit of %d, Run() = %v", name, failure, limit, err)
			}
		}
	}
}
