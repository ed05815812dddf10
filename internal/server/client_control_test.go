//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The texts are those of Redis 7.4.
func TestClientControl_AnswersAsRedisDoes(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	for _, test := range []struct{ request, want string }{
		{"CLIENT KILL 1.1.1.1:1", "-ERR No such client\r\n"},
		{"CLIENT KILL ID 99999", ":0\r\n"},
		{"CLIENT KILL ID x", "-ERR client-id should be greater than 0\r\n"},
		{"CLIENT KILL ID 1 x", "-ERR syntax error\r\n"},
		{"CLIENT IMPORT-SOURCE ON", "-ERR Server is not in import mode\r\n"},
		{"CLIENT KILL TYPE x", "-ERR Unknown client type 'x'\r\n"},
		{"CLIENT KILL USER nosuch", "-ERR No such user 'nosuch'\r\n"},
		{"CLIENT KILL SKIPME x", "-ERR syntax error\r\n"},
		{"CLIENT KILL MAXAGE x", "-ERR maxage is not an integer or out of range\r\n"},
		{"CLIENT KILL USER default", ":0\r\n"}, // not itself
		{"CLIENT PAUSE x", "-ERR timeout is not an integer or out of range\r\n"},
		{"CLIENT PAUSE -1", "-ERR timeout is negative\r\n"},
		{"CLIENT PAUSE 1 x", "-ERR CLIENT PAUSE mode must be WRITE or ALL\r\n"},
		{"CLIENT NO-EVICT ON", "+OK\r\n"},
		{"CLIENT NO-TOUCH x", "-ERR syntax error\r\n"},
		{"CLIENT GETREDIR", ":-1\r\n"},
		{"CLIENT LIST TYPE pubsub", "$0\r\n\r\n"},
	} {
		if got := c.send(test.request + "\r\n"); got != test.want {
			t.Errorf("%s: %q, want %q", test.request, got, test.want)
		}
	}
	c.send("CLIENT KILL SKIPME no TYPE normal\r\n")
	if !c.ses.Closing {
		t.Error("a client that kills itself stays")
	}
}

func TestClientKill_DisconnectsTheClient(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		victim := h.dial()
		admin := h.dial()
		write(t, victim, "CLIENT ID\r\n")
		id := 0
		if _, err := fmt.Fscanf(victim, ":%d\r\n", &id); err != nil {
			t.Fatal(err)
		}
		write(t, admin, fmt.Sprintf("CLIENT KILL ID %d\r\n", id))
		if n, err := victim.Read(make([]byte, 10)); err == nil {
			t.Errorf("%d bytes after CLIENT KILL", n)
		}
	})
}

func TestMonitor_ShowsTheCommandsOfOthers(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	watching := h.connect()
	other := h.connect()
	if got := watching.send("MONITOR\r\n"); got != "+OK\r\n" {
		t.Fatal(got)
	}
	other.send("SELECT 2\r\nSET k \"a\\r\\n\"\r\nAUTH secret\r\nCONFIG GET save\r\nMULTI\r\nGET k\r\nDISCARD\r\n")
	watching.ses.Complete(<-watching.delivered)
	watching.collect()
	lines := strings.Split(strings.TrimSuffix(watching.take(), "\r\n"), "\r\n")
	want := []string{`"SELECT" "2"`, `"SET" "k" "a\r\n"`, `"MULTI"`, `"DISCARD"`}
	if len(lines) != len(want) {
		t.Fatalf("MONITOR showed %q, want %q", lines, want)
	}
	for i := range want {
		if !strings.HasSuffix(lines[i], fmt.Sprintf(" [2 127.0.0.1:4000] %s", want[i])) || lines[i][0] != '+' {
			t.Errorf("%q, want %s", lines[i], want[i])
		}
	}
	other.send("EVAL \"return redis.call('GET', KEYS[1])\" 1 k\r\n")
	watching.ses.Complete(<-watching.delivered)
	watching.collect()
	if text := watching.take(); !strings.Contains(text, ` [2 lua] "GET" "k"`) {
		t.Errorf("a command of a script: %q", text)
	}
	watching.send("RESET\r\n")
	if other.send("GET k\r\n"); h.srv.redis.Hooks.Active.Load() {
		t.Error("after RESET, commands are still shown")
	}
}

func TestClientPause_PausedClientsCountAsBlocked(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		admin := h.talker(t)
		writer := h.talker(t)
		admin.asks("CLIENT PAUSE 10000000000000 WRITE\r\n", "+OK")
		writer.say("SET a 1\r\n")
		h.awaitBlocked(1)
		admin.asks("CLIENT UNPAUSE\r\n", "+OK")
		writer.hears("+OK")
		h.awaitBlocked(0)

		admin.asks("CLIENT PAUSE 10000000000000 WRITE\r\n", "+OK")
		writer.say("SET a 2\r\n")
		h.awaitBlocked(1)
		if took := h.stop(timeout); took > timeout/2 {
			t.Errorf("with a paused client, the server stopped after %v", took)
		}
		writer.hears("-")
	})
}

func TestClientPause_MakesClientsWait(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		admin := h.dial()
		began := time.Now()
		ask(t, h.dial(), "CLIENT PAUSE 100 WRITE\r\nGET a\r\nSET a 1\r\nGET a\r\n", "+OK", "$-1", "+OK", "$1", "1")
		if took := time.Since(began); took < 100*time.Millisecond {
			t.Errorf("the write has waited for %v", took)
		}
		began = time.Now()
		ask(t, admin, "CLIENT PAUSE 100000\r\nCLIENT UNPAUSE\r\nGET a\r\n", "+OK", "+OK", "$1", "1")
		if took := time.Since(began); took > 50*time.Second {
			t.Errorf("after UNPAUSE, a read has waited for %v", took)
		}
	})
}
