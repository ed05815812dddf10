//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

const counters = `#!lua name=counters
redis.register_function('raise', function(keys, args) return redis.call('INCRBY', keys[1], args[1]) end)
redis.register_function{function_name='read', flags={'no-writes'}, callback=function(keys) return redis.call('GET', keys[1]) end}
redis.register_function('endless', function(keys) redis.call('SET', keys[1], 1) while true do end end)`

func TestFCall_RunsTheFunctionsOfALibrary(t *testing.T) {
	_, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	if name, err := c.FunctionLoad(ctx, counters).Result(); name != "counters" || err != nil {
		t.Fatalf("FUNCTION LOAD = %q, %v, want counters", name, err)
	}
	for _, q := range []struct {
		got  *redis.Cmd
		want string // an error: its beginning
	}{
		{c.FCall(ctx, "raise", []string{"k"}, 5), "5"},
		{c.FCall(ctx, "RAISE", []string{"k"}, 2), "7"},
		{c.FCallRO(ctx, "read", []string{"k"}), "7"},
		{c.FCallRO(ctx, "raise", []string{"k"}, 5), "ERR Can not execute a script with write flag using *_ro command."},
		{c.FCall(ctx, "raise", []string{"k"}, "x"), "ERR value is not an integer or out of range script: raise, on @user_function:2."},
		{c.FCall(ctx, "missing", nil), "ERR Function not found"},
		{c.Do(ctx, "FCALL", "missing", "x"), "ERR Function not found"},
		{c.Do(ctx, "FCALL", "read", "x"), "ERR Bad number of keys provided"},
		{c.Do(ctx, "FUNCTION", "LOAD", counters), "ERR Library 'counters' already exists"},
		{c.Do(ctx, "FUNCTION", "LOAD", "#!lua name=other\nredis.register_function('Read', function() end)"), "ERR Function "},
		{c.Do(ctx, "FUNCTION", "DELETE", "other"), "ERR Library not found"},
		{c.Do(ctx, "FUNCTION", "RESTORE", "x"), "ERR DUMP payload version or checksum are wrong"},
		{c.Do(ctx, "FUNCTION", "KILL"), "NOTBUSY No scripts in execution right now."},
		{c.Do(ctx, "EVAL", "return redis.call('FCALL', 'read', 1, 'k')", 0), "ERR This Redis command is not allowed from script"},
		{c.Do(ctx, "EVAL", "return redis.call('FUNCTION', 'FLUSH')", 0), "ERR This Redis command is not allowed from script"},
	} {
		v, err := q.got.Result()
		got := fmt.Sprint(v)
		if err != nil {
			got = err.Error()
		}
		if got != q.want && (err == nil || !strings.HasPrefix(got, q.want)) {
			t.Errorf("%v: got %q, want %q", q.got.Args(), got, q.want)
		}
	}
}

func TestFunctionRestore_RestoresLibraries(t *testing.T) {
	_, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	one := func(n int) string {
		return fmt.Sprintf("#!lua name=one\nredis.register_function('f', function() return %d end)", n)
	}
	c.FunctionLoad(ctx, counters)
	c.FunctionLoad(ctx, one(1))
	payload, err := c.FunctionDump(ctx).Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []struct {
		policy, want string
		before       []string
		f            int // what the function returns afterwards
		libraries    int
	}{
		{"APPEND", "ERR Library one already exists", []string{one(2)}, 2, 1},
		{"APPEND", "ERR Function f already exists", []string{"#!lua name=two\nredis.register_function('F', function() return 3 end)"}, 3, 1},
		{"REPLACE", "", []string{one(2), "#!lua name=two\nredis.register_function('g', function() end)"}, 1, 3},
		{"FLUSH", "", []string{one(2), "#!lua name=two\nredis.register_function('g', function() end)"}, 1, 2},
	} {
		c.FunctionFlush(ctx)
		for _, library := range s.before {
			if err := c.FunctionLoad(ctx, library).Err(); err != nil {
				t.Fatal(err)
			}
		}
		got := ""
		if err := c.Do(ctx, "FUNCTION", "RESTORE", payload, s.policy).Err(); err != nil {
			got = err.Error()
		}
		f, err := c.FCall(ctx, "f", nil).Int()
		libraries := c.FunctionList(ctx, redis.FunctionListQuery{}).Val()
		if got != s.want || f != s.f || err != nil || len(libraries) != s.libraries {
			t.Errorf("%s: %q; f returns %d, %v; %d libraries", s.policy, got, f, err, len(libraries))
		}
	}
}

func TestFunctionKill_KilledFunctionHasWrittenNothing(t *testing.T) {
	h, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	c.FunctionLoad(ctx, counters)
	done := make(chan error, 1)
	go func() { done <- c.FCall(ctx, "endless", []string{"k"}).Err() }()
	h.await("a running function", func() bool { return h.runningScripts() > 0 })
	stats, err := c.FunctionStats(ctx).Result()
	if run, running := stats.RunningScript(); err != nil || !running || fmt.Sprint(run.Command) != "[fcall endless 1 k]" {
		t.Errorf("FUNCTION STATS = %+v, %v, want the running call of endless", run, err)
	}
	if err := c.ScriptKill(ctx).Err(); err == nil {
		t.Error("SCRIPT KILL has ended a function")
	}
	if err := c.FunctionKill(ctx).Err(); err != nil {
		t.Error(err)
	}
	if err := <-done; err == nil || !strings.HasPrefix(err.Error(), "ERR Script killed by user with FUNCTION KILL...") {
		t.Errorf("the function's reply: %v", err)
	}
	if n := c.Exists(ctx, "k").Val(); n != 0 {
		t.Error("a killed function has written")
	}
}

func TestExec_ReadOnlyScriptDoesNotBindTheRestOfItsTransaction(t *testing.T) {
	_, c := scriptClient(t, harnessOptions{})
	replies, err := c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.EvalRO(t.Context(), "return 1", nil)
		return p.Set(t.Context(), "k", "v", 0).Err()
	})
	if err != nil {
		t.Errorf("the commands returned %v, %v, want no error", replies, err)
	}
}
