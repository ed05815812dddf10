//go:build (integration || long) && unix

package limits

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// command returns the words of line, followed by more.
func command(line string, more ...string) []string { return append(strings.Fields(line), more...) }

// one returns a request that consists of one command.
func one(line string, more ...string) [][]string { return [][]string{command(line, more...)} }

// text returns a string of n bytes.
func text(n int) string { return strings.Repeat("x", n) }

// nested returns core inside n pairs of brackets.
func nested(n int, open, core, end string) string {
	return strings.Repeat(open, n) + core + strings.Repeat(end, n)
}

// numbered returns n copies of pattern, in each of which "#" is replaced by a different number.
func numbered(n int, pattern string) (all []string) {
	for i := range n {
		all = append(all, strings.ReplaceAll(pattern, "#", strconv.Itoa(i)))
	}
	return all
}

// words is like numbered, but splits each copy into words.
func words(n int, pattern string) []string {
	return strings.Fields(strings.Join(numbered(n, pattern), " "))
}

// counted is like numbered, but the result begins with n.
func counted(n int, pattern string) []string {
	return append([]string{strconv.Itoa(n)}, numbered(n, pattern)...)
}

// each returns n commands, whose words are numbered.
func each(n int, pattern string) (commands [][]string) {
	for _, line := range numbered(n, pattern) {
		commands = append(commands, command(line))
	}
	return commands
}

func search(query string) [][]string { return one("FT.SEARCH i", query, "DIALECT", "2") }

func loadLibrary(name, code string) []string {
	return command("FUNCTION LOAD", "#!lua name="+name+"\n"+code)
}

const shortFunction = "redis.register_function('f#', function(k) return redis.call('GET', k[1]) end)\n"

// The limits that a setting controls are tested with a lower value, unless the point is that no
// count intervenes before the default is reached.
var limits = []limit{
	{
		name: "Key", stated: "512 KiB", reached: 512 << 10, rejection: "512 KiB",
		request: func(n int) [][]string { return one("MSET written 1", text(n), "v") },
	},
	{
		name: "Value or element", stated: "`max-value-bytes`", reached: 1 << 20, rejection: "max-value-bytes",
		settings: func(c *vegadb.Config) { c.MaxValueBytes = 1 << 20 },
		request:  func(n int) [][]string { return one("SET written", text(n)) },
	},
	{
		name: "Command", stated: "`max-query-bytes`", reached: 1_300_000, exceeded: 1_500_000,
		rejection: "max-query-bytes", isExpensive: true,
		settings: func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.MaxQueryBytes = 16 << 20
		},
		request: func(n int) [][]string { return one("RPUSH written", numbered(n, "#")...) },
	},
	{
		name: "Transaction", stated: "`max-query-bytes`", reached: 590_000, exceeded: 650_000,
		rejection: "max-query-bytes", isExpensive: true,
		settings: func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.MaxQueryBytes = 64 << 20
		},
		request: func(n int) [][]string {
			return slices.Concat(one("MULTI"), one("SET written 1"), each(n, "SET k# v"), one("EXEC"))
		},
	},
	{
		name: "Keys in `WATCH`", stated: "`max-query-bytes`", reached: 400_000, exceeded: 450_000,
		rejection: "max-query-bytes", isExpensive: true,
		settings: func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.MaxQueryBytes = 16 << 20
		},
		request: func(n int) [][]string {
			watch := one("WATCH", numbered(n, "k#")...)
			return slices.Concat(watch, watch, one("MULTI"), one("SET k0 1"), one("EXEC"))
		},
	},
	{
		name: "Reply", stated: "`output-limit`", reached: 15, exceeded: 17, rejection: "output-limit",
		settings: func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.OutputLimit = 4 << 20
		},
		request: func(n int) [][]string {
			return slices.Concat(one("SET k", text(256<<10)),
				one("MULTI"), one("SET written 1"), one("MGET", numbered(n, "k")...), one("EXEC"))
		},
	},
	{
		name: "Work of a request", stated: "`work-limit`", reached: 5, exceeded: 200, rejection: "work-limit",
		settings: func(c *vegadb.Config) { c.WorkLimit = 10_000 },
		request: func(n int) [][]string {
			return slices.Concat(one("SADD s", numbered(1000, "m#")...),
				one("MULTI"), one("SET written 1"), each(n, "SUNIONSTORE copy s"), one("EXEC"))
		},
	},
	{
		name: "Databases", stated: "`databases` (16)", reached: 16, rejection: "DB index is out of range", isTerse: true,
		request: func(n int) [][]string { return each(n, "SELECT #") },
	},
	{
		name: "Connections", stated: "`max-connections`", reached: 20,
		rejection: "max number of clients", isTerse: true,
		settings: func(c *vegadb.Config) { c.MaxConnections = 20 },
		send: func(t *testing.T, first *resptest.Client, n int) (reply string) {
			for range n - 1 {
				reply = resptest.Dial(t, first.RemoteAddr().String()).Do("GET k")
			}
			return reply
		},
	},
	{
		name: "Client name", stated: "1,024 bytes", reached: 1024, rejection: "1024 bytes",
		request: func(n int) [][]string { return one("CLIENT SETNAME", text(n)) },
	},
	{
		name: "Subscriptions of a client", stated: "32 MiB", reached: 30, exceeded: 33, rejection: "32 MiB",
		isExpensive: true,
		request:     func(n int) [][]string { return each(n, "SUBSCRIBE #"+text(1<<20)) },
	},
	{
		name: "Prefixes in `CLIENT TRACKING`", stated: "1,000", reached: 1000, rejection: "at most 1000",
		request: func(n int) [][]string { return one("CLIENT TRACKING ON BCAST", words(n, "PREFIX p#:")...) },
	},
	{
		name: "Script source", stated: "About 1.7 million tokens", reached: 800_000, exceeded: 900_000,
		rejection: "1.7 million tokens", isExpensive: true,
		settings: func(c *vegadb.Config) { c.BufferLimit = 2 << 30 },
		request: func(n int) [][]string {
			return one("EVAL", "local ids = {"+strings.Repeat("1,", n)+"} return redis.call('SET', 'written', #ids)", "0")
		},
	},
	{
		name: "Chain in a script", stated: "About 16,000 terms", reached: 15_900, exceeded: 16_100,
		rejection: "too many syntax levels (the limit is 16000)",
		request:   func(n int) [][]string { return one("EVAL", "local a = 1 return a"+strings.Repeat("+a", n), "0") },
	},
	{
		name: "Lua values of a script", stated: "80 MiB", reached: 70 << 20, exceeded: 90 << 20,
		rejection: "not enough memory", isExpensive: true, isTerse: true,
		request: func(n int) [][]string { return one("EVAL", "return #string.rep('x', ARGV[1])", "0", strconv.Itoa(n)) },
	},
	{
		name: "Compiled code", stated: "64 MiB, and an eighth of `buffer-limit`", reached: 5, exceeded: 100,
		rejection: "buffer-limit", isExpensive: true,
		settings: func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.OutputLimit = 8 << 20
			c.BufferLimit = 16 << 20
		},
		request: func(n int) (commands [][]string) {
			for i := range n {
				code := strings.Join(numbered(100, strings.Replace(shortFunction, "f#", fmt.Sprint("f", i, "_#"), 1)), "")
				commands = append(commands, loadLibrary(fmt.Sprint("l", i), code))
			}
			return commands
		},
	},
	{
		name: "Size of all libraries", stated: "1 MiB", reached: 12_800, exceeded: 25_000,
		rejection: "1024 KiB", isExpensive: true,
		request: func(n int) [][]string {
			return [][]string{loadLibrary("app", strings.Join(numbered(n, shortFunction), "")), command("FCALL f7 1 k")}
		},
	},
	{
		name: "Libraries", stated: "1,024", reached: 1024, rejection: "1024 libraries", isExpensive: true,
		request: func(n int) (commands [][]string) {
			for i, code := range numbered(n, shortFunction) {
				commands = append(commands, loadLibrary(fmt.Sprint("l", i), code))
			}
			return commands
		},
	},
	{
		name: "Libraries", stated: "1,024 | A library's name can have 256 bytes", reached: 256, rejection: "256",
		request: func(n int) [][]string { return [][]string{loadLibrary(text(n), numbered(1, shortFunction)[0])} },
	},
	{
		name: "Size of all users", stated: "1 MiB", reached: 1000, exceeded: 1050, rejection: "1 MiB", isExpensive: true,
		request: func(n int) [][]string { return each(n, "ACL SETUSER u# ~"+text(960)) },
	},
	{
		name: "Rules of a user", stated: "4,096", reached: 4096, rejection: "4096 rules",
		request: func(n int) [][]string { return one("ACL SETUSER u", numbered(n-2, "~k#")...) },
	},
	{
		name: "Passwords of a user", stated: "64", reached: 64, rejection: "64 passwords",
		settings: func(c *vegadb.Config) { c.ACLPasswordHash = "sha256" },
		request:  func(n int) [][]string { return one("ACL SETUSER u", numbered(n, ">p#")...) },
	},
	{
		name: "User name", stated: "256 bytes", reached: 256, rejection: "256 bytes",
		request: func(n int) [][]string { return one("ACL SETUSER", text(n)) },
	},
	{
		name: "JSON nesting", stated: "127 levels", reached: 127, rejection: "127 levels",
		request: func(n int) [][]string { return one("JSON.SET written $", nested(n, "[", "", "]")) },
	},
	{
		name: "JSON path", stated: "64 KiB", reached: 64 << 10, rejection: "64 KiB",
		request: func(n int) [][]string { return one("JSON.GET j", "$."+text(n-2)) },
	},
	{
		name: "JSON path", stated: "64 KiB | Its filters can be nested 32 levels", reached: 32, rejection: "32 levels",
		request: func(n int) [][]string { return one("JSON.GET j", "$[?"+nested(n-1, "(", "@.a", ")")+"]") },
	},
	{
		name: "Regular expression in a path", stated: "4 KiB", reached: 4 << 10, rejection: "4 KiB",
		request: func(n int) [][]string { return one("JSON.DEL j", `$[?(@.a =~ "`+text(n)+`")]`) },
	},
	{
		name: "Search indexes", stated: "1,000", reached: 1000, rejection: "1000 indexes", isExpensive: true,
		request: func(n int) [][]string { return each(n-1, "FT.CREATE i# PREFIX 1 p#: SCHEMA n NUMERIC") },
	},
	{
		name: "Fields of an index", stated: "1,024", reached: 1024, rejection: "1024 fields",
		request: func(n int) [][]string { return one("FT.CREATE x SCHEMA", words(n, "f# NUMERIC")...) },
	},
	{
		name: "Prefixes of an index", stated: "128", reached: 128, rejection: "128 prefixes",
		request: func(n int) [][]string {
			return one("FT.CREATE x PREFIX", append(counted(n, "p#"), "SCHEMA", "t", "TEXT")...)
		},
	},
	{
		name: "Stop words of an index", stated: "1,024", reached: 1024, rejection: "1024 stop words",
		request: func(n int) [][]string {
			return one("FT.CREATE x STOPWORDS", append(counted(n, "w#"), "SCHEMA", "t", "TEXT")...)
		},
	},
	{
		name: "Dimensions of a vector", stated: "32,768", reached: 32_768, rejection: "to 32768",
		request: func(n int) [][]string {
			return one("FT.CREATE x SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DISTANCE_METRIC L2 DIM", strconv.Itoa(n))
		},
	},
	{
		name: "Query", stated: "16 MiB", reached: 16 << 20, rejection: "limit is 16777216", isExpensive: true,
		request: func(n int) [][]string { return search(text(n)) },
	},
	{
		name: "Clauses of a query", stated: "100,000", reached: 100_000, rejection: "limit is 100000", isExpensive: true,
		request: func(n int) [][]string { return search(strings.Join(numbered(n-1, "w#ing"), "|")) },
	},
	{
		name: "Nesting of a query", stated: "1,024 levels", reached: 1024, rejection: "limit is 1024",
		request: func(n int) [][]string { return search(nested(n-1, "(", "x", ")")) },
	},
	{
		name: "Fuzzy word", stated: "128 bytes", reached: 128, rejection: "limit is 128",
		request: func(n int) [][]string { return search("%" + text(n) + "%") },
	},
	{
		name: "Wildcard pattern", stated: "256 bytes", reached: 256, rejection: "limit is 256",
		request: func(n int) [][]string { return search("w'" + text(n) + "'") },
	},
	{
		name: "Vector distances that a query yields", stated: "16", reached: 16, rejection: "limit is 16",
		request: func(n int) [][]string {
			query := strings.Join(numbered(n, "@v:[VECTOR_RANGE 1 $p]=>{$YIELD_DISTANCE_AS: d#}"), " ")
			return slices.Concat(one("FT.CREATE x SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DISTANCE_METRIC L2 DIM 1"),
				one("FT.SEARCH x", query, "PARAMS", "2", "p", "four", "DIALECT", "2"))
		},
	},
	{
		name: "Options of a search", stated: "4,096", reached: 4096, rejection: "4096 options",
		request: func(n int) [][]string { return one("FT.SEARCH i *", numbered(n, "VERBATIM")...) },
	},
	{
		name: "Properties of a search", stated: "4,096", reached: 4096, rejection: "4096 properties",
		request: func(n int) [][]string { return one("FT.AGGREGATE i * LOAD", counted(n-1, "@p#")...) },
	},
	{
		name: "`LIMIT` in `FT.SEARCH`", stated: "1,000,000", reached: 1_000_000, rejection: "to 1000000",
		request: func(n int) [][]string { return one("FT.SEARCH i * LIMIT 0", strconv.Itoa(n)) },
	},
	{
		name: "Expressions of a search", stated: "64 KiB", reached: 64 << 10, rejection: "65536 bytes",
		request: func(n int) [][]string { return one("FT.AGGREGATE i * FILTER", "'"+text(n-2)+"'") },
	},
	{
		name: "Nesting of an expression", stated: "128 levels", reached: 128, rejection: "128 levels",
		request: func(n int) [][]string { return one("FT.AGGREGATE i * FILTER", nested(n-1, "(", "1", ")")) },
	},
}
