//go:build integration || long

package tools

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/survey"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A survey samples a Redis server before a migration, to estimate the memory that VegaDB will need
// and to find data that cannot be migrated. The test uses VegaDB as the source server, because it
// supports all of the commands that a survey needs.
func TestSurvey_DescribesVegaDB(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := redis.Server{Dialer: bubble.Dialer(t), Address: vegadbtest.Start(t).Addr()}
		c, err := server.Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.Send("SET", "large", strings.Repeat("x", 1<<16))
		c.Send("HSET", "h", "f", "1")
		c.Send("SELECT", "3")
		c.Send("SET", "k", "1")
		for range 4 {
			if _, err := c.AwaitReply(); err != nil {
				t.Fatal(err)
			}
		}
		r, err := survey.Take(t.Context(), server, survey.Options{Sample: 200, MaxValueBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		// The survey counts the keys of all databases, but samples only the largest one. That is
		// database 0, with a string and a hash.
		if r.Keys != 3 || r.Sampled != 2 || len(r.Types) != 2 || len(r.Missing) != 0 {
			t.Errorf("survey = %+v, want 3 keys, 2 of them sampled, 2 types and nothing missing", r)
		}
		// Needed is the memory that the sampled keys use (a little over 64 KiB), scaled by the
		// ratio of all keys to sampled keys (3/2). It must therefore be at least 96 KiB. The upper
		// bound of 256 KiB allows for overhead.
		if r.Needed < 3<<15 || r.Needed > 1<<18 {
			t.Errorf("Needed = %d, want between 96 KiB and 256 KiB", r.Needed)
		}
		for _, kind := range r.Types {
			if kind.Name == "string" && kind.LargestKey != "large" {
				t.Errorf(`report for strings = %+v, want "large" as the largest key`, kind)
			}
		}
	})
}

// A string or element above MaxValueBytes cannot be migrated, so the survey must list its key as
// missing. The list "fine" exceeds the limit only in total, which is allowed.
func TestSurvey_ReportsLargeKeysOutsideItsSample(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := redis.Server{Dialer: bubble.Dialer(t), Address: vegadbtest.Start(t).Addr()}
		c, err := server.Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		large := strings.Repeat("x", 2000)
		small := strings.Repeat("x", 900)
		for _, args := range [][]string{{"RPUSH", "fine", small, small, small}, {"SET", "bitmap", large}, {"SELECT",
			"3"}, {"RPUSH", "jobs", "a", large}} {
			if _, err := c.Do(args...); err != nil {
				t.Fatal(err)
			}
		}
		r, err := survey.Take(t.Context(), server, survey.Options{MaxValueBytes: 1024})
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Missing) != 2 || !strings.HasPrefix(r.Missing[0], `database 0, key "bitmap"`) ||
			!strings.HasPrefix(r.Missing[1], `database 3, key "jobs"`) {
			t.Errorf("the survey reports %q as missing and %q as different, want bitmap and jobs as missing",
				r.Missing, r.Differs)
		}
		if !strings.Contains(strings.Join(r.Differs, "\n"), "backup job") {
			t.Errorf("the survey reports %q as different, want a warning about backup jobs", r.Differs)
		}
	})
}
