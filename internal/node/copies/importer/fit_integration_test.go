//go:build integration || long

package importer

import (
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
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

// Each file is larger than the limit of 4 MiB, which holds about 3,800 small values.
func TestRun_LeavesOutOnlyEvictableKeysThatDoNotFit(t *testing.T) {
	const limit = 4 << 20
	small := text(1000)
	for _, test := range []struct {
		policy string
		groups []group
	}{
		{"allkeys-random", []group{{8000, "", small, 40}}},
		{"allkeys-lru", []group{{1000, "\xf8\x01", small, 100}, {8000, "\xf8\x3f", small, 25}}},
		{"allkeys-lfu", []group{{1000, "\xf9\x10", small, 100}, {8000, "\xf9\x05", small, 25}}},
		{"volatile-ttl", []group{{1000, expiresLate, small, 100}, {8000, expiresSoon, small, 25}}},
		{"volatile-lru", []group{{8000, expiresSoon, small, 0}, {2000, "", small, 100}, {1, "", text(1 << 20), 100}}},
		{"volatile-random", []group{{3400, "", small, 100}, {1, expiresSoon, collection(rdb.List, 900), -1}}},
		{"allkeys-lru", []group{{2000, "", small, 100}, {1, "", text(5 << 20), -1}}},
		{"allkeys-lru", []group{{2000, "", small, 100}, {1, "", collection(rdb.StreamType, 8000), -1}}},
	} {
		o, tables := newOptions(t, limit)
		o.Evictor.SetEviction(test.policy)
		var log strings.Builder
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		if _, err := Run(t.Context(), sourceOf(test.groups), o); err != nil || o.Memory.Over() {
			t.Fatalf("%s: Run() = %v with %d bytes of data, want at most %d", test.policy, err, o.Memory.Data(), limit)
		}
		var kept [database.Low]int
		for _, table := range tables {
			table.Sample(store.Window{}.Next(1), false, func(c *store.Candidate) {
				db, _ := database.Split(c.Key)
				kept[db]++
			})
		}
		missing := 0
		for db, g := range test.groups {
			missing += g.keys - kept[db]
			if kept[db] < g.keys*g.kept/100 || (g.kept < 0 && kept[db] > 0) {
				t.Errorf("%s: kept %d of %d keys in group %d, want %d%%", test.policy, kept[db], g.keys, db, g.kept)
			}
		}
		if want := fmt.Sprintf("left_out=%d ", missing); !strings.Contains(log.String(), want) {
			t.Errorf("%s: the log does not contain %q:\n%s", test.policy, want, &log)
		}
	}
}
