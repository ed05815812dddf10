//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests how long a script that lists keys may keep other writes waiting. The clock is
// simulated, so a scan takes no time, and the scripts pause by reading a slowKey (slow_test.go).

// A cacheFlush runs a script that deletes the keys "cache:*" while another client writes.
type cacheFlush struct {
	t             *testing.T
	script, other *resptest.Client
	tag           string // places the slow keys on the node that runs the script
	expires       bool   // whether one key expires during the first pause
}

const cacheKeys = 200

// run fills the cache and runs the script with the given command. The script first reads the keys
// "data*", which earn it extra time, and after listing the keys it pauses for each of pauses. It
// returns the reply, and how long a concurrent write waited.
func (f cacheFlush) run(eval string, pauses ...time.Duration) (reply string, waited time.Duration) {
	mset := "MSET"
	for i := range cacheKeys {
		mset += fmt.Sprint(" cache:", i, " old")
	}
	f.other.WantWords("OK", mset)
	if f.expires {
		f.other.WantWords("1", "PEXPIRE cache:1 500")
	}
	line := eval + ` "for i = 0, 15 do redis.call('GET', ARGV[1] .. i) end local at, found = '0', {} ` +
		`repeat local page = redis.call('SCAN', at, 'MATCH', 'cache:*') at = page[1] ` +
		`for _, k in ipairs(page[2]) do found[#found+1] = k end until at == '0' ` +
		`for i = 2, #ARGV do redis.call('LLEN', ARGV[i]) end `
	if eval == "EVAL" {
		line += `redis.call('DEL', unpack(found)) `
	}
	line += `return #found" 0 ` + f.tag + "data"
	var keys []*slowKey
	for range pauses {
		keys = append(keys, newSlowKey(f.tag))
		line += " " + keys[len(keys)-1].name
	}
	f.script.Send(line)
	<-keys[0].reached
	began := time.Now()
	written := make(chan time.Duration, 1)
	go func() {
		if got := f.other.Words("SET unrelated 1"); got != "OK" {
			f.t.Errorf("the concurrent SET returned %q, want OK", got)
		}
		written <- time.Since(began)
	}()
	for i, key := range keys {
		time.Sleep(pauses[i])
		close(key.release)
	}
	return resptest.Words(f.script.Receive()), <-written
}

func TestListing_BlocksWritesWhileItMakesProgress(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"many partitions", "router"} {
		bubble.Run(t, kind, func(t *testing.T) {
			var node, addr string
			tag := "{a}"
			if kind == "router" {
				c := startSharded(t, 2, withSlowKeys(t))
				node = c.Addrs()[0]
				addr = inprocess.StartRouter(t, c.Addrs()).Addr()
				tag = c.tag(0)
			} else {
				node = startPort(t, kind, tag, withSlowKeys(t))
				addr = node
			}
			f := cacheFlush{t: t, script: dialRESP3(t, addr), other: dialRESP3(t, addr), tag: tag}
			wantAborted := func(situation string, maxWait time.Duration, eval string, pauses ...time.Duration) {
				t.Helper()
				reply, waited := f.run(eval, pauses...)
				if !strings.Contains(reply, "nothing was written") || waited > maxWait {
					t.Errorf("%s: the script returned %q and a write waited for %v, want an error and at most %v",
						situation, reply, waited, maxWait)
				}
				f.other.WantWords("old", "GET cache:0")
			}
			const step = 3 * time.Second
			const slack = 2 * time.Second // for the router's backoff
			wantAborted("without extra time", reserve.Longest+slack, "EVAL", step, step, step)

			for i := range 16 { // 8 MB in all, which earns 8 seconds
				f.other.WantWords("500001", fmt.Sprint("SETRANGE ", tag, "data", i, " 500000 x"))
			}
			expiring := f
			expiring.expires = true
			reply, waited := expiring.run("EVAL", step, step, step)
			if reply != fmt.Sprint(cacheKeys-1) || waited < 3*step { // it ran again without the expired key
				t.Errorf("the script returned %q and a write waited for %v, want %d and at least %v",
					reply, waited, cacheKeys-1, 3*step)
			}
			f.other.WantWords("", "KEYS cache:*")

			wantAborted("without progress", reserve.Longest+slack, "EVAL", 3*step)
			if reply, _ := expiring.run("EVAL_RO", step); reply != fmt.Sprint(cacheKeys) {
				t.Errorf("while a key expired, the read-only script returned %q, want %d", reply, cacheKeys)
			}
			dialRESP3(t, node).WantWords("OK", "ACL SETUSER cache on >secret +@all ~cache:* %R~*")
			time.Sleep(5 * time.Second) // simulated time, in which the router learns of the user
			f.script.WantWords("OK", "AUTH cache secret")
			wantAborted("restricted user", 3*reserve.Brief, "EVAL", step)
			wantAborted("restricted reader", 3*reserve.Brief, "EVAL_RO", step)
		})
	}
}
