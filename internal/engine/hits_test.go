package engine_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// Each key that a read looks up must add one to either keyspace_hits or keyspace_misses in INFO.
// This includes repeated keys and keys that SORT derives from a pattern. The expected counts were
// taken from Redis 8.
func TestInfo_EachKeyOfAReadIsOneHitOrMiss(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.DoAll("SET s 12", "RPUSH l 1 2", "SADD {z}t a", "ZADD {z}z 1 a", "SET w_1 1")
	counts := regexp.MustCompile(`keyspace_hits:\d+\r\nkeyspace_misses:\d+`)
	for _, test := range []struct {
		request      string
		hits, misses int
	}{
		{"MGET s s absent", 2, 1},
		{"BITFIELD_RO s GET u8 0 GET u8 8", 1, 0},
		{"SORT l", 1, 0},
		{"SORT_RO absent", 0, 1},
		// l and w_1 are hits, and w_2 is a miss.
		{"SORT_RO l BY w_*", 2, 1},
		{"ZINTER 2 {z}z {z}t", 2, 0},
		{"ZINTERCARD 2 {z}z absent", 1, 1},
		{"ZDIFF 2 {z}z {z}t", 2, 0},
		{"ZUNION 2 {z}z absent", 1, 1},
	} {
		c.Do("CONFIG RESETSTAT")
		c.Do(test.request)
		want := fmt.Sprintf("keyspace_hits:%d\r\nkeyspace_misses:%d", test.hits, test.misses)
		if got := counts.FindString(c.Do("INFO stats")); got != want {
			t.Errorf("after %s, INFO reports %q, want %q", test.request, got, want)
		}
	}
}

// A command must count the same hits and misses whether it runs alone, in a transaction or in a
// script. The expected counts were taken from Redis 8.8.
func TestInfo_HitsAndMissesMatchRedisOnEveryPath(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Do("XADD x 1-1 f v")
	for request, want := range map[string]string{
		// As in Redis, XREAD counts each key twice, and MEMORY USAGE counts nothing.
		"XREAD STREAMS x none 0 0": "keyspace_hits:2\r\nkeyspace_misses:2\r\n",
		"MEMORY USAGE x":           "keyspace_hits:0\r\nkeyspace_misses:0\r\n",
		"MEMORY USAGE none":        "keyspace_hits:0\r\nkeyspace_misses:0\r\n",
	} {
		for _, format := range []string{
			// Run the command alone, in a read-only transaction, in a transaction that writes, and
			// in a script.
			"%s", "MULTI\r\n%s\r\nEXEC", "MULTI\r\nDEL {x}a\r\n%s\r\nEXEC",
			`EVAL "return redis.call(unpack(ARGV))" 0 %s`,
		} {
			c.DoAll("CONFIG RESETSTAT", fmt.Sprintf(format, request))
			if info := c.Do("INFO stats"); !strings.Contains(info, want) {
				t.Errorf("after %q, run as %q, INFO reports %.45q, want %q",
					request, format, info[strings.Index(info, "keyspace_hits"):], want)
			}
		}
	}
}
