//go:build integration || long

package app_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file holds the subtests of TestRouter_ServesARealCluster that run Lua scripts through a
// router, a proxy that forwards requests to the nodes of a real cluster. The cluster is emptied
// before each subtest.

// testPipelinedScripts pipelines many scripts, mixed with failing scripts and plain commands. The
// server at c may combine them into fewer requests, but that must not change the replies.
func testPipelinedScripts(t *testing.T, c *resptest.Client) {
	// The script pushes its argument and returns [value [length]]. For the value "bad" it returns
	// an error, but only after the push, so the list still grows.
	digest := c.Words("SCRIPT", "LOAD", `redis.call('RPUSH', KEYS[1], ARGV[1])
		if ARGV[1] == 'bad' then return redis.error_reply('BAD luck') end
		return {ARGV[1], {redis.call('LLEN', KEYS[1])}}`)
	lists := [2]string{"list:1", "other"} // in different partitions, if there are several
	var commands [][]string
	var want []string
	length := map[string]int{}
	for i := range 300 {
		// Switch lists after every 100 commands.
		list := lists[i/100%2]
		value := fmt.Sprint(i)
		if i%10 == 5 {
			// No script has this digest, so nothing is pushed.
			commands = append(commands, []string{"EVALSHA", strings.Repeat("0", 40), "1", list})
			want = append(want, "-NOSCRIPT No matching script. Please use EVAL.\r\n")
			continue
		}
		length[list]++
		lengthReply := fmt.Sprintf(":%d\r\n", length[list])
		switch {
		case i%10 == 3:
			commands = append(commands, []string{"EVALSHA", digest, "1", list, "bad"})
			want = append(want, "-BAD luck\r\n")
		case i%50 == 7:
			commands = append(commands, []string{"RPUSH", list, value})
			want = append(want, lengthReply)
		default:
			commands = append(commands, []string{"EVALSHA", digest, "1", list, value})
			want = append(want, "*2\r\n"+resptest.Bulk(value)+"*1\r\n"+lengthReply)
		}
	}
	for i, got := range c.Pipeline(commands) {
		if got != want[i] {
			t.Errorf("reply %d = %q, want %q", i, got, want[i])
		}
	}
	for list, n := range length {
		if got := c.Int("LLEN", list); got != n {
			t.Errorf("%s has %d elements, want %d", list, got, n)
		}
	}
}

// testScriptsUnknownToNodes pipelines calls to scripts that have been loaded on the router but not
// yet on any node. The client must not see NOSCRIPT, so the router has to supply the script's
// source to a node that does not have it. Each of the 20 calls must still run exactly once.
func testScriptsUnknownToNodes(_ *testing.T, r *testRouter) {
	c := r.dial()
	// Use several pairs of keys, so that in some rounds the two keys have different leaders.
	for i := range 10 {
		// The addend makes each round's script new to the nodes.
		digest := c.Words("SCRIPT", "LOAD", fmt.Sprintf("return redis.call('INCR', KEYS[1]) + %d", i))
		c.Pipelined(func(p *resptest.Pipeline) {
			p.Want(1, "EVAL", "return 1", 1, fmt.Sprint("first", i))
			for n := 1; n <= 20; n++ {
				p.Want(n+i, "EVALSHA", digest, 1, fmt.Sprint("second", i))
			}
		})
	}
}

// testScriptKill checks that SCRIPT KILL, sent to a router, aborts an endless script on a node. It
// repeats the command because the script may not have started yet.
func testScriptKill(t *testing.T, r *testRouter) {
	running := r.dial()
	running.Send("EVAL", "while true do end", 1, "k")
	done := make(chan string, 1)
	go func() {
		reply, err := running.TryReceive()
		done <- fmt.Sprint(reply, err)
	}()
	for killer := r.dial(); len(done) == 0; {
		killer.Do("SCRIPT KILL")
	}
	if reply := <-done; !strings.Contains(reply, "killed by user") {
		t.Errorf("the script returned %q, want it to be killed", reply)
	}
}
