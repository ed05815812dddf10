//go:build redis

package script

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests compare the engine with a real redis-server of version 7.2 or later. They are run by
// make test-redis

// A bench runs scripts in Redis and in the engine. The engine's commands go to another database of the same
// server, so that both see equal data.
type bench struct {
	redis  *resptest.Client
	data   [4]*resptest.Client // for the engine, by RESP version
	engine *Engine
	server *resptest.Client // a VegaDB that takes the place of the engine; nil: none
	resp   int
}

func newBench(t *testing.T, version int) *bench {
	socket := realredis.Start(t)
	hello := fmt.Sprintf("HELLO %d", version)
	b := &bench{redis: resptest.Dial(t, socket, hello), engine: New(Options{}), resp: version}
	for v := 2; v <= 3; v++ {
		b.data[v] = resptest.Dial(t, socket, fmt.Sprintf("HELLO %d", v), "SELECT 1")
	}
	return b
}

// replies runs a script in both and returns the replies.
func (b *bench) replies(source string, keys []string, args ...string) (redis, ours string) {
	command := append([]string{"EVAL", source, strconv.Itoa(len(keys))}, keys...)
	command = append(command, args...)
	redis = b.redis.Do(command)
	if b.server != nil {
		return redis, b.server.Do(command)
	}

	w := resp.Writer{Proto: b.resp}
	s, err := b.engine.Load(source)
	if err != nil {
		return redis, "-" + err.Error() + "\r\n"
	}
	in := Input{Keys: asBytes(keys), Args: asBytes(args), Call: b.call, Control: new(Control)}
	stop := time.AfterFunc(5*time.Second, func() { in.Control.Stop(errors.New("too slow")) })
	b.engine.Run(&w, s, in)
	stop.Stop()
	return redis, string(w.Buf)
}

func (b *bench) call(dst []byte, version int, args [][]byte) []byte {
	words := make([]string, len(args))
	for i, a := range args {
		words[i] = string(a)
	}
	reply := b.data[version].Do(words)
	if strings.HasPrefix(reply, "-ERR unknown command") {
		reply = "-ERR Unknown Redis command called from script\r\n"
	}
	return append(dst, reply...)
}

// resetJSON resets the options that earlier scripts have set: Redis keeps them.
const resetJSON = "cjson.encode_sparse_array(false, 2, 10) cjson.encode_number_precision(14) cjson.encode_invalid_numbers(false) " +
	"cjson.decode_invalid_numbers(true) cjson.encode_max_depth(1000) cjson.decode_max_depth(1000) "

func asBytes(list []string) [][]byte {
	var out [][]byte
	for _, s := range list {
		out = append(out, []byte(s))
	}
	return out
}

var update = flag.Bool("update", false, "write the server's replies to testdata/recorded.tsv")

// TestRecords_AreTrue keeps testdata/recorded.tsv honest.
func TestRecords_AreTrue(t *testing.T) {
	b := newBench(t, 2)
	if version := b.redis.Do("EVAL", "return redis.REDIS_VERSION", "0"); !strings.Contains(version, "7.2.") {
		t.Skipf("the records are of Redis 7.2, this is %q", version)
	}
	var out strings.Builder
	for _, r := range readRecords(t) {
		redis, _ := b.replies(r.script, nil)
		if !*update && !sameReply(redis, r.redis) {
			t.Errorf("%s\nrecorded %.300q\nRedis    %.300q", r.script, r.redis, redis)
		}
		fmt.Fprintf(&out, "%s\t%q", strings.ReplaceAll(r.script, "\n", "⏎"), redis)
		if ours := evaluate(b.engine, r.script); !sameReply(redis, ours) {
			fmt.Fprintf(&out, "\t%q", ours)
		}
		out.WriteByte('\n')
	}
	if *update {
		if err := os.WriteFile("testdata/recorded.tsv", []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// equivalent allows for known differences: gopher-lua loses the sign of a zero, so that a division by it can have
// the other sign, too; Redis does not always find the shortest text of a number; and it leaves "\r" in errors.
func equivalent(redis, ours string) bool {
	if sameReply(redis, ours) {
		return true
	}
	a := plain.ReplaceAllString(redis, "")
	b := plain.ReplaceAllString(ours, "")
	x, err1 := strconv.ParseFloat(a, 64)
	y, err2 := strconv.ParseFloat(b, 64)
	return a == b || (err1 == nil && err2 == nil && math.Abs(x-y) <= 1e-15*math.Abs(x))
}

var plain = regexp.MustCompile(`\$\d+\r\n|[-\r\n ]`)

// TestExpressions_GiveTheResultsOfRedis compares generated expressions:  go test -tags redis -run Expressions -rapid.checks 10000
func TestExpressions_GiveTheResultsOfRedis(t *testing.T) { newBench(t, 2).compareExpressions(t) }

func (b *bench) compareExpressions(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		t.Run(name, func(t *testing.T) {
			property.Check(t, func(t *rapid.T) {
				expression := kinds[name](gen{t})
				source := "return tostring((" + expression + "))"
				source = "math.randomseed(0) " + source
				if strings.Contains(source, "cjson") {
					source = resetJSON + source
				}
				if redis, ours := b.replies(source, nil); !equivalent(redis, ours) {
					t.Fatalf("%s\nRedis %q\nours  %q", source, redis, ours)
				}
			})
		})
	}
}

// TestPrograms_GiveTheResultsOfRedis compares generated scripts that use commands, and the data that they leave.
func TestPrograms_GiveTheResultsOfRedis(t *testing.T) {
	for version := 2; version <= 3; version++ {
		b := newBench(t, version)
		b.comparePrograms(t, b.data[version])
	}
}

// showKey is a script that returns the type and the value of a key.
const showKey = `local key = KEYS[1]
local kind = redis.call('TYPE', key).ok
local read = {none = {'GET', key}, string = {'GET', key}, list = {'LRANGE', key, 0, -1}, hash = {'HGETALL', key},
	set = {'SORT', key, 'ALPHA'}, zset = {'ZRANGE', key, 0, -1, 'WITHSCORES'}}
return {kind, redis.call(unpack(read[kind]))}`

// comparePrograms needs a connection to the data that our scripts change.
func (b *bench) comparePrograms(t *testing.T, data *resptest.Client) {
	property.Check(t, func(t *rapid.T) {
		b.redis.Do("FLUSHALL")
		data.Do("DEL", "a", "b", "c")
		source := gen{t}.program()
		redis, ours := b.replies(source, []string{"a", "b"}, "1", "x", "2.50")
		if !equivalent(redis, ours) {
			t.Fatalf("%s\nRedis %q\nours  %q", source, redis, ours)
		}
		for _, key := range []string{"a", "b", "c"} {
			redis := b.redis.Do("EVAL", showKey, "1", key)
			ours := data.Do("EVAL", showKey, "1", key)
			if redis[0] != '*' || !equivalent(redis, ours) {
				t.Fatalf("%s\n%s in Redis %q\nours %q", source, key, redis, ours)
			}
		}
	})
}

// CompareServer runs the generated scripts in Redis and in the VegaDB at an address. It is for package
// script_test, which alone can import the server.
func CompareServer(t *testing.T, address string) {
	for version := 2; version <= 3; version++ {
		b := newBench(t, version)
		b.server = resptest.Dial(t, address, fmt.Sprintf("HELLO %d", version))
		if version == 2 {
			b.compareExpressions(t)
		}
		b.comparePrograms(t, b.server)
	}
}
