//go:build unix && (integration || long) && record

package formats

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// A fixCase is a write whose keys or reply depend on a command.Fix. Its keys have the hash tag {a},
// so that it becomes one entry in one partition. The fixes that affect watches are covered by
// exceedWatchLimit and recordStandby instead, and those that affect only reads by readCases.
type fixCase struct {
	name     string
	setup    [][]string
	settings map[string]string // in effect only during the request
	request  []string
	noRetry  bool // compare only the keys
}

// A write may use a quarter of buffer-limit as scratch memory, and also the memory by which it could
// grow the data. With the ballast, the data exceeds this memory limit, so the total is 288 KiB.
var (
	littleScratch = map[string]string{"output-limit": "1MiB", "buffer-limit": "1MiB", "memory-limit": "1MiB"}
	ballast       = times(24, "SETRANGE {a}ballast:# 60000 x")
)

var fixCases = []fixCase{{
	name:    "JSONOverflow",
	setup:   lines("JSON.SET {a}overflow $ 9223372036854775807"),
	request: words("JSON.NUMINCRBY {a}overflow $ 1"),
}, {
	name:    "JSONOrder",
	setup:   lines(`JSON.SET {a}order $ [{"on":true},{"on":false}]`),
	request: words("JSON.DEL {a}order $[?(@.on<true)]"),
}, {
	name:    "JSONStaticPath",
	setup:   lines(`JSON.SET {a}static $ {"a":1}`),
	request: words("JSON.SET {a}static $..a 2 NX"),
}, {
	name:     "PendingEntries",
	setup:    slices.Concat(ballast, times(3500, "XADD {a}pending #-1 f v"), lines("XGROUP CREATE {a}pending g 0")),
	settings: littleScratch,
	request:  words("XREADGROUP GROUP g c STREAMS {a}pending >"),
}, {
	name:    "BitOffsets",
	request: words("SETBIT {a}bits 100000000 1"),
}, {
	name:    "IntegerOrder",
	setup:   lines("SADD {a}integers 30 1 200 4 50"),
	request: words("SPOP {a}integers 5"),
}, {
	name:    "StreamNodes",
	setup:   times(50, "XADD {a}trimmed #-1 f "+strings.Repeat("v", 1000)),
	request: words("XTRIM {a}trimmed MAXLEN ~ 5"),
}, {
	// The header of this set counts two members instead of one.
	name:    "Payloads",
	request: []string{"RESTORE", "{a}miscounted", "0", string(rdb.Seal([]byte("\x14\x0a\x0a\x00\x00\x00\x02\x00\x81a\x02\xff"), 11))},
}, {
	// Each reply has 4,000 digits, so together they exceed the limit.
	name:     "CostBounds",
	setup:    lines("SET {a}float 1e4000"),
	settings: map[string]string{"output-limit": "128KiB"},
	request:  transaction(append(slices.Repeat([]string{"INCRBYFLOAT {a}float 1"}, 40), "APPEND {a}bounded x")...),
	noRetry:  true, // since 0.4.0, this request has one more op, so a retry does not match older entries
}, {
	name:    "PaddedStreamIDs",
	request: words("XADD {a}padded 01-01 f v"),
}, {
	name:     "WorkCounts",
	setup:    lines("SETRANGE {a}long 60000 x"),
	settings: map[string]string{"work-limit": "10000"},
	request:  words("BITOP OR {a}combined {a}long" + repeat(20, " {a}none:#")),
}, {
	name:    "ValueLimitError",
	setup:   lines("SETRANGE {a}full 65535 x"),
	request: words("SETRANGE {a}full 65536 x"),
}, {
	name:     "WorkWeights",
	setup:    lines("SETRANGE {a}scanned 60000 x"),
	settings: map[string]string{"work-limit": "10000"},
	request:  words("BITOP OR {a}weighted" + strings.Repeat(" {a}scanned", 12)),
}, {
	name:    "JSONLimitErrors",
	request: words("JSON.SET {a}deep $ " + strings.Repeat("[", 128) + strings.Repeat("]", 128)),
}}

// readCases lists the fixes that change only the reply of a long read; see TestRecord_Reads.
var readCases = []fixCase{{
	name:    "ScanPages",
	setup:   lines("HSET scanned" + repeat(200, " # "+strings.Repeat("v", 70))),
	request: words("HSCAN scanned 0 COUNT 5"),
}, {
	// A scan returns a packed set in one page.
	name:    "PackedSortedSets",
	setup:   lines("ZADD packed" + repeat(30, " # #"+strings.Repeat("m", 70))),
	request: words("ZSCAN packed 0 COUNT 5"),
}, {
	name:    "RandomFields",
	setup:   lines("HSET random"+repeat(100, " # v"), "HPEXPIRE random 1 FIELDS 1 1"),
	request: words("HRANDFIELD random 10"),
}}

// values returns writes of every type, to keys that start with prefix.
func values(prefix string) [][]string {
	const writes = `SET @string text
		INCRBY @counter 7
		SET @expiring text EXAT 4000000000
		SET @hour text EX 3600
		HSET @hash a 1 b 2 n 3
		HSETEX @field EXAT 4000000000 FIELDS 1 a 1
		RPUSH @list a b
		SADD @set a b
		ZADD @zset 2 a 1.5 b
		GEOADD @geo 13.36 38.11 Palermo
		XADD @stream 5-1 a 1
		XGROUP CREATE @stream g 0
		XREADGROUP GROUP g c STREAMS @stream >
		JSON.SET @json $ {"a":[1,true]}
		BF.ADD @bloom a
		PFADD @hyperloglog a b c
		MSET {a}@pair 1 {b}@pair 1
		SELECT 2
		SET @other text
		SELECT 0`
	all := lines(strings.Split(strings.ReplaceAll(writes, "@", prefix), "\n")...)
	return append(all, []string{"SET", prefix + "\x00\xff", "\xfe\r\n"},
		[]string{"EVAL", "for i = 1, 40 do redis.call('RPUSH', KEYS[1], string.rep('x', 1000) .. i) end", "1", prefix + "long"})
}

func words(line string) []string { return strings.Fields(line) }

func lines(all ...string) (commands [][]string) {
	for _, line := range all {
		commands = append(commands, words(line))
	}
	return commands
}

// times returns n copies of a command, in which # is replaced by the numbers from 1 to n.
func times(n int, line string) (commands [][]string) {
	for i := 1; i <= n; i++ {
		commands = append(commands, words(strings.ReplaceAll(line, "#", strconv.Itoa(i))))
	}
	return commands
}

// repeat is like times, but joins the copies of a text.
func repeat(n int, text string) string {
	var b strings.Builder
	for i := 1; i <= n; i++ {
		b.WriteString(strings.ReplaceAll(text, "#", strconv.Itoa(i)))
	}
	return b.String()
}

// transaction returns a request that is equivalent to MULTI, the commands and EXEC.
func transaction(commands ...string) []string {
	request := words("VEGA EXEC 0")
	for _, args := range lines(commands...) {
		request = append(append(request, fmt.Sprint(len(args))), args...)
	}
	return request
}
