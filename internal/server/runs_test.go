package server_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// runTemplates are the commands of TestRuns_MatchSeparateCommands. "#" stands for a key's number, and
// "%" for a random number. Some commands are invalid, use a key of another type, or do not fit a run.
var runTemplates = [][]string{
	{
		"SET s# %", "SET s# % NX PX %", "SET s# % GET", "SET s# % EX x", "INCR s#", "GET s#", "GETDEL s#", "APPEND s# %",
		"MSET s# % s0 %", "MGET s# l#", "SETBIT s# % 1", "RENAME s# s1", "PFADD p# %", "EXISTS s# h#", "LPUSH s# %",
	},
	{
		"LPUSH l# %", "RPUSH l# % %", "RPUSHX l# %", "LPOP l#", "RPOP l# 3", "LTRIM l# 0 %", "LREM l# 0 %", "LLEN l#",
		"LRANGE l# 0 3", "LMOVE l# l0 LEFT RIGHT", "PEXPIRE l# %", "ZADD l# 1 m", "LPOP l# 190",
		"RPUSH l#" + strings.Repeat(" element%", 200),
	},
	{
		"HSET h# f% %", "HMSET h# f% % g %", "HDEL h# f% g", "HINCRBY h# f% 1", "HGET h# g", "HGETALL h#", "DEL h# e#",
		"HPEXPIRE h# % FIELDS 1 g", "SADD h# %", "HSET h#" + strings.Repeat(" f% v", 100),
	},
	{"SADD e# %", "SREM e# % % %", "SMEMBERS e#", "SMOVE e# e0 %", "SPOP e# 1000", "SADD e#" + strings.Repeat(" m%", 150)},
	{
		"ZADD z# % m%", "ZADD z# GT CH % m%", "ZINCRBY z# 1 m%", "ZREM z# m%", "ZREMRANGEBYSCORE z# % +inf", "ZPOPMIN z#",
		"ZCARD z#", "ZRANGE z# 0 -1", "ZREMRANGEBYRANK z# 0 %", "ZADD z#" + strings.Repeat(" 999 %%", 700),
	},
	{
		"XADD x# * f %", "XADD x# MAXLEN % * f %", "XADD x# MAXLEN ~ 3 * f %", "XADD x# 0%-* f v", "XLEN x#", "UNLINK x#",
		"XADD x# NOMKSTREAM * f %", "XRANGE x# - + COUNT 2",
	},
}

// randomWrites returns a few commands of one type, often on one key, and sometimes as a transaction.
func randomWrites(random *rand.Rand) (lines []string) {
	templates := runTemplates[random.IntN(len(runTemplates))]
	key := random.IntN(3)
	for range 1 + random.IntN(6) {
		line := strings.ReplaceAll(templates[random.IntN(len(templates))], "#", fmt.Sprint(key))
		parts := strings.Split(line, "%")
		for i := range len(parts) - 1 {
			parts[i] += fmt.Sprint(1 + random.IntN(300))
		}
		lines = append(lines, strings.Join(parts, ""))
	}
	if random.IntN(3) == 0 {
		return append(append([]string{"MULTI"}, lines...), "EXEC")
	}
	return lines
}

// A replay of the log knows nothing of runs, so a run must be indistinguishable from separate commands.
// The other node receives inline commands, which the front end does not group, and declines all runs.
func TestRuns_MatchSeparateCommands(t *testing.T) {
	for _, events := range []string{"", "Ex", "KA"} {
		t.Run("events="+events, func(t *testing.T) {
			options := harness.Options{Settings: func(c *config.Server) {
				c.Partitions = 1
				c.WorkLimit = 1000
			}}
			nodes := []*harness.Harness{harness.New(t, options), harness.New(t, options)}
			nodes[1].InjectBusyLog()
			var conns, subscribers []*harness.Conn
			for _, h := range nodes {
				c, subscriber := h.Connect(), h.Connect()
				c.Session.State.Batched = true // as on an event loop
				c.Exchange(resptest.Command("CONFIG SET notify-keyspace-events", []string{events}))
				subscriber.Exchange(resptest.Command("PSUBSCRIBE __key*:[hlxz][0-9]"))
				h.Connect().Exchange(resptest.Command("SUBSCRIBE __keyevent@0__:expired"))
				conns = append(conns, c)
				subscribers = append(subscribers, subscriber)
			}
			random := rand.New(rand.NewPCG(1, uint64(len(events))))
			aborted := 0
			for range 400 {
				var lines []string
				for range 1 + random.IntN(20) {
					lines = append(lines, randomWrites(random)...)
				}
				got := conns[0].Exchange(resptest.Commands(lines...))
				if want := conns[1].Exchange(resptest.Inline(lines...)); got != want {
					t.Fatalf("%.40q\nreplied %q\n   want %q", lines, got, want)
				}
				aborted += strings.Count(got, "-EXECABORT Transaction discarded because of: ")
				// Only the order of "expired" events depends on the sweeper.
				published := func(c *harness.Conn) string { return expiredEvent.ReplaceAllString(c.Ready(), "") }
				if got, want := published(subscribers[0]), published(subscribers[1]); got != want {
					t.Fatalf("%.40q\npublished %q\n     want %q", lines, got, want)
				}
				for _, h := range nodes {
					h.Clock.Advance(7 * time.Millisecond)
				}
			}
			if aborted == 0 {
				t.Error("no transaction exceeded a limit")
			}
			if got, want := runTotals(conns[0]), runTotals(conns[1]); got != want {
				t.Errorf("the statistics are\n%s\nwant\n%s", got, want)
			}
		})
	}
}

var (
	expiredEvent = regexp.MustCompile(`\*4\r\n(.*\r\n){6}\$[78]\r\nh?expired\r\n`)
	runCounter   = regexp.MustCompile(`(cmdstat_\w+:calls|failed_calls|errorstat_\w+:count)=\d+|keyspace_(hits|misses):\d+`)
)

func runTotals(c *harness.Conn) string {
	return strings.Join(runCounter.FindAllString(c.Exchange(resptest.Command("INFO everything")), -1), " ")
}
