//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests requests that run for 100 ms while one of their keys expires every millisecond. The
// clock is simulated, so a request spends that time between two reads of a slowKey (slow_test.go).

const expiringKeys = 600

// Each script returns one digit per key, in the order in which the keys expire: 1 if the key was alive.
// ARGV holds the slow key and the prefix of the other keys.
var expiringScripts = []struct {
	name, eval, body string
	extends          bool
}{
	{"read", "EVAL_RO", `r = r .. redis.call('EXISTS', ARGV[2] .. i)`, false},
	{"delete", "EVAL", `r = r .. redis.call('DEL', ARGV[2] .. i)`, false},
	{"extend", "EVAL", `r = r .. redis.call('EXPIRE', ARGV[2] .. i, 3600)`, true},
	{"list and extend", "EVAL", `if i == 1 then redis.call('KEYS', ARGV[2] .. '*') end ` +
		`r = r .. redis.call('PERSIST', ARGV[2] .. i)`, true},
}

// pausingKey returns a slowKey whose every second read takes 100 ms.
func pausingKey(t *testing.T, tag string) *slowKey {
	k := newSlowKey(tag)
	go func() {
		for reads := 0; ; reads++ {
			time.Sleep(time.Duration(reads%2) * 100 * time.Millisecond)
			select {
			case k.release <- struct{}{}:
			case <-t.Context().Done():
				return
			}
		}
	}()
	return k
}

// watchExpiry reads the most recently expired key every few milliseconds, until the keys have all
// expired. It sends the highest number of a key that was absent.
func watchExpiry(c *resptest.Client, prefix string, began time.Time) <-chan int {
	result := make(chan int, 1)
	go func() {
		gone := 0
		for i := 1; i <= expiringKeys/2; i = int(time.Since(began).Milliseconds()) {
			if c.Words(fmt.Sprint("EXISTS ", prefix, i)) == "0" {
				gone = i
			}
			time.Sleep(5 * time.Millisecond)
		}
		result <- gone
	}()
	return result
}

func TestExpiry_DoesNotMakeASlowScriptFailOrReviveAKey(t *testing.T) {
	t.Parallel()
	// In a cluster, a resent request or a new leader can cost an additional run.
	for kind, maxRuns := range map[string]int{"many partitions": 2, "other client port": 4} {
		bubble.Run(t, kind, func(t *testing.T) {
			addr := startPort(t, kind, "{a}", withSlowKeys(t))
			c := dialRESP3(t, addr)
			reader := dialRESP3(t, addr)
			for _, tag := range []string{"{a}", ""} {
				for n, script := range expiringScripts {
					prefix := fmt.Sprint(tag, "key", n, ":")
					began := time.Now().Add(100 * time.Millisecond) // once all replicas have the keys
					c.Do("EVAL", `for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, 1, 'PXAT', ARGV[3] + i) end`,
						0, prefix, expiringKeys, began.UnixMilli())
					time.Sleep(time.Until(began))
					gone := watchExpiry(reader, prefix, began)
					slow := pausingKey(t, "{a}")
					source := fmt.Sprintf(`local r = '' for i = 1, %d do %s end `+
						`redis.call('LLEN', ARGV[1]) redis.call('LLEN', ARGV[1]) return r`, expiringKeys, script.body)
					reply := resptest.Words(c.Do(script.eval, source, 0, slow.name, prefix))
					expired := strings.Count(reply, "0")
					if reply != strings.Repeat("0", expired)+strings.Repeat("1", expiringKeys-expired) {
						t.Fatalf("%s %q returned %q, want the keys as of a single time", script.name, prefix, reply)
					}
					if elapsed := int(time.Since(began).Milliseconds()); expired > elapsed {
						t.Errorf("%s %q saw %d keys expire within %d ms", script.name, prefix, expired, elapsed)
					}
					if runs := int(slow.runs.Load() / 2); runs > maxRuns {
						t.Errorf("%s %q ran %d times, want at most %d", script.name, prefix, runs, maxRuns)
					}
					if gone := <-gone; script.extends && gone > expired {
						t.Errorf("%s %q extended key %d, which a reader had seen expire", script.name, prefix, gone)
					}
				}
			}
		})
	}
}

// The sweeper's removal of expired fields changes the version of a hash.
func TestExpiry_OfHashFieldsDoesNotMakeASlowScriptFail(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"many partitions", "other client port"} {
		bubble.Run(t, kind, func(t *testing.T) {
			c := dialRESP3(t, startPort(t, kind, "{a}", withSlowKeys(t)))
			c.Do("EVAL", `for i = 1, 2000 do redis.call('HSETEX', KEYS[1], 'PX', i, 'FIELDS', 1, i, 1) end`, 1, "{a}h")
			slow := pausingKey(t, "{a}")
			const script = `local n = redis.call('HLEN', KEYS[1]) redis.call('LLEN', ARGV[1]) ` +
				`redis.call('LLEN', ARGV[1]) redis.call('HSET', KEYS[1], 'count', n) return n > 0 and 'done'`
			if reply := resptest.Words(c.Do("EVAL", script, 1, "{a}h", slow.name)); reply != "done" {
				t.Errorf("the script returned %q, want done", reply)
			}
			if runs := slow.runs.Load() / 2; runs > 3 {
				t.Errorf("the script ran %d times, want at most three", runs)
			}
		})
	}
}

// A short write reaches the leader just before a deadline, and is committed a round trip later. In the
// meantime, every kind of read is sent to every kind of server.
func TestExpiry_IsNotReportedWhileAShortWriteExtendsTheKey(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) { c.ReadConsistency = "lease" } // lets reads overtake writes
		z := newZonedCluster(m)
		writer := resptest.Dial(t, z.servers[0])
		for _, c := range []struct{ create, extend, read string }{
			{"SET $a:k 1 PXAT %d", "PERSIST $a:k", "EXISTS $a:k"},
			{"SET $a:k 1 PXAT %d", "SET $a:k 2 XX", "EXISTS $a:k $x:absent"},
			{"SET $a:k 1 PXAT %d", "MULTI; PEXPIRE $a:k 9000; EXEC", `EVAL_RO "return redis.call('EXISTS', KEYS[1])" 1 $a:k`},
			{"HSETEX $a:h PXAT %d FIELDS 1 f 1", "HPERSIST $a:h FIELDS 1 f", "HEXISTS $a:h f"},
			{"HSETEX $a:h PXAT %d FIELDS 1 f 1", "HPERSIST $a:h FIELDS 1 f",
				`EVAL_RO "redis.call('GET', KEYS[2]) return redis.call('HEXISTS', KEYS[1], 'f')" 2 $a:h $x`},
		} {
			deadline := time.Now().Add(8 * roundTrip).Truncate(time.Millisecond)
			z.send(writer, fmt.Sprintf(c.create, deadline.UnixMilli())+"; GET $a") // the read renews the lease
			var readers sync.WaitGroup
			for _, server := range z.servers {
				for quarter := -4; quarter <= 4; quarter++ {
					reader := resptest.Dial(t, server)
					readers.Go(func() {
						time.Sleep(time.Until(deadline) + time.Duration(quarter)*roundTrip/4)
						reader.SendAll(z.keys.Replace(c.read))
						if reply := reader.Receive(); reply != ":1\r\n" {
							t.Errorf("%s at %s returned %q beside %s, want 1", c.read, server, reply, c.extend)
						}
					})
				}
			}
			time.Sleep(time.Until(deadline) - time.Millisecond)
			z.send(writer, c.extend)
			readers.Wait()
		}
	})
}

// This is like the previous test, for blocking commands whose timeouts end before the write commits.
func TestExpiry_IsNotSeenByABlockingCommandWhileAShortWriteExtendsTheKey(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) { c.ReadConsistency = "lease" }
		z := newZonedCluster(m)
		writer := resptest.Dial(t, z.servers[0])
		const (
			lists  = "DEL $a:k; RPUSH $a:other wrong; RPUSH $a:k job"
			stream = "DEL $a:k; XADD $a:k 1 f job; XGROUP CREATE $a:k g 0"
		)
		for _, c := range []struct{ create, read, want string }{
			{lists, "BLPOP $a:k 0.002", "job"},
			{lists, "BLPOP $a:k $a:other 0", "job"},
			{stream, "XREAD BLOCK 2 STREAMS $a:k 0", "job"},
			{stream, "XREADGROUP GROUP g c BLOCK 2 STREAMS $a:k >", "job"},
			{stream, "XREAD BLOCK 2000 STREAMS $a:k $", "*-1"},
		} {
			for _, server := range z.servers {
				reader := resptest.Dial(t, server)
				deadline := time.Now().Add(16 * roundTrip).Truncate(time.Millisecond)
				z.send(writer, fmt.Sprintf("%s; PEXPIREAT $a:k %d; GET $a", c.create, deadline.UnixMilli()))
				time.Sleep(time.Until(deadline) - time.Millisecond)
				writer.SendAll(z.keys.Replace("PERSIST $a:k"))
				time.Sleep(2 * time.Millisecond)
				reader.SendAll(z.keys.Replace(c.read))
				persisted := writer.Receive()
				if reply := reader.Receive(); persisted != ":1\r\n" || !strings.Contains(reply, c.want) {
					t.Errorf("%s at %s returned %q, and PERSIST %q; want %s and 1", c.read, server, reply, persisted, c.want)
				}
			}
		}
	})
}

// This is like the previous tests, for the requests that find keys without naming them.
func TestExpiry_DoesNotHideAKeyFromListingsWhileAShortWriteExtendsIt(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		const nodePort, redisClusterPort = ":8342", ":8346"
		m.adjust = func(i int, c *vegadb.Config) {
			c.ReadConsistency = "lease"
			c.RedisClusterAddr = hostOf(i) + redisClusterPort
		}
		z := newZonedCluster(m)
		writer := resptest.Dial(t, z.servers[0])
		const create, extend = "HSET doc:$a n 1 text v; PEXPIREAT doc:$a %d", "PERSIST doc:$a"
		const extendField = "HPERSIST doc:$a FIELDS 1 "
		for _, c := range []struct{ create, extend, read, want string }{
			{create, extend, "KEYS doc:*", "doc:"},
			{create, extend, "SCAN 0 MATCH doc:* COUNT 1000", "doc:"},
			{create, extend, "READONLY; KEYS doc:*", "doc:"},
			{create, extend, "FT.SEARCH idx *", "doc:"},
			{"HSETEX doc:$a PXAT %d FIELDS 1 n 1", extendField + "n", `FT.SEARCH idx "@n:[1 1]"`, "doc:"},
			{"HSETEX doc:$a PXAT %d FIELDS 1 text v", extendField + "text", "FT.SEARCH idx *", "text"},
		} {
			deadline := time.Now().Add(8 * roundTrip).Truncate(time.Millisecond)
			z.send(writer, fmt.Sprintf(c.create, deadline.UnixMilli())+"; GET $a")
			var readers sync.WaitGroup
			for _, server := range z.servers {
				commands := strings.Split(c.read, "; ")
				if commands[0] == "READONLY" { // the node lists its own replicas
					server = strings.Replace(server, nodePort, redisClusterPort, 1)
				}
				for quarter := -4; quarter <= 4; quarter++ {
					reader := resptest.Dial(t, server)
					readers.Go(func() {
						time.Sleep(time.Until(deadline) + time.Duration(quarter)*roundTrip/4)
						reader.SendAll(commands...)
						if reply := reader.ReceiveN(len(commands))[len(commands)-1]; !strings.Contains(reply, c.want) {
							t.Errorf("%s at %s returned %q beside %s, want %s", c.read, server, reply, c.extend, c.want)
						}
					})
				}
			}
			time.Sleep(time.Until(deadline) - time.Millisecond)
			z.send(writer, c.extend)
			readers.Wait()
		}
	})
}
