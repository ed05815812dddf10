//go:build integration || long

package server

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

const endless = `EVAL "while true do end" 0` + "\r\n"

// tooSlow is in the error of a script that was ended for other requests.
const tooSlow = "the script or transaction was ended without a write, because it ran for too long while other requests waited for it"

func (h *harness) runningScripts() int { return h.engine().Running.Len() }

func TestScript_EndsWhenItsClientHasLeft(t *testing.T) {
	t.Parallel()
	for name, requests := range map[string]string{
		"alone":              endless,
		"in a transaction":   "MULTI\r\n" + endless + "EXEC\r\n",
		"behind other waits": "SCRIPT LOAD return\r\n" + strings.Repeat(endless, 300),
	} {
		t.Run(name, func(t *testing.T) {
			onDrivers(t, func(t *testing.T, driver string) {
				h := newHarness(t, harnessOptions{})
				h.engine().SetTimeouts(50*time.Millisecond, 0)
				h.listen(driver)
				conn := h.dial()
				write(t, conn, requests)
				h.await("a running script", func() bool { return h.runningScripts() > 0 })
				conn.CloseWrite()
				h.await("the end", func() bool { return len(h.srv.Shared.Sessions.Open()) == 0 && h.runningScripts() == 0 })
			})
		})
	}
}

func TestScript_EndsWhenTheServerCannotSeeThatItsClientHasLeft(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.engine().SetTimeouts(10*time.Millisecond, 0)
	large := asRequest("SET", "k", strings.Repeat("x", session.PauseInput+1))
	got := h.connect().send(endless + asRequest("EXISTS", "k") + large)
	if !strings.Contains(got, tooSlow) || !strings.HasSuffix(got, "+OK\r\n") {
		t.Errorf("got %q", got)
	}
}

func TestScript_EndsWhenItsNativeConnectionIsClosed(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connectNative()
	c.ask(commandOf(0, 2, "eval", "while true do end", "0"))
	h.await("a running script", func() bool { return h.runningScripts() > 0 })
	h.srv.Shared.Remove(c.ses)
	h.await("its end", func() bool { return h.runningScripts() == 0 })
}

func TestScript_IsEndedWhenOthersWaitForIt(t *testing.T) {
	for name, keys := range map[string][]string{"for its lane": {"k"}, "for a slot": nil} {
		t.Run(name, func(t *testing.T) {
			h, c := scriptClient(t, harnessOptions{})
			hogs := 1
			if keys == nil {
				hogs = script.Concurrency()
			}
			h.engine().SetTimeouts(time.Hour, 0)
			ended := make(chan error, hogs)
			for range hogs {
				go func() { ended <- c.Eval(context.Background(), "while true do end", keys).Err() }()
			}
			h.await("endless scripts", func() bool { return h.runningScripts() == hogs })
			h.engine().SetTimeouts(10*time.Millisecond, 0)
			const slow = "for i = 1, 3e6 do end return 1" // a short one needs no slot
			// An endless script takes its slot only when it has run for a while. Until then, this one may get it.
			h.await("the end of an endless script", func() bool {
				c.Eval(t.Context(), slow, keys)
				return len(ended) > 0
			})
			if v, err := c.Eval(t.Context(), slow, keys).Result(); v != int64(1) || err != nil {
				t.Errorf("the script that has waited: %v, %v", v, err)
			}
			if err := <-ended; err == nil || !strings.Contains(err.Error(), tooSlow) {
				t.Errorf("the endless script: %v", err)
			}
		})
	}
}
