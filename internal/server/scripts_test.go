//go:build integration || long

package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// scriptClient is a go-redis client of a server with data on disk.
func scriptClient(t *testing.T, o harnessOptions) (*harness, *redis.Client) {
	h := newHarness(t, o)
	h.listen("loops")
	c := redis.NewClient(&redis.Options{Addr: h.srv.Addr().String(), MaxRetries: -1, ReadTimeout: time.Minute})
	t.Cleanup(func() { c.Close() })
	return h, c
}

func TestEvalSha_WorksThroughAClient(t *testing.T) {
	_, c := scriptClient(t, harnessOptions{dir: t.TempDir(), policy: wal.Always})
	ctx := t.Context()
	limiter := redis.NewScript(`local n = redis.call('INCR', KEYS[1])
		if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
		return {n, redis.call('PTTL', KEYS[1]), n > tonumber(ARGV[2])}`)
	for i := int64(1); i <= 3; i++ { // EVALSHA, NOSCRIPT, EVAL; then EVALSHA
		got, err := limiter.Run(ctx, c, []string{"k"}, 60000, 2).Slice()
		if err != nil || got[0] != i || got[1] != int64(60000) || (got[2] != nil) != (i > 2) {
			t.Fatalf("run %d: %v, %v", i, got, err)
		}
	}
	if n, err := c.Get(ctx, "k").Int(); n != 3 || err != nil {
		t.Errorf("GET k = %d, %v, want 3", n, err)
	}

	digest, err := c.ScriptLoad(ctx, "return ARGV[1]").Result()
	if err != nil || digest != "098e0f0d1448c0a81dafe820f66d460eb09263da" {
		t.Errorf("SCRIPT LOAD: %q, %v", digest, err)
	}
	if exist, err := c.ScriptExists(ctx, digest, strings.Repeat("0", 40)).Result(); err != nil || fmt.Sprint(exist) != "[true false]" {
		t.Errorf("SCRIPT EXISTS: %v, %v", exist, err)
	}
	if err := c.ScriptFlush(ctx).Err(); err != nil {
		t.Error(err)
	}
	for _, q := range []struct {
		got  *redis.Cmd
		want string
	}{
		{c.EvalSha(ctx, digest, nil, "x"), "NOSCRIPT No matching script. Please use EVAL."},
		{c.Eval(ctx, "return {KEYS[1], ARGV[2], #ARGV}", []string{"a"}, "b", "c"), "[a c 2]"},
		{c.Eval(ctx, "redis.call('MSET', 'a', 1, 'b', 2) return redis.call('MGET', 'b', 'missing', 'a')", nil), "[2 <nil> 1]"},
		{c.Eval(ctx, "return redis.call('DEL', 'a', 'b', 'missing')", nil), "2"},
		{c.Eval(ctx, "return redis.call('SET', KEYS[1], 'v', 'GET')", []string{"new"}), "redis: nil"},
		{c.Eval(ctx, "return redis.call('GET')", nil), "ERR Wrong number of args calling Redis command from script script: 9a6e5c5d0b6ec5c0e9d7bc32be7ae65a7b5d62ae, on @user_script:1."},
		{c.Eval(ctx, "return redis.call('EVAL', 'return 1', 0)", nil), "ERR This Redis command is not allowed from script script: "},
		{c.Eval(ctx, "return redis.call('INCR', KEYS[1])", []string{"new"}), "ERR value is not an integer or out of range script: "},
		{c.EvalRO(ctx, "return redis.call('GET', KEYS[1])", []string{"new"}), "v"},
		{c.EvalRO(ctx, "return redis.call('DEL', KEYS[1])", []string{"new"}), "ERR Write commands are not allowed from read-only scripts. script: "},
		{c.Eval(ctx, "#!lua flags=\nredis.call('SADD', 's', 'b', 'a') return redis.call('SORT', 's', 'BY', 'nosort')", nil), "[a b]"},
		{c.Do(ctx, "SCRIPT", "SHOW", c.ScriptLoad(ctx, "return 7").Val()), "return 7"},
		{c.Eval(ctx, "return", nil), "redis: nil"},
		{c.Eval(ctx, "return redis.call('TIME')[1] == redis.call('TIME')[1]", nil), "1"},
		{c.Eval(ctx, "redis.call('SET', 'kept', 1) error('stop')", nil), "ERR user_script:1: stop script: "},
		{c.Eval(ctx, "return redis.call('GET', 'kept')", nil), "1"},
		{c.Do(ctx, "EVAL", "return 1", "2", "a"), "ERR Number of keys can't be greater than number of args"},
		{c.Do(ctx, "EVAL", "return 1", "x"), "ERR value is not an integer or out of range"},
		{c.Do(ctx, "EVAL", "return (", "0"), "ERR Error compiling script (new function): user_script:1: "},
		{c.Do(ctx, "SCRIPT", "KILL"), "NOTBUSY No scripts in execution right now."},
	} {
		v, err := q.got.Result()
		got := fmt.Sprint(v)
		if err != nil {
			got = err.Error()
		}
		if want, _, cut := strings.Cut(q.want, "script: "); got != q.want && !(cut && strings.HasPrefix(got, want)) && !(strings.HasSuffix(q.want, ": ") && strings.HasPrefix(got, q.want)) {
			t.Errorf("%v: got %q, want %q", q.got.Args(), got, q.want)
		}
	}
}

// Scripts move amounts between accounts in different partitions while other clients write them, too.
func TestEval_IsAtomic(t *testing.T) {
	_, c := scriptClient(t, harnessOptions{dir: t.TempDir(), policy: wal.EverySec})
	ctx := t.Context()
	accounts := []string{"a", "b", "c", "d"}
	for _, a := range accounts {
		c.Set(ctx, a, 100, 0)
	}
	const rounds = 50
	move := redis.NewScript(`local from, to = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])
		redis.call('SET', KEYS[1], from - ARGV[1]) redis.call('SET', KEYS[2], to + ARGV[1])`)
	total := redis.NewScript(`local sum = 0 for _, k in ipairs(KEYS) do sum = sum + redis.call('GET', k) end return sum`)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for n := range rounds {
				if err := move.Run(ctx, c, []string{accounts[(i+n)%4], accounts[(i+n+1+n%3)%4]}, n).Err(); err != nil && !errors.Is(err, redis.Nil) {
					t.Error(err)
				}
				c.Incr(ctx, accounts[n%4])
				c.Decr(ctx, accounts[n%4])
			}
		})
	}
	for range rounds {
		if n, err := total.Run(ctx, c, accounts).Int(); err != nil || n < 400 || n > 404 { // up to 4 clients are between INCR and DECR
			t.Errorf("total %d, %v", n, err)
		}
	}
	wg.Wait()
	if n, err := total.Run(ctx, c, accounts).Int(); n != 400 || err != nil {
		t.Errorf("at the end: total %d, %v", n, err)
	}
}

func TestEval_DataIsBounded(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	transaction := func(mebibytes int) string {
		var b strings.Builder
		for i := range mebibytes {
			fmt.Fprintf(&b, "SETRANGE %d %d x\r\n", i, 1<<20)
		}
		return "MULTI\r\nEVAL return(1) 0\r\n" + b.String() + "EXEC\r\n"
	}
	if got := c.send(transaction(300)); !strings.HasSuffix(got, "exceed 256 MiB\r\n") {
		t.Errorf("300 MiB: %q", got[max(0, len(got)-100):])
	}
	if got := c.send("EVAL \"return redis.call('GET', '1')\" 0\r\n"); got != "$-1\r\n" {
		t.Errorf("the next run sees what was not written: %.100q", got)
	}
	if got := c.send(transaction(80)); strings.Contains(got, "-") {
		t.Errorf("80 MiB: %q", got[max(0, len(got)-100):])
	}
}

func TestEval_PublishesAfterItsWrites(t *testing.T) {
	_, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	sub := c.Subscribe(ctx, "news")
	defer sub.Close()
	if _, err := sub.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Eval(ctx, "local n = redis.call('PUBLISH', 'news', ARGV[1]) redis.call('SET', KEYS[1], 'v') return n", []string{"k"}, "hello").Int(); n != 1 || err != nil {
		t.Errorf("PUBLISH: %d, %v", n, err)
	}
	m, err := sub.ReceiveTimeout(ctx, timeout)
	if message, ok := m.(*redis.Message); err != nil || !ok || message.Payload != "hello" {
		t.Fatalf("received %v, %v", m, err)
	}
	if v := c.Get(ctx, "k").Val(); v != "v" {
		t.Errorf("k is %q when the message has arrived", v)
	}
	if err := c.EvalRO(ctx, "return redis.call('PUBLISH', 'news', 'x')", nil).Err(); err == nil {
		t.Error("a read-only script has published")
	}
}

func TestScriptKill_KilledScriptHasWrittenNothing(t *testing.T) {
	const endless = "redis.call('SET', KEYS[1], 1) while true do end"
	t.Run("alone", func(t *testing.T) {
		killedScript(t, func(ctx context.Context, c *redis.Client) error { return c.Eval(ctx, endless, []string{"k"}).Err() })
	})
	t.Run("in a transaction", func(t *testing.T) {
		killedScript(t, func(ctx context.Context, c *redis.Client) error {
			_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Eval(ctx, endless, []string{"k"}).Err() })
			return err
		})
	})
}

func killedScript(t *testing.T, run func(ctx context.Context, c *redis.Client) error) {
	h, c := scriptClient(t, harnessOptions{dir: t.TempDir()})
	ctx := t.Context()
	done := make(chan error, 1)
	go func() { done <- run(ctx, c) }()
	h.await("a running script", func() bool {
		return h.runningScripts() > 0
	})
	if n, err := c.Exists(ctx, "k").Result(); n != 0 || err != nil { // others are served
		t.Errorf("EXISTS: %d, %v", n, err)
	}
	if err := c.ScriptKill(ctx).Err(); err != nil {
		t.Error(err)
	}
	select {
	case err := <-done:
		if err == nil || !strings.HasPrefix(err.Error(), "ERR Script killed by user with SCRIPT KILL...") {
			t.Errorf("the script's reply: %v", err)
		}
	case <-time.After(timeout):
		t.Fatal("the script goes on")
	}
	if n, err := c.Exists(ctx, "k").Result(); n != 0 || err != nil {
		t.Errorf("a killed script has written: %d, %v", n, err)
	}
}

func TestEval_MessagesOfAScriptToItsOwnClientFollowItsReply(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		conn := h.dial()
		write(t, conn, "HELLO 3\r\nSUBSCRIBE c\r\n")
		r := bufio.NewReader(conn)
		readLine := func() string {
			t.Helper()
			line, err := r.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			return line
		}
		for readLine() != "subscribe\r\n" {
		}
		for range 3 { // the channel and the number of subscriptions
			readLine()
		}
		for range 20 {
			write(t, conn, "EVAL \"redis.call('PUBLISH', 'c', 'm') return 'done'\" 0\r\n")
			if got := readLine() + readLine(); got != "$4\r\ndone\r\n" {
				t.Fatalf("first came %q", got)
			}
			for _, want := range []string{">3", "$7", "message", "$1", "c", "$1", "m"} {
				if got := readLine(); got != want+"\r\n" {
					t.Fatalf("%q instead of %s", got, want)
				}
			}
		}
	})
}

func TestEval_EndsWithTheServer(t *testing.T) {
	t.Parallel()
	h, c := scriptClient(t, harnessOptions{})
	go c.Eval(t.Context(), "while true do end", nil)
	h.await("a running script", func() bool {
		return h.runningScripts() > 0
	})
	h.stop(timeout)
}

func BenchmarkScript(b *testing.B) {
	c := newHarness(b, harnessOptions{}).connect()
	eval := asRequest("EVAL", "return redis.call('INCR', KEYS[1])", "1", "k")
	b.ReportAllocs()
	for b.Loop() {
		if got := c.send(eval); got[0] != ':' {
			b.Fatal(got)
		}
	}
}

// Each pipeline appends to one list and to a key of its own, while another client writes to the same list.
func TestEval_PipelineOfScriptsRunsInOrderAndSharesCommits(t *testing.T) {
	h, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	const source, scripts = `redis.call('ECHO', 'this needs a job')
		redis.call('SET', KEYS[1], ARGV[1]) return redis.call('RPUSH', KEYS[2], ARGV[1])`, 300
	run := func(list string) {
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			p.Eval(ctx, source, []string{"key0", list}, 0) // loads the script for the others
			for i := 1; i < scripts; i++ {
				p.EvalSha(ctx, script.Digest(source), []string{fmt.Sprint("key", i), list}, i)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		next := 0
		for _, element := range c.LRange(ctx, list, 0, -1).Val() {
			if element == fmt.Sprint(next) {
				next++
			} else if element != "other" {
				t.Fatalf("%s follows %d", element, next-1)
			}
		}
		if next != scripts {
			t.Errorf("%d of %d scripts have written", next, scripts)
		}
	}
	p := h.engine().partition([]byte("alone"))
	before := p.State().Index
	run("alone")
	if entries := p.State().Index - before; entries >= scripts {
		t.Errorf("%d scripts have added %d entries to the log", scripts, entries)
	}

	var other sync.WaitGroup
	other.Go(func() {
		for range 1000 {
			c.RPush(ctx, "shared", "other")
		}
	})
	run("shared")
	other.Wait()
}

func TestEval_FewScriptsWithLargeRepliesRunConcurrently(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.preload("k", 1<<20)
	c := h.connect()
	c.ses.Input([]byte(strings.Repeat("EVAL \"return redis.call('GET', KEYS[1])\" 1 k\r\n", 40)))
	for sent := 0; sent < 40<<20; c.ses.Resume() {
		if open := c.ses.Queue.Open; open > 4 { // their replies may have 4 MiB
			t.Fatalf("%d scripts are in progress", open)
		} else if open > 0 {
			c.ses.Complete(<-c.delivered)
		}
		sent += c.sent()
	}
}
