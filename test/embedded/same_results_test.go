//go:build integration || long

package embedded

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests commands whose results depend on the time, on random choices or on a scan cursor.
// They must behave as they do in Redis, on a single node and in a cluster, whether they run
// directly, in a script or in a transaction.

// onNodeAndCluster runs test against a standalone node and against a cluster. A bubble's clock does
// not advance during a pipeline of commands, so any variation between their results cannot come
// from the time.
func onNodeAndCluster(t *testing.T, test func(*testing.T, *resptest.Client)) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				test(t, resptest.Dial(t, inprocess.OneServer(t, nodes)))
			})
		})
	}
}

func countDistinct(values []string) int {
	return len(slices.Compact(slices.Sorted(slices.Values(values))))
}

// fillSet adds n members with the given prefix to a set. If withKeys is true, it also creates a key
// for each member.
func fillSet(c *resptest.Client, set, prefix string, n int, withKeys bool) {
	sadd := []any{"SADD", set}
	mset := []any{"MSET"}
	for i := range n {
		sadd = append(sadd, fmt.Sprint(prefix, i))
		mset = append(mset, fmt.Sprint(prefix, i), "v")
	}
	c.Want(n, sadd...)
	if withKeys {
		c.Want("+OK", mset...)
	}
}

// TIME must be constant within a script, but differ between scripts. Each of the 202 scripts adds
// its time to a set, so the set must end up with 202 members.
func TestScripts_EachSeeTheirOwnTime(t *testing.T) {
	onNodeAndCluster(t, func(t *testing.T, c *resptest.Client) {
		const source = `local now = table.concat(redis.call('TIME'), '.')
		assert(now == table.concat(redis.call('TIME'), '.'))
		return redis.call('SADD', KEYS[1], now)`
		script := []string{"EVAL", source, "1", "times"}
		c.Pipeline(slices.Repeat([][]string{script}, 200))
		c.Pipeline([][]string{{"MULTI"}, script, script, {"EXEC"}})
		c.Want(202, "SCARD times")
	})
}

func TestScripts_SeeTheTimeAtWhichTheyStarted(t *testing.T) {
	// Use the real clock, which advances during the script's loop.
	c := resptest.Dial(t, vegadbtest.Start(t).Addr())
	const source = `for i = 1, 3e6 do end
	local now = redis.call('TIME')
	return now[1] * 1000 + math.floor(now[2] / 1000)`
	before := time.Now()
	reply := c.Do([]string{"EVAL", source, "0"})
	took := time.Since(before).Milliseconds()
	seen, _ := strconv.ParseInt(strings.Trim(reply, ":\r\n"), 10, 64)
	// The loop accounts for most of the request, so a clock read after it would fall in the last
	// tenth.
	if offset := seen - before.UnixMilli(); offset < 0 || offset > took*9/10 {
		t.Errorf("TIME returned %q, which is %d ms into a request of %d ms; want the script's start time",
			reply, offset, took)
	}
}

// Each round copies a full deck of cards and pops a hand of eight. The hands must differ even
// though the set and the time are the same in every round.
func TestSPop_MakesNewChoicesEachTime(t *testing.T) {
	onNodeAndCluster(t, func(t *testing.T, c *resptest.Client) {
		fillSet(c, "{d}cards", "card", 52, false)
		const rounds = 10
		resetDeck := []string{"COPY", "{d}cards", "{d}deck", "REPLACE"}
		pops := slices.Repeat([][]string{resetDeck, {"SPOP", "{d}deck", "8"}}, rounds)
		script := []string{"EVAL", "return redis.call('SPOP', KEYS[1], 8)", "1", "{d}deck"}
		inTransaction := func(commands [][]string) []string {
			replies := c.Pipeline(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}}))
			return resptest.Elements(replies[len(replies)-1])
		}
		for _, commands := range [][][]string{pops, slices.Repeat([][]string{resetDeck, script}, rounds)} {
			for _, run := range []func([][]string) []string{c.Pipeline, inTransaction} {
				replies := run(commands)
				if n := countDistinct(replies) - 1; n != rounds { // not counting COPY's reply
					t.Errorf("%q dealt %d different hands, want %d", commands[1], n, rounds)
				}
				for _, card := range resptest.Strings(replies[len(replies)-1]) {
					c.Want(0, "SISMEMBER {d}deck", card) // the logged command removed the same members
				}
			}
		}
	})
}

func TestRandomKey_ChoosesAmongAllKeys(t *testing.T) {
	onNodeAndCluster(t, func(t *testing.T, c *resptest.Client) {
		// Create 200 keys that share a slot, plus the set "alone". Choosing a slot first and a key
		// second would return "alone" half of the time.
		fillSet(c, "alone", "{same}", 200, true)
		for _, command := range [][]string{{"RANDOMKEY"}, {"EVAL", "return redis.call('RANDOMKEY')", "0"}} {
			keys := c.Pipeline(slices.Repeat([][]string{command}, 200))
			if n := countDistinct(keys); n < 90 { // a uniform choice yields about 127
				t.Errorf("200 calls of %q returned %d of 201 keys, want at least 90", command, n)
			}
		}
	})
}

func TestScans_HonorALargeCount(t *testing.T) {
	onNodeAndCluster(t, func(t *testing.T, c *resptest.Client) {
		const n = 12_000
		fillSet(c, "set", strings.Repeat("k", 100), n, true)
		for _, scan := range []string{"SCAN 0 MATCH k* COUNT 20000", "SSCAN set 0 COUNT 20000"} {
			words := strings.Fields(scan)
			script := append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, words...)
			for _, reply := range c.Pipeline([][]string{words, script}) {
				// Strings flattens the reply into the cursor followed by the keys.
				if page := resptest.Strings(reply); page[0] != "0" || len(page) != 1+n {
					t.Errorf("%s returned %d keys and the cursor %s, want %d and 0", scan, len(page)-1, page[0], n)
				}
			}
		}
	})
}

// The 3 MB of names do not fit in one reply. A scan must return them in several pages rather than
// fail.
func TestScans_ReturnShorterPagesAtTheOutputLimit(t *testing.T) {
	onNodeAndCluster(t, func(t *testing.T, c *resptest.Client) {
		const n = 1500
		fillSet(c, "set", strings.Repeat("k", 2000), n, true)
		c.Want("+OK", "CONFIG SET output-limit 1088KiB")
		// The script converts the cursor, the third argument from the end, to a Lua number and
		// back, which it must survive.
		const source = `local at = #ARGV - 2
		ARGV[at] = tostring(tonumber(ARGV[at]))
		return redis.call(unpack(ARGV))`
		for _, scan := range []string{"SCAN %s COUNT 20000", "SSCAN set %s COUNT 20000"} {
			for name, wrap := range map[string]func([]string) [][]string{
				"alone": func(args []string) [][]string { return [][]string{args} },
				"script": func(args []string) [][]string {
					return [][]string{append([]string{"EVAL", source, "0"}, args...)}
				},
				"transaction": func(args []string) [][]string {
					return [][]string{{"MULTI"}, args, {"SREM", "set", "none"}, {"EXEC"}}
				},
			} {
				var found []string
				for cursor := "0"; found == nil || cursor != "0"; {
					replies := c.Pipeline(wrap(strings.Fields(fmt.Sprintf(scan, cursor))))
					reply := replies[len(replies)-1]
					if name == "transaction" && reply[0] == '*' {
						reply = resptest.Elements(reply)[0]
					}
					resptest.Check(t, reply, []any{resptest.Any, resptest.Any})
					page := resptest.Strings(reply)
					cursor = page[0]
					found = append(found, page[1:]...)
				}
				// SCAN also returns the key of the set itself.
				found = slices.DeleteFunc(found, func(key string) bool { return key == "set" })
				if len(found) != n || countDistinct(found) != n {
					t.Errorf("%s, %s: found %d keys, want each of %d once", scan, name, len(found), n)
				}
			}
		}
	})
}
