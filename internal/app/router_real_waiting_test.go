//go:build integration || long

package app_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests blocking commands such as BLPOP. The argument r is a running router, a proxy that
// forwards requests to a real cluster. The cluster is emptied before each subtest.
//
// r.dial opens a Redis connection to the router. Send and SendAll send commands without waiting.
// Next returns the next reply as text, in the form produced by resptest.Format: arrays are in
// brackets and a null is "(nil)". Keys that share a hash tag, such as {w}, are in the same
// partition (shard).

// testBlockingCommands checks blocking commands through a router. Blocked clients must be woken by
// other clients' pushes, and each element must be delivered exactly once. It is a subtest of
// TestRouter_ServesARealCluster.
func testBlockingCommands(t *testing.T, r *testRouter) {
	producer := r.dial()
	// In each case one client sends request, which blocks, and another sends push. The first client
	// must then receive want, followed by the reply to the PING that it pipelined.
	for _, test := range []struct{ request, push, want string }{
		{"BLPOP {w}a {w}b 0", "RPUSH {w}b 1", "[{w}b 1]"},
		{"BLMOVE {w}a {w}b LEFT LEFT 0", "RPUSH {w}a 2", "2"},
		{"BZPOPMIN {w}z 0", "ZADD {w}z 1.5 m", "[{w}z m 1.5]"},
		// Nothing is pushed here, so the command times out after 50 ms.
		{"BLPOP {w}none 0.05", "PING", "(nil)"},
		{"XREAD BLOCK 0 STREAMS {w}s 5-0", "XADD {w}s 5-1 f v", "[[{w}s [[5-1 [f v]]]]]"},
	} {
		c := r.dial()
		began := time.Now()
		c.SendAll(test.request, "PING")
		// The command has usually blocked by the end of this sleep. If it has not, the reply is the
		// same.
		time.Sleep(20 * time.Millisecond)
		producer.Send(test.push)
		producer.Next()
		if got := c.Next(); got != test.want {
			t.Errorf("%s = %q, want %q", test.request, got, test.want)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("%s took %v, want at most 10s", test.request, took)
		}
		if got := c.Next(); got != "PONG" {
			t.Errorf("PING after %s = %q, want PONG", test.request, got)
		}
	}
	testXReadNewEntries(t, r)

	// Several workers block on the same two lists, which share the hash tag {q}. Each job must
	// reach exactly one worker.
	const workers, jobs = 8, 400
	done := make(chan string, jobs)
	for range workers {
		c := r.dial()
		go func() {
			for {
				job := resptest.Format(c.Do("BRPOP {q}uick {q}ueue 0"))
				// A job is rendered as "[list element]". Any other reply stops the worker.
				if !strings.HasPrefix(job, "[") {
					return
				}
				done <- job
			}
		}()
	}
	for i := range jobs {
		producer.Send(fmt.Sprintf("LPUSH {q}%s %d", [...]string{"uick", "ueue"}[i%2], i))
		producer.Next()
	}
	seen := map[string]bool{}
	for timeout := time.After(time.Minute); len(seen) < jobs; {
		select {
		case job := <-done:
			if seen[job] {
				t.Fatalf("job %s was delivered twice", job)
			}
			seen[job] = true
		case <-timeout:
			t.Fatalf("%d jobs were delivered before the timeout, want %d", len(seen), jobs)
		}
	}
}

// testXReadNewEntries checks that XREAD with the ID "$" skips existing entries. The stream must
// already contain the entry [f v]. A client cannot tell when the server resolves "$", so the test
// keeps adding entries until one arrives after that point.
func testXReadNewEntries(t *testing.T, r *testRouter) {
	c := r.dial()
	producer := r.dial()
	c.Send("XREAD COUNT 1 BLOCK 0 STREAMS {w}s $")
	replies := make(chan string, 1)
	go func() {
		reply, err := c.TryReceive()
		replies <- fmt.Sprint(resptest.Format(reply), err)
	}()
	r.eventually("XREAD returns", func() bool {
		producer.Send("XADD {w}s * f new")
		producer.Next()
		return len(replies) > 0
	})
	if got := <-replies; !strings.HasSuffix(got, " [f new]]]]]<nil>") {
		t.Errorf("XREAD with $ = %q, want a new entry [f new]", got)
	}
}
