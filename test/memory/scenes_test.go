//go:build integration || long || memory

package memory

import (
	"crypto/sha1"
	"fmt"
	"strings"
)

// This file lists the requests with large replies. Every command must appear here or in
// small_test.go. A request is written as in redis-cli, with these additions:
//
//	GET string        names a fixture, which all clients share
//	GETDEL @string    names the client's own copy of the fixture, which makes the request a write
//	@new              names a key of the client's own that does not exist yet
//	BIG               stands for a large value
//	A => B            runs A beforehand; LAST in B stands for the end of A's reply
//	A <= B            runs B once A has blocked

// A fixture is a key that requests refer to.
type fixture struct {
	fill []string
	// probe is a command whose reply reveals how often a write to a copy of the key has run.
	probe string
}

var fixtures = map[string]fixture{
	"string": {[]string{"SET string BIG"}, "STRLEN"},
	"list":   {[]string{"RPUSH list BIG a BIG"}, "LLEN"},
	"hash":   {[]string{"HSET hash a BIG"}, "HLEN"},
	"fields": {[]string{"HSET fields BIG a"}, "HLEN"},
	"set":    {[]string{"SADD set BIG"}, "SCARD"},
	"set2":   {[]string{"SADD set2 BIG1 BIG2"}, "SCARD"},
	"zset":   {[]string{"GEOADD zset 1 1 BIG 1 1 a"}, "ZCARD"},
	"zset2":  {[]string{"ZADD zset2 1 BIG1 2 BIG2"}, "ZCARD"},
	"stream": {[]string{
		"XADD stream 1 a BIG", "XADD stream 2 a a", "XGROUP CREATE stream fresh 0",
		"XGROUP CREATE stream a 0", "XREADGROUP GROUP a a COUNT 1 STREAMS stream >",
	}, "XINFO GROUPS"},
	"idle":   {[]string{"XGROUP CREATE idle fresh $ MKSTREAM"}, "XINFO GROUPS"},
	"groups": {[]string{"XGROUP CREATE groups BIG 0 MKSTREAM"}, "XLEN"},
	"consumers": {[]string{
		"XADD consumers 1 a a", "XGROUP CREATE consumers a 0", "XREADGROUP GROUP a BIG STREAMS consumers >",
	}, "XLEN"},
	"json":   {[]string{`JSON.SET json $ '["BIG","BIG"]'`}, "JSON.ARRLEN"},
	"object": {[]string{`JSON.SET object $ '{"BIG":1}'`}, "JSON.OBJLEN"},
	"bloom":  {[]string{"BF.INSERT bloom CAPACITY SIZE NONSCALING ITEMS a"}, "BF.CARD"},
	"hll":    {[]string{"PFADD hll a"}, "PFCOUNT"},
	"new":    {nil, "EXISTS"},
	// The following keys have many small elements.
	"same":     {[]string{"RPUSH same " + strings.Repeat("a ", manyElements)}, "LLEN"},
	"numbers":  {[]string{"JSON.SET numbers $ " + jsonArray("2")}, "JSON.GET"},
	"booleans": {[]string{"JSON.SET booleans $ " + jsonArray("true")}, "JSON.GET"},
	"strings":  {[]string{"JSON.SET strings $ " + jsonArray(`"a"`)}, "JSON.GET"},
	"arrays":   {[]string{"JSON.SET arrays $ " + jsonArray("[1,2]")}, "JSON.GET"},
}

// manyElements is enough for a large reply that has two bytes per element.
const manyElements = 9000

func jsonArray(element string) string {
	return "'[" + strings.Repeat(element+",", manyElements-1) + element + "]'"
}

// A scene is a group of requests that need the same state on the server.
type scene struct {
	// setup runs on a connection that stays open during the scene, and cleanup runs on another one.
	setup, cleanup []string
	onNode         bool     // the setup needs a node, even if the clients use a router
	perClient      []string // runs on each client's connection
	requests       []string
	clusterPort    bool // the commands exist only on the Redis Cluster port, which routers lack
	// costly marks requests that visit many elements. Without the tag "long", only two clients
	// send them, alone and to a standalone node.
	costly bool
	// diagnostic marks reports on the server's past. They may still be small, and they may use the
	// reserve for operators, which comes on top of buffer-limit.
	diagnostic bool
	noScripts  bool // as Lua tables, a single reply would exceed the small limit
}

var dataRequests = []string{
	"GET string", "MGET string", "GETRANGE string 0 -1", "SUBSTR string 0 -1", "DUMP string",
	"GETDEL @string", "GETEX @string EX 1000", "GETSET @string a", "SET @string a GET",

	"LINDEX list 0", "LRANGE list 0 1", "SORT set ALPHA", "SORT_RO set ALPHA BY absent GET #",
	"LPOP @list", "RPOP @list 1", "LMPOP 1 @list LEFT", "RPOPLPUSH @list @new", "LMOVE @list @new LEFT LEFT",
	"LMOVEM @list @new LEFT LEFT COUNT 1 BULK", "BLPOP @list 0", "BRPOP @list 0", "BLMPOP 0 1 @list LEFT",
	"BRPOPLPUSH @list @new 0", "BLMOVE @list @new LEFT LEFT 0", "BLMOVEM @list @new LEFT LEFT 0",

	"HGET hash a", "HMGET hash a", "HVALS hash", "HGETALL hash", "HKEYS fields", "HRANDFIELD fields",
	"HSCAN hash 0", "HGETDEL @hash FIELDS 1 a", "HGETEX @hash EX 1000 FIELDS 1 a",

	"SMEMBERS set", "SRANDMEMBER set", "SSCAN set 0", "SINTER set set", "SUNION set absent", "SDIFF set absent",
	"SPOP @set2",

	"ZRANGE zset 0 -1", "ZREVRANGE zset 0 -1", "ZRANGEBYSCORE zset -inf +inf", "ZREVRANGEBYSCORE zset +inf -inf",
	"ZRANGEBYLEX zset - +", "ZREVRANGEBYLEX zset + -", "ZRANDMEMBER zset 2", "ZSCAN zset2 0",
	"ZINTER 2 zset zset", "ZUNION 2 zset absent", "ZDIFF 2 zset absent",
	"ZPOPMIN @zset2", "ZPOPMAX @zset2", "ZMPOP 1 @zset2 MIN",
	"BZPOPMIN @zset2 0", "BZPOPMAX @zset2 0", "BZMPOP 0 1 @zset2 MIN",

	"GEOSEARCH zset FROMMEMBER a BYRADIUS 1 km", "GEORADIUS zset 1 1 1 km", "GEORADIUS_RO zset 1 1 1 km",
	"GEORADIUSBYMEMBER zset a 1 km", "GEORADIUSBYMEMBER_RO zset a 1 km",

	"XRANGE stream - +", "XREVRANGE stream + -", "XREAD STREAMS stream 0", "XINFO STREAM stream",
	"XINFO GROUPS groups", "XINFO CONSUMERS consumers a", "XPENDING consumers a",
	"XREADGROUP GROUP fresh a COUNT 1 STREAMS @stream >", "XCLAIM @stream a b 0 1", "XAUTOCLAIM @stream a b 0 0",

	"JSON.GET json $[0]", "JSON.MGET object $", "JSON.RESP object", "JSON.OBJKEYS object", "JSON.ARRPOP @json",
	"BF.SCANDUMP bloom 1",

	"VEGA EXEC 0 2 GET string", "VEGA COMMIT 0 2 LPOP @list",
	"EVAL_RO \"return string.rep('a', SIZE)\" 0", `EVAL "return redis.call('LPOP', KEYS[1])" 1 @list`,

	"BLPOP @new 0 <= COPY list @new", "BZPOPMIN @new 0 <= COPY zset2 @new",
	"BLMOVE @new @list LEFT LEFT 0 <= COPY list @new", "XREAD BLOCK 0 STREAMS @new 0 <= COPY stream @new",
	"XREADGROUP GROUP fresh a COUNT 1 BLOCK 0 STREAMS @idle > <= COPY stream @idle REPLACE",
}

// scenes returns all scenes. big is the value for which BIG stands.
func scenes(big string) []scene {
	const get = "return redis.call('GET', KEYS[1])"
	digest := func(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }
	// Keys, channels and other state need less than BIG, because they count against limits of their own.
	name := big[:64<<10]
	repeat := func(n int, format string) (lines []string) {
		for i := range n {
			lines = append(lines, fmt.Sprintf(format, i))
		}
		return lines
	}
	return []scene{
		{requests: dataRequests},
		{costly: true, requests: []string{
			"LPOS same a COUNT 0", "JSON.TYPE numbers $[*]", "JSON.DEBUG MEMORY numbers $[*]",
			"JSON.STRLEN strings $[*]", "JSON.OBJLEN numbers $[*]", "JSON.ARRLEN arrays $[*]",
			"JSON.ARRINDEX arrays $[*] 1", "JSON.NUMINCRBY @numbers $[*] 1", "JSON.NUMMULTBY @numbers $[*] 2",
			"JSON.NUMPOWBY @numbers $[*] 2", "JSON.TOGGLE @booleans $[*]", `JSON.STRAPPEND @strings $[*] '"b"'`,
			"JSON.ARRAPPEND @arrays $[*] 1", "JSON.ARRINSERT @arrays $[*] 0 1", "JSON.ARRTRIM @arrays $[*] 1 9",
		}},
		{
			costly:   true,
			setup:    []string{"SET {lcs}1 " + strings.Repeat("a", 450), "SET {lcs}2 " + strings.Repeat("ab", 450)},
			requests: []string{"LCS {lcs}1 {lcs}2 IDX WITHMATCHLEN"},
		},
		{
			setup:     []string{"SELECT 1", "SET BIG a"},
			perClient: []string{"SELECT 1"},
			requests:  []string{"KEYS *", "SCAN 0 COUNT 100000", "RANDOMKEY"},
		},
		{
			clusterPort: true,
			setup:       []string{"SET {list}" + name + " a"},
			requests: []string{
				"CLUSTER GETKEYSINSLOT 12291 100", "CLUSTERSCAN 0 SLOT 12291 => CLUSTERSCAN LAST COUNT 1000",
				"CLUSTER SLOT-STATS SLOTSRANGE 0 1000",
			},
		},
		{
			setup: []string{`SCRIPT LOAD "` + get + `"`, "SCRIPT LOAD --" + name, `FUNCTION LOAD "#!lua name=crowd\n` +
				"redis.register_function{function_name='get', flags={'no-writes'}, callback=function(KEYS) " + get +
				" end} --" + name + `"`},
			cleanup: []string{"FUNCTION FLUSH"},
			requests: []string{
				"EVALSHA " + digest(get) + " 1 string", "EVALSHA_RO " + digest(get) + " 1 string",
				"FCALL get 1 string", "FCALL_RO get 1 string",
				"SCRIPT SHOW " + digest("--"+name), "FUNCTION LIST WITHCODE", "FUNCTION DUMP",
			},
		},
		{
			setup: []string{
				"FT.CREATE found PREFIX 1 doc: SCHEMA title TEXT tag TAG " + name + " TAG " +
					"v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2",
				"HSET doc:1 title red v A body BIG tag " + name,
			},
			cleanup: []string{"FT.DROPINDEX found DD"},
			requests: []string{
				"FT.SEARCH found red RETURN 1 body", "FT.AGGREGATE found red LOAD 1 @body", "FT.TAGVALS found tag",
				"FT.HYBRID found SEARCH red VSIM @v $q LOAD 1 @body PARAMS 2 q A", "FT.INFO found",
			},
		},
		{
			setup: []string{
				"FT.CREATE found PREFIX 1 doc: SCHEMA title TEXT", "HSET doc:1 body BIG", "HSET doc:2 body BIG",
			},
			cleanup: []string{"FT.DROPINDEX found DD"},
			requests: []string{
				"FT.AGGREGATE found * LOAD 1 @body WITHCURSOR COUNT 1 => FT.CURSOR READ found LAST COUNT 2",
			},
		},
		{
			setup:    []string{"FT.CREATE " + name + " PREFIX 1 none SCHEMA a TAG"},
			cleanup:  []string{"FT.DROPINDEX " + name},
			requests: []string{"FT._LIST"},
		},
		{setup: []string{"SUBSCRIBE " + name}, requests: []string{"PUBSUB CHANNELS"}},
		{setup: []string{"SSUBSCRIBE " + name}, requests: []string{"PUBSUB SHARDCHANNELS"}},
		{
			perClient: []string{"CLIENT SETNAME " + name[:1024], "CLIENT SETINFO LIB-NAME " + name[:1024]},
			requests:  []string{"CLIENT LIST"},
		},
		{
			perClient: []string{"HELLO 3", "CLIENT TRACKING ON BCAST PREFIX " + name[:20_000]},
			requests:  []string{"CLIENT TRACKINGINFO"},
		},
		{
			onNode:   true,
			setup:    append(repeat(80, "ACL SETUSER %0250d"), "ACL SETUSER long ~"+name),
			requests: []string{"ACL USERS", "ACL LIST", "ACL GETUSER long"},
		},
		{noScripts: true, requests: []string{"COMMAND", "COMMAND INFO", "COMMAND DOCS"}},
		{
			diagnostic: true,
			setup: append([]string{"CONFIG SET slowlog-log-slower-than 0 commandlog-request-larger-than 1"},
				append(repeat(100, "EXISTS"+strings.Repeat(" %0100[1]d", 10)),
					"CONFIG SET slowlog-log-slower-than -1 commandlog-request-larger-than -1")...),
			cleanup: []string{"SLOWLOG RESET", "COMMANDLOG RESET LARGE-REQUEST"},
			requests: []string{
				"SLOWLOG GET -1", "COMMANDLOG GET -1 LARGE-REQUEST", "INFO EVERYTHING", "LATENCY HISTOGRAM",
			},
		},
		{diagnostic: true, setup: repeat(40, "AUTH %0250d wrong"), requests: []string{"ACL LOG 100"}},
		{
			diagnostic: true,
			setup:      []string{"HOTKEYS START METRICS 1 NET", "SET " + name + " a", "DEL " + name, "HOTKEYS STOP"},
			requests:   []string{"HOTKEYS GET"},
		},
	}
}
