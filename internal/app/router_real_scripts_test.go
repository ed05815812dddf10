//go:build integration || long

package app_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// This file holds the subtests of TestRouter_ServesARealCluster that run Lua scripts through a
// router, a proxy that forwards requests to the nodes of a real cluster. The cluster is emptied
// before each subtest. The argument c is a go-redis client with retries disabled, which is
// connected to the router or, in one run of testPipelinedScripts, directly to a node.

// testPipelinedScripts pipelines many scripts, mixed with failing scripts and plain commands. The
// router may combine them into fewer requests, but that must not change the replies.
func testPipelinedScripts(t *testing.T, c redis.UniversalClient) {
	defer c.Close()
	ctx := t.Context()
	// The script pushes its argument and returns [value [length]]. For the value "bad" it returns
	// an error, but only after the push, so the list still grows.
	pushSHA := c.ScriptLoad(ctx, "redis.call('RPUSH', KEYS[1], ARGV[1]) if ARGV[1] == 'bad' then return redis.error_reply('BAD luck') end return {ARGV[1], {redis.call('LLEN', KEYS[1])}}").Val()
	lists := [2]string{"list:1", "other"} // in different partitions, if there are several
	var want, got []string
	length := map[string]int{}
	pipe := c.Pipeline()
	for i := range 300 {
		// Switch lists after every 100 commands.
		list := lists[i/100%2]
		value := fmt.Sprint(i)
		switch {
		case i%10 == 3:
			value = "bad"
			want = append(want, "BAD luck")
		case i%10 == 5:
			// No script has this digest, so nothing is pushed.
			pipe.EvalSha(ctx, strings.Repeat("0", 40), []string{list})
			want = append(want, "NOSCRIPT No matching script. Please use EVAL.")
			continue
		case i%50 == 7:
			pipe.RPush(ctx, list, value)
			length[list]++
			want = append(want, fmt.Sprint(length[list]))
			continue
		default:
			want = append(want, fmt.Sprintf("[%s [%d]]", value, length[list]+1))
		}
		pipe.EvalSha(ctx, pushSHA, []string{list}, value)
		length[list]++
	}
	replies, _ := pipe.Exec(ctx) // errors are checked per reply below
	for _, r := range replies {
		switch r := r.(type) {
		case *redis.Cmd:
			if v, err := r.Result(); err != nil {
				got = append(got, err.Error())
			} else {
				got = append(got, fmt.Sprint(v))
			}
		case *redis.IntCmd:
			got = append(got, fmt.Sprint(r.Val()))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("pipeline replies:\n got %v\nwant %v", got, want)
	}
	for list, n := range length {
		if got := c.LLen(ctx, list).Val(); got != int64(n) {
			t.Errorf("%s has %d elements, want %d", list, got, n)
		}
	}
}

// testScriptsUnknownToNodes pipelines calls to scripts that have been loaded on the router but not
// yet on any node. The client must not see NOSCRIPT, so the router has to supply the script's
// source to a node that does not have it. Each of the 20 calls must still run exactly once.
func testScriptsUnknownToNodes(t *testing.T, c redis.UniversalClient) {
	defer c.Close()
	ctx := t.Context()
	// Use several pairs of keys, so that in some rounds the two keys have different leaders.
	for i := range 10 {
		addSHA := c.ScriptLoad(ctx, fmt.Sprintf("return redis.call('INCR', KEYS[1]) + %d", i)).Val()
		pipe := c.Pipeline()
		pipe.Eval(ctx, "return 1", []string{fmt.Sprint("first", i)})
		for range 20 {
			pipe.EvalSha(ctx, addSHA, []string{fmt.Sprint("second", i)})
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			t.Errorf("round %d: pipeline failed: %v", i, err)
			continue
		}
		// The last reply comes from the 20th increment, to which the script adds i. The addend
		// makes each round's script new to the nodes.
		if got := replies[20].(*redis.Cmd).Val(); got != int64(20+i) {
			t.Errorf("round %d: last reply = %v, want %d", i, got, 20+i)
		}
	}
}

// testScriptKill checks that SCRIPT KILL, sent to a router, aborts an endless script on a node. It
// repeats the command because the script may not have started yet.
func testScriptKill(t *testing.T, r *testRouter) {
	c := redis.NewClient(&redis.Options{Addr: r.Addr(), ReadTimeout: waitLimit, MaxRetries: -1})
	defer c.Close()
	done := make(chan error, 1)
	go func() { done <- c.Eval(t.Context(), "while true do end", []string{"k"}).Err() }()
	for len(done) == 0 {
		c.ScriptKill(t.Context())
	}
	if err := <-done; !strings.Contains(fmt.Sprint(err), "killed by user") {
		t.Error(err)
	}
}
