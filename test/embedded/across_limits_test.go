//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests cross-partition requests under difficult conditions: large values, a partition
// without a leader, slow scripts and exhausted memory. One node, the coordinator, executes all such
// requests. In these tests it has to fetch most of the data from other nodes.
//
// bubble.Test runs a test on a simulated clock and network. A hash tag is the part of a key in
// braces, which determines its partition. The tests use tags to place keys: c.tag(0)+"k" is stored
// on the coordinator, and c.tag(1)+"k" on the next node.

// sharded is a cluster with one replica per partition, so the coordinator of cross-partition
// requests holds only a few of the partitions itself.
type sharded struct {
	*vegadb.DevCluster
	coordinator int           // index of the coordinator's node
	proxy       *redis.Client // client connected to that node
	// tags[i] is a hash tag that maps to a partition led by node i.
	tags []string
}

// startSharded starts a cluster with six partitions, waits until they are evenly distributed, and
// finds a hash tag for each node. The coordinator is the leader of the first partition.
func startSharded(t *testing.T, nodes int, options ...func(*vegadb.Config)) *sharded {
	t.Helper()
	const partitions = 6
	cluster := vegadbtest.StartCluster(t, nodes, append(options, func(c *vegadb.Config) { c.Partitions, c.Replicas = partitions, 1 })...)
	for _, node := range cluster.Nodes() {
		suite.Eventually(t, "the node holds only its own partitions", func() bool {
			return nodes == 1 || hasOnlyItsShare(node, partitions/nodes)
		})
	}
	c := &sharded{DevCluster: cluster, tags: make([]string, nodes)}
	for i, node := range cluster.Nodes() {
		// The Redis Cluster port returns nil for a missing key only if this node leads the key's
		// partition. Otherwise it redirects.
		data := resptest.Dial(t, node.RedisClusterAddr())
		for n := 0; n < 1000; n++ {
			tag := fmt.Sprintf("{%d}", n)
			if resptest.Match(data.Do("GET", tag), nil) {
				c.tags[i] = tag
				// The slot belongs to the first partition.
				if int(ring.Slot([]byte(tag))) < ring.Slots/partitions {
					c.coordinator = i
					break
				}
			}
		}
	}
	c.proxy = dialWithLongTimeout(t, cluster.Nodes()[c.coordinator].Addr())
	return c
}

func hasOnlyItsShare(node *vegadb.Node, share int) bool {
	facts := node.Facts().Cluster
	for _, m := range facts.Members {
		if m.Leads != share || m.Replicas != share {
			return false
		}
	}
	return len(facts.Moves) == 0
}

func dialWithLongTimeout(t *testing.T, addr string) *redis.Client {
	return openRedis(t, &redis.Options{Addr: addr, Protocol: 2, MaxRetries: -1, ReadTimeout: time.Minute})
}

// tag returns the hash tag for the node at the given offset from the coordinator. Offset 0 is the
// coordinator itself.
func (c *sharded) tag(offset int) string { return c.tags[(c.coordinator+offset)%len(c.tags)] }

// The test runs the same scripts on a cluster and on a single node, and compares the replies and
// the final data. In the command templates, "@" is replaced by the coordinator's hash tag, "%" and
// "&" by the tags of the other two nodes, and a trailing "N" by a random digit.
func TestAcrossPartitions_LargeValuesWithoutAReplicaBehaveAsOnOneNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 3)
		single := startSharded(t, 1).proxy
		doOnBoth := func(args ...any) any {
			t.Helper()
			want, wantErr := single.Do(ctx, args...).Result()
			got, gotErr := c.proxy.Do(ctx, args...).Result()
			if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
				t.Fatalf("%.60q = %.2000s, %v; want %.2000s, %v",
					args, fmt.Sprint(got), gotErr, fmt.Sprint(want), wantErr)
			}
			return got
		}
		names := strings.NewReplacer("@", c.tag(0), "%", c.tag(1), "&", c.tag(2))
		const fill = `local pad = string.rep('x', 400)
		for i = ARGV[1] + 1, ARGV[1] + 500 do
			redis.call('RPUSH', KEYS[1], i .. pad)
			redis.call('ZADD', KEYS[2], i, i .. pad)
			redis.call('HSET', KEYS[3], 'f' .. i, pad)
			redis.call('SADD', KEYS[4], i .. pad, i)
		end
		return redis.call('SETRANGE', KEYS[5], 900000, 'end')`
		// On both remote nodes, build a large value of each type. The script returns the string's
		// length, which is the offset 900000 plus the three bytes of "end".
		var keys []string
		for _, tag := range []string{c.tag(1), c.tag(2)} {
			own := []string{tag + "list", tag + "zset", tag + "hash", tag + "set", tag + "text"}
			for from := 0; from < 2500; from += 500 {
				if doOnBoth("EVAL", fill, 5, own[0], own[1], own[2], own[3], own[4], from) != int64(900003) {
					t.Fatal("the fill script did not return the expected length 900003")
				}
			}
			keys = append(keys, own...)
		}

		// The script runs each element of ARGV as a command. Its first key belongs to the
		// coordinator.
		const run = `local replies = {}
		for _, line in ipairs(ARGV) do
			local args = {}
			for word in string.gmatch(line, '%S+') do table.insert(args, word) end
			local reply = redis.pcall(unpack(args))
			table.insert(replies, type(reply) == 'table' and reply.err or reply)
		end
		return replies`
		frequent := []string{
			"RPUSH %list N", "LPOP %list", "LLEN %list", "LRANGE %list -2 -1", "RPOPLPUSH %list @small",
			"LMOVE @small %list LEFT LEFT", "LMOVE %list %list LEFT RIGHT", "LMOVE %list %little RIGHT LEFT",
			"ZINCRBY %zset 1 mN", "ZPOPMIN %zset", "ZMPOP 2 @none %zset MAX", "ZRANK %zset mN", "HINCRBY &hash n N",
			"HGET &hash n", "HDEL &hash fN", "SMOVE &set @members N", "SISMEMBER &set N", "SINTERCARD 2 &set @members",
			"APPEND %text N", "GETRANGE %text -4 -1", "TYPE &zset", "INCR %list", "EXISTS %list &list @none",
			"PEXPIREAT &zset 99999999999N", "PEXPIRETIME &zset", "ZRANGESTORE @top &zset -3 -1",
		}
		rare := []string{
			"LMOVE %list &list LEFT LEFT", "COPY &hash %copy", "DBSIZE", "SORT %list ALPHA LIMIT 0 1 GET @none*",
			"SCAN 0 COUNT 100000 TYPE hash MATCH *&hash", "LTRIM &list 0 3", "DEL %copy %set", "SET &text short",
		}
		random := rand.New(rand.NewPCG(1, 2))
		// Each script runs 12 random commands. In every fourth script, one of them is the next rare
		// command.
		for round := range 4 * len(rare) {
			args := []any{"EVAL", run, 2, c.tag(0), c.tag(1)}
			for i := range 12 {
				line := frequent[random.IntN(len(frequent))]
				if i == 6 && round%4 == 3 {
					line = rare[round/4]
				}
				// The N at the end of "MIN" is not a placeholder.
				if number := fmt.Sprint(random.IntN(9)); strings.HasSuffix(line, "N") && !strings.HasSuffix(line, "MIN") {
					line = strings.TrimSuffix(line, "N") + number
				}
				args = append(args, names.Replace(line))
			}
			doOnBoth(args...)
		}
		// Compare the final data.
		for _, key := range append(keys, names.Replace("@small"), names.Replace("%little")) {
			switch kind := single.Type(ctx, key).Val(); kind {
			case "list":
				doOnBoth("LRANGE", key, 0, -1)
			case "zset":
				doOnBoth("ZRANGE", key, 0, -1, "WITHSCORES")
			case "hash":
				doOnBoth("HGETALL", key)
			case "set":
				doOnBoth("SMEMBERS", key)
			default:
				doOnBoth("GET", key)
			}
		}
	})
}

// When a tree-encoded set with few members moves to another partition, it is converted to the
// packed encoding, which orders the members differently.
func TestAcrossPartitions_SPopAfterRenameRemovesTheMembersThatItReturns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 2)
		from := c.tag(1) + "from"
		to := c.tag(0) + "to"
		const shrink = `for i = 1, 300 do redis.call('SADD', KEYS[1], i) end
		for i = 61, 300 do redis.call('SREM', KEYS[1], i) end`
		c.proxy.Eval(ctx, shrink, []string{from})
		const move = `redis.call('RENAME', KEYS[1], KEYS[2]) return redis.call('SPOP', KEYS[2], 20)`
		popped, err := c.proxy.Eval(ctx, move, []string{from, to}).StringSlice()
		if err != nil || len(popped) != 20 {
			t.Fatalf("the script returned %v, %v; want 20 members", popped, err)
		}
		for _, member := range popped {
			if c.proxy.SIsMember(ctx, to, member).Val() {
				t.Errorf("%s was popped but is still a member", member)
			}
		}
	})
}

// Together, the intermediate values would exceed buffer-limit. The APPEND depends on one of them.
func TestAcrossPartitions_AScriptThatKeepsReplacingAKeyLogsFewOfItsValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 2, func(c *vegadb.Config) {
			c.BufferLimit = 64 << 20
			c.OutputLimit = 16 << 20
			c.MaxValueBytes = 1 << 20
		})
		keys := []string{c.tag(0) + "from", c.tag(1) + "temporary", c.tag(1) + "kept", c.tag(0) + "result"}
		value := strings.Repeat("v", 100_000)
		c.proxy.Set(ctx, keys[0], value, 0)
		const script = `for i = 1, 600 do
			redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE')
			if i == 50 then redis.call('APPEND', KEYS[2], '!') redis.call('RENAME', KEYS[2], KEYS[3]) end
		end
		return redis.call('RENAME', KEYS[2], KEYS[4])`
		if err := c.proxy.Eval(ctx, script, keys).Err(); err != nil {
			t.Fatal(err)
		}
		got := c.proxy.MGet(ctx, keys...).Val()
		if want := []any{value, nil, value + "!", value}; !reflect.DeepEqual(got, want) {
			t.Errorf("the keys hold %.20q, want %.20q", got, want)
		}
	})
}

func TestAcrossPartitions_APartitionWithoutALeaderFailsOnlyItsRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 3)
		localKey := c.tag(0) + "k"
		remoteKey := c.tag(1) + "k"
		lostKey := c.tag(2) + "k"
		if err := c.proxy.MSet(ctx, localKey, 1, remoteKey, 1, lostKey, 1).Err(); err != nil {
			t.Fatal(err)
		}
		c.proxy.MGet(ctx, localKey, remoteKey, lostKey) // waits until the MSET has finished on all partitions
		other := dialWithLongTimeout(t, c.Addrs()[(c.coordinator+1)%3])
		if err := c.Stop(ctx, (c.coordinator+2)%3); err != nil {
			t.Fatal(err)
		}
		// The stopped node held the only replica of lostKey's partition. Requests that include the
		// key must fail, on the coordinator and on the other node.
		wantErr := regexp.MustCompile(fmt.Sprintf(`^CLUSTERDOWN .*partition %d\b`, ring.Even(6).Of([]byte(lostKey))))
		var rejected sync.WaitGroup
		for _, port := range []*redis.Client{c.proxy, other} {
			for _, args := range [][]any{{"MSET", localKey + "2", 2, lostKey, 2}, {"MGET", localKey + "2", lostKey}} {
				rejected.Go(func() {
					// On a stalling machine, the deadline can expire before the rejection arrives,
					// so retry.
					var err error
					for range 10 {
						err = port.Do(ctx, args...).Err()
						if err == nil || wantErr.MatchString(err.Error()) {
							break
						}
						t.Logf("%q: %v", args, err)
					}
					if err == nil || !wantErr.MatchString(err.Error()) {
						t.Errorf("%q returned %v, want CLUSTERDOWN naming the leaderless partition", args, err)
					}
				})
			}
		}
		defer rejected.Wait()
		// Requests for the remaining partitions must succeed while the others are pending.
		for served := range 10 {
			if err := c.proxy.MSet(ctx, localKey, served, remoteKey, served).Err(); err != nil {
				t.Fatal(err)
			}
		}
		rejected.Wait()
		if n, err := c.proxy.Exists(ctx, localKey+"2").Result(); n != 0 || err != nil {
			t.Fatalf("EXISTS after the rejected MSET = %d, %v; want 0", n, err)
		}
	})
}

func TestAcrossPartitions_AValueThatIsTooLargeStaysInItsPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 2) // a log record is limited to 3 MiB
		// Six such elements make a list of 4.2 MB, which does not fit in one record.
		element := strings.Repeat("x", 700_000)
		for _, tags := range [][2]string{{c.tag(0), c.tag(1)}, {c.tag(1), c.tag(0)}} {
			large := tags[0] + "large"
			to := tags[1] + "to"
			for range 2 {
				if err := c.proxy.RPush(ctx, large, element, element, element).Err(); err != nil {
					t.Fatal(err)
				}
			}
			// Even a script that catches the error with pcall must fail as a whole, without its
			// SET.
			const caught = `redis.call('SET', KEYS[2], 1) redis.pcall('RENAME', KEYS[1], KEYS[2]) return 1`
			for _, args := range [][]any{
				{"RENAME", large, to}, {"COPY", large, to}, {"EVAL", caught, 2, large, to},
			} {
				err := c.proxy.Do(ctx, args...).Err()
				if err == nil ||
					!strings.HasPrefix(err.Error(), "ERR a value is too large to move to another partition") {
					t.Errorf("%q returned %v, want an error that the value is too large to move between partitions",
						args, err)
				}
				if n, err := c.proxy.Exists(ctx, to, to+"2").Result(); n != 0 || err != nil {
					t.Fatalf("after the rejected %q, EXISTS = %d, %v; want 0", args, n, err)
				}
			}
			if err := c.proxy.Rename(ctx, large, large+"2").Err(); err != nil {
				t.Errorf("RENAME within the partition failed: %v", err)
			}
		}
	})
}

// withSlowScriptLog makes each call to redis.log take a millisecond. This lets a script run slowly
// in a bubble, where the clock does not advance during pure computation.
func withSlowScriptLog(c *vegadb.Config) { c.Logger = slog.New(slowScriptLog{}) }

type slowScriptLog struct{}

func (slowScriptLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}
func (l slowScriptLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l slowScriptLog) WithGroup(string) slog.Handler      { return l }

func (slowScriptLog) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "script log") {
		time.Sleep(time.Millisecond)
	}
	return nil
}

func TestAcrossPartitions_AnEndlessScriptDelaysOnlyItsKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 2, withSlowScriptLog)
		done := make(chan error, 1)
		go func() {
			const endless = `redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 1)
				while true do redis.log(redis.LOG_WARNING, 'working') end`
			done <- c.proxy.Eval(ctx, endless, []string{c.tag(0) + "a", c.tag(1) + "a"}).Err()
		}()
		for began := time.Now(); ; {
			if err := c.proxy.MSet(ctx, c.tag(0)+"b", 1, c.tag(1)+"b", 1).Err(); err != nil {
				t.Fatal(err)
			}
			if time.Since(began) > 300*time.Millisecond && c.proxy.ScriptKill(ctx).Err() == nil {
				break // the script was still running during the last MSET
			}
			if len(done) > 0 {
				t.Fatalf("the script finished before it was killed, so it must have blocked the "+
					"other requests: %v", <-done)
			}
		}
		if err := <-done; err == nil || c.proxy.Exists(ctx, c.tag(0)+"a", c.tag(1)+"a").Val() != 0 {
			t.Errorf("the killed script returned %v, want an error and no keys written", err)
		}
	})
}

// A slow script reads and updates a key that is not in KEYS, while three clients keep incrementing
// that key. The script must finish despite the conflicts, and no update may be lost.
func TestAcrossPartitions_WritesToAnUndeclaredKeyDoNotStarveASlowScript(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 2, withSlowScriptLog)
		hot := c.tag(1) + "hot"
		var writers sync.WaitGroup
		var stop atomic.Bool
		var added atomic.Int64
		for range 3 {
			writers.Go(func() {
				for !stop.Load() && c.proxy.Incr(ctx, hot).Err() == nil {
					added.Add(1)
				}
			})
		}
		const slow = `local n = tonumber(redis.call('GET', ARGV[1]) or 0)
			for i = 1, 50 do redis.log(redis.LOG_WARNING, 'working') end
			redis.call('SET', ARGV[1], n + 1000000)
			return redis.call('INCR', KEYS[1])`
		for range 3 {
			if err := c.proxy.Eval(ctx, slow, []string{c.tag(0)}, hot).Err(); err != nil {
				t.Error(err)
			}
		}
		stop.Store(true)
		writers.Wait()
		if n, _ := c.proxy.Get(ctx, hot).Int64(); n != 3_000_000+added.Load() {
			t.Errorf("counter = %d, want 3,000,000 from the scripts plus %d increments", n, added.Load())
		}
	})
}

func TestAcrossPartitions_KeylessScriptContinuesAfterCatchingOOM(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := startSharded(t, 2, func(c *vegadb.Config) { c.MemoryLimit = 8 << 20 })
		c.proxy.Set(ctx, c.tag(1)+"old", 1, 0)
		value := strings.Repeat("x", 200_000)
		// Fill the coordinator's node until it rejects writes. The script's SET on that node must
		// then fail, and its DEL on the other node must succeed.
		for i := 0; c.proxy.Set(ctx, fmt.Sprint(c.tag(0), i), value, 0).Err() == nil; i++ {
		}
		const script = `local refusal = redis.pcall('SET', ARGV[1], 1) return {refusal.err, redis.call('DEL', ARGV[2])}`
		reply, err := c.proxy.Eval(ctx, script, nil, c.tag(0)+"new", c.tag(1)+"old").Slice()
		if err != nil || len(reply) != 2 || !strings.HasPrefix(fmt.Sprint(reply[0]), "OOM") || reply[1] != int64(1) {
			t.Fatalf("the script returned %v, %v; want OOM and one deleted key", reply, err)
		}
	})
}
