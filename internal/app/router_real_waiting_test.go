//go:build integration || long

package app_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// Clients of a router wait for elements that other clients add, and each element is handed out once.
func testWaiting(t *testing.T, r *testRouter) {
	other := r.dial()
	for _, test := range []struct{ request, push, want string }{
		{"BLPOP {w}a {w}b 0", "RPUSH {w}b 1", "[{w}b 1]"},
		{"BLMOVE {w}a {w}b LEFT LEFT 0", "RPUSH {w}a 2", "2"},
		{"BZPOPMIN {w}z 0", "ZADD {w}z 1.5 m", "[{w}z m 1.5]"},
		{"BLPOP {w}none 0.05", "PING", "(nil)"},
		{"XREAD BLOCK 0 STREAMS {w}s 5-0", "XADD {w}s 5-1 f v", "[[{w}s [[5-1 [f v]]]]]"},
	} {
		c := r.dial()
		began := time.Now()
		c.SendAll(test.request, "PING")
		time.Sleep(20 * time.Millisecond) // usually it waits by now; if not, the reply is the same
		other.Send(test.push)
		other.Next()
		if got := c.Next(); got != test.want {
			t.Errorf("%s: %q, want %q", test.request, got, test.want)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("%s: answered after %v", test.request, took)
		}
		if got := c.Next(); got != "PONG" {
			t.Errorf("behind %s: %q", test.request, got)
		}
	}
	testWaitingForNewEntries(t, r)

	const workers, jobs = 8, 400
	done := make(chan string, jobs)
	for range workers {
		c := r.dial()
		go func() {
			for {
				job := resptest.Format(c.Do("BRPOP {q}uick {q}ueue 0"))
				if !strings.HasPrefix(job, "[") {
					return
				}
				done <- job
			}
		}()
	}
	for i := range jobs {
		other.Send(fmt.Sprintf("LPUSH {q}%s %d", [...]string{"uick", "ueue"}[i%2], i))
		other.Next()
	}
	seen := map[string]bool{}
	for timeout := time.After(time.Minute); len(seen) < jobs; {
		select {
		case job := <-done:
			if seen[job] {
				t.Fatalf("%s was handed out twice", job)
			}
			seen[job] = true
		case <-timeout:
			t.Fatalf("%d of %d jobs were handed out", len(seen), jobs)
		}
	}
}

// testWaitingForNewEntries needs a stream with an entry [f v]. A client cannot see when the server resolves $, so the
// test adds entries until one is late enough.
func testWaitingForNewEntries(t *testing.T, r *testRouter) {
	c := r.dial()
	other := r.dial()
	c.Send("XREAD COUNT 1 BLOCK 0 STREAMS {w}s $")
	replies := make(chan string, 1)
	go func() {
		reply, err := c.TryReceive()
		replies <- fmt.Sprint(resptest.Format(reply), err)
	}()
	r.eventually("XREAD is answered", func() bool {
		other.Send("XADD {w}s * f new")
		other.Next()
		return len(replies) > 0
	})
	if got := <-replies; !strings.HasSuffix(got, " [f new]]]]]<nil>") {
		t.Errorf("XREAD with $: %q", got)
	}
}
