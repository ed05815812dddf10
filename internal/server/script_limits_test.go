//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestEval_ThatListsKeysCannotStopWritesForLong(t *testing.T) {
	h, c := scriptClient(t, harnessOptions{})
	h.engine().SetTimeouts(0, 20*time.Millisecond)
	ctx := t.Context()
	err := c.Eval(ctx, "redis.call('SET', 'mine', 1) while not redis.pcall('KEYS', '*').err do end", nil).Err()
	if err == nil || !strings.HasPrefix(err.Error(), "ERR nothing was written: other writes wait for a script") {
		t.Errorf("the script: %v", err)
	}
	if set, err := c.SetNX(ctx, "mine", 2, 0).Result(); !set || err != nil {
		t.Errorf("a write after it: %v, %v", set, err)
	}
}

func TestEval_WithAThresholdASlowScriptMakesTheNodeBusy(t *testing.T) {
	h, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	if err := c.Do(ctx, "CONFIG", "SET", "lua-time-limit", "1", "list-max-ziplist-size", "5").Err(); err != nil {
		t.Fatal(err)
	}
	news := c.Subscribe(ctx, "news")
	defer news.Close()
	news.Receive(ctx)
	tx := c.Conn()
	defer tx.Close()
	tx.Do(ctx, "MULTI")
	done := make(chan error, 1)
	go func() { done <- c.Eval(ctx, "redis.call('PUBLISH', 'news', 'killed') while true do end", nil).Err() }()
	h.await("an overdue script", func() bool { return h.engine().ScriptOverdue(false) })
	for _, q := range [][2]string{{"EXEC", "EXECABORT Transaction discarded because of: BUSY"}, {"PING", "BUSY"}} {
		if err := tx.Do(ctx, q[0]).Err(); !strings.HasPrefix(fmt.Sprint(err), q[1]) {
			t.Errorf("%s returned %v, want the prefix %q", q[0], err, q[1])
		}
	}
	if err := tx.ScriptKill(ctx).Err(); err != nil {
		t.Fatal(err)
	}
	<-done
	if text := tx.Info(ctx, "errorstats").Val(); !strings.Contains(text, "errorstat_EXECABORT:count=1\r\n") {
		t.Errorf("INFO: %q", text)
	}
	tx.Publish(ctx, "news", "later")
	if m, err := news.ReceiveMessage(ctx); err != nil || m.Payload != "later" {
		t.Errorf("the first message: %v, %v", m, err)
	}
}

func TestKeys_InAReadersScriptStopsWritesOnlyForAMoment(t *testing.T) {
	h := guarded(t, harnessOptions{})
	h.engine().SetTimeouts(time.Hour, time.Hour)
	reader := h.as("viewer")
	writer := h.as("root")
	reader.ses.Input([]byte(`EVAL "while not redis.pcall('KEYS', '*').err do end" 0` + "\r\n"))
	h.await("a running script", func() bool { return h.runningScripts() == 1 })
	h.await("a write ends the script", func() bool {
		if got := writer.send("SET k v\r\n"); got != "+OK\r\n" {
			t.Fatalf("SET: %q", got)
		}
		return len(reader.delivered) > 0
	})
	if got := reader.pushed(); !strings.Contains(got, "may only read") {
		t.Errorf("the script: %s", got)
	}
}
