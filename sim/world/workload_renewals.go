//go:build simulated

package world

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// renewals is a workload of scripts, transactions and reads with many expiring keys. Each round creates
// keys that expire one millisecond apart. While they do, one user extends all of them in a single
// request, and the others read or list them. It checks these rules:
//
//   - Every request sees the keys as of a single time, so the absent keys come first.
//   - A key that a client has seen expire is never extended or seen again.
//   - Without faults, no request fails.
//
// Only clocks that disagree excuse a violation.
type renewals struct {
	*user
	readers []*user
}

const renewalKeys = 32

// A renewalRound holds the keys of one round, and what its clients have observed.
type renewalRound struct {
	w      *World
	prefix string // of all keys
	keys   []string
	first  time.Time // when the first key expires
	// goneAt is the time of the first reply in which each key was absent, or zero.
	goneAt   [renewalKeys]time.Time
	extended [renewalKeys]bool
}

func newRenewals(w *World) *renewals {
	readers := []*user{w.newRedisUser(featureRenewals, 1), w.newRedisUser(featureRenewals, 2)}
	return &renewals{user: w.newRedisUser(featureRenewals, 0), readers: readers}
}

func (l *renewals) run(ctx context.Context) { l.repeat(ctx, l.runRound) }

// check does nothing, because each round has checked its own keys.
func (l *renewals) check(context.Context) {}

func (l *renewals) runRound(ctx context.Context) {
	r := &renewalRound{w: l.w, first: time.Now().Add(beat).Truncate(time.Millisecond)}
	prefix := "renewal-" + l.value()
	spread := l.rng.IntN(2) == 0
	if !spread {
		prefix = "{" + prefix + "}"
	}
	r.prefix = prefix + ":"
	for i := range renewalKeys {
		r.keys = append(r.keys, fmt.Sprint(r.prefix, i))
	}
	const create = `for i, key in ipairs(KEYS) do redis.call('SET', key, 1, 'PXAT', ARGV[1] + i - 1) end return 1`
	if l.redis.do(ctx, r.eval(create, strconv.FormatInt(r.first.UnixMilli(), 10))...).Got != "1" {
		return
	}
	time.Sleep(time.Until(r.first) + l.upTo(10*time.Millisecond) - 5*time.Millisecond)
	var reading sync.WaitGroup
	for _, u := range l.readers {
		reading.Go(func() { r.read(ctx, u) })
	}
	began := time.Now()
	r.record(began, 0, l.extend(ctx, r), true)
	reading.Wait()
	began = time.Now()
	r.record(began, 0, l.redis.do(ctx, append([]string{"mget"}, r.keys...)...), false)
	for i, key := range r.keys {
		if r.extended[i] && !r.goneAt[i].IsZero() {
			r.fail("%s was extended, although a client has seen it expire", key)
		}
	}
}

// eval returns the command that runs a script on the round's keys.
func (r *renewalRound) eval(script string, args ...string) []string {
	return slices.Concat([]string{"eval", script, strconv.Itoa(renewalKeys)}, r.keys, args)
}

// extend extends all keys with a script, with the same script in a transaction that also watches a key,
// or with a transaction of plain commands. The reply has one element per key.
func (l *renewals) extend(ctx context.Context, r *renewalRound) lincheck.Reply {
	script := r.eval(`local r = {} for i, key in ipairs(KEYS) do r[i] = redis.call('EXPIRE', key, 60) end return r`)
	opening := [][]string{{"multi"}}
	var queued [][]string
	switch l.rng.IntN(3) {
	case 0:
		return l.redis.do(ctx, script...)
	case 1:
		opening = [][]string{{"watch", r.keys[renewalKeys-1]}, {"multi"}}
		queued = [][]string{script}
	default:
		for _, key := range r.keys {
			queued = append(queued, []string{"expire", key, "60"})
		}
	}
	// A new connection would execute the remaining commands outside the transaction, so stop at an error.
	for _, args := range opening {
		if reply := l.redis.do(ctx, args...); reply.Outcome != lincheck.OK {
			l.redis.close()
			return reply
		}
	}
	var pipeline []byte
	for _, args := range append(queued, []string{"exec"}) {
		pipeline = resp.AppendCommand(pipeline, args)
	}
	deadline, _ := ctx.Deadline()
	l.redis.writeRaw(deadline, pipeline)
	for range queued {
		l.redis.receive(deadline) // an error also makes EXEC fail
	}
	reply := l.redis.receive(deadline)
	if reply.Got == "nil" { // the watched key has expired, or its leader has changed
		reply.Got = array()
	}
	return reply
}

// read reads all keys, lists them, or reads the one that has just expired, several times.
func (r *renewalRound) read(ctx context.Context, u *user) {
	for range 4 {
		time.Sleep(u.upTo(4 * time.Millisecond))
		began := time.Now()
		switch u.rng.IntN(4) {
		case 0:
			r.record(began, 0, u.redis.do(ctx, append([]string{"mget"}, r.keys...)...), false)
		case 1:
			r.recordListing(began, u.redis.do(ctx, "keys", r.prefix+"*"))
		default:
			i := min(max(int(began.Sub(r.first).Milliseconds()), 0), renewalKeys-1)
			r.record(began, i, u.redis.do(ctx, "get", r.keys[i]), false)
		}
	}
}

// recordListing checks the reply to KEYS. A listing does not see its keys as of a single time, so each
// key counts as a read of its own.
func (r *renewalRound) recordListing(began time.Time, reply lincheck.Reply) {
	if reply.Outcome != lincheck.OK {
		return
	}
	listed := strings.Fields(strings.Trim(reply.Got, "[]"))
	for i, key := range r.keys {
		reply.Got = "nil"
		if slices.Contains(listed, key) {
			reply.Got = "1"
		}
		r.record(began, i, reply, false)
	}
}

// record checks the reply to a request that was sent at began. The reply has one element for each key
// from the index first on, which is 1 if the key was alive.
func (r *renewalRound) record(began time.Time, first int, reply lincheck.Reply, extends bool) {
	if reply.Outcome != lincheck.OK || strings.Contains(reply.Got, "!") {
		if strings.Contains(reply.Error, "nothing was written: the request's keys") && !r.w.disturbed {
			r.fail("a request failed because its keys were expiring: %s", reply.Error)
		}
		return
	}
	sawAlive := false
	for n, element := range strings.Fields(strings.Trim(reply.Got, "[]")) {
		i := first + n
		gone := r.goneAt[i]
		switch {
		case element == "1" && !gone.IsZero() && gone.Before(began):
			r.fail("%s has come back after a client saw it expire", r.keys[i])
		case element == "1":
			sawAlive = true
			r.extended[i] = r.extended[i] || extends
		case sawAlive:
			r.fail("a request saw %s expire before an earlier key: %s", r.keys[i], reply.Got)
		case gone.IsZero():
			r.goneAt[i] = time.Now()
		}
	}
	if extends && sawAlive && !r.extended[0] {
		r.w.countEvent("renewals: extended while keys expired")
	}
}

func (r *renewalRound) fail(format string, args ...any) {
	if r.w.skew.total() == 0 {
		r.w.fail(format, args...)
	}
}
