//go:build simulated

package world

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// A user is one goroutine of a workload, which sends requests to the simulated cluster. Several
// users share a worker's machine and Go client, just as the goroutines of a real application would.
type user struct {
	*worker
	rng   *rand.Rand
	redis *redisConn // nil if the user uses the Go client
	// replica, if not nil, is a second Redis connection that receives half of the user's reads.
	replica *redisConn
	// lastValue is the number most recently returned by value. Each user has its own range.
	lastValue int
}

func (w *World) newUser(workload string, i int) *user {
	return &user{
		worker:    w.clients[i%len(w.clients)],
		rng:       w.cfg.random(fmt.Sprint(workload, " user ", i)),
		lastValue: i * 100_000,
	}
}

const (
	// beat is the interval between a user's requests. All users send their requests at almost the
	// same moment, so that a small number of requests produces many conflicts.
	beat = 150 * time.Millisecond
	// requestTimeout limits each request. Some faults last longer, so some requests end with an
	// unknown outcome.
	requestTimeout = 4 * time.Second
)

// repeat calls step once per beat until ctx is done. Each call gets its own timeout, so a request
// that is in flight when ctx is done can still finish. In runs with link faults, about one call in
// 20 coincides with a connection reset.
func (u *user) repeat(ctx context.Context, step func(context.Context)) {
	for {
		u.w.throttle(ctx)
		// Sleep until just after the next multiple of beat.
		time.Sleep(beat - time.Since(u.w.began)%beat + u.upTo(2*time.Millisecond))
		if ctx.Err() != nil {
			return
		}
		if u.w.has(kindLinks) && u.rng.IntN(20) == 0 {
			u.w.later(u.upTo(2*time.Millisecond), u.disconnect)
		}
		request, cancel := timeLimit(requestTimeout)
		step(request)
		cancel()
	}
}

// start runs repeat in a new goroutine. World.checkWorkloads waits for that goroutine to finish.
func (u *user) start(ctx context.Context, step func(context.Context, *user)) {
	u.w.workloads.running.Go(func() { u.repeat(ctx, func(ctx context.Context) { step(ctx, u) }) })
}

// disconnect resets all connections from the user's machine. It is timed to coincide with a
// request, because faults at random times rarely fall between a request and its reply.
func (u *user) disconnect() {
	u.w.countFault("reset during a request")
	for _, m := range u.w.present() {
		u.w.net.Reset(u.address(), m.address)
	}
}

// value returns a number that no user of this workload has written before.
func (u *user) value() string {
	u.lastValue++
	return strconv.Itoa(u.lastValue)
}

// send executes a Redis command in the partition that owns key. It uses the user's Redis connection
// if there is one, and the Go client otherwise.
func (u *user) send(ctx context.Context, key string, readOnly bool, args ...string) lincheck.Reply {
	if readOnly && u.replica != nil && u.rng.IntN(2) == 0 {
		return u.readFromReplica(ctx, args...)
	}
	if u.redis != nil {
		return u.redis.do(ctx, args...)
	}
	routingKey := []byte(key)
	// A script that declares no keys is sent without a routing key, so the nodes must locate its
	// keys.
	if args[0] == "eval" && args[2] == "0" {
		routingKey = nil
	}
	// The last argument requests a RESP2 reply.
	raw, err := u.client.DoKey(ctx, routingKey, resp.Args(args...), readOnly, 2)
	if err != nil {
		return replyOf("", err)
	}
	text, err := readPlain(resp.NewReplyReader(bytes.NewReader(raw)))
	if err != nil {
		u.w.fail("cannot parse the reply to %q: %q", args, raw)
	}
	return redisReply(text)
}

// readEventually retries a read until it succeeds. If ctx is done first, the run fails and ok is
// false.
func (u *user) readEventually(ctx context.Context, key string, args ...string) (got string, ok bool) {
	ok = u.w.eventually(ctx, "reading "+key, func() error {
		reply := u.send(ctx, key, true, args...)
		got = reply.Got
		return errorOf(reply)
	})
	return got, ok
}

// replyOf converts a result from the Go client to a lincheck.Reply. The client guarantees that a
// failed write had no effect, unless the error reports an unknown outcome.
func replyOf(got string, err error) lincheck.Reply {
	if err != nil {
		return checker.Failed(err)
	}
	return lincheck.Reply{Outcome: lincheck.OK, Got: got}
}

// errorOf returns nil if r's outcome is OK, and r's error otherwise.
func errorOf(r lincheck.Reply) error {
	if r.Outcome == lincheck.OK {
		return nil
	}
	return errors.New(r.Error)
}

func (u *user) upTo(d time.Duration) time.Duration { return upTo(u.rng, d) }

// upTo returns a random duration in the interval [0, d).
func upTo(rng *rand.Rand, d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
