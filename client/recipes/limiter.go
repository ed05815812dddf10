package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Limiter is a rate limiter that is shared by all processes that use the same key. For each key, it
// grants Rate permits in every period of length Per, evenly spaced. After an idle period, it grants
// up to Burst permits immediately.
//
// Each check is a single request. The state for a key is a single entry, which expires
// automatically.
//
//	limiter := recipes.Limiter{DB: db, Rate: 100, Per: time.Minute, Burst: 10}
//	wait, err := limiter.Allow(ctx, "login:"+user, 1)
//	if err == nil && wait > 0 { … } // reject, and tell the user when to retry
type Limiter struct {
	DB    *client.Client
	Rate  int
	Per   time.Duration
	Burst int // defaults to Rate
}

// gcraScript implements the generic cell rate algorithm (ITU-T I.371). The entry stores the time,
// in microseconds, by which all permits granted so far will have been replenished. The script uses
// the server's clock, so the clients' clocks do not need to agree.
//
// ARGV[1] is the interval between permits in microseconds, ARGV[2] is the burst size, and ARGV[3]
// is the number of permits requested. The variable "used" is the time that would be stored if the
// request were granted. It may be at most one burst of intervals in the future; any excess is the
// time that the caller has to wait. If that time is at most ARGV[4], the permits are reserved. The
// entry expires just after the stored time, when it is equivalent to a missing entry.
const gcraScript = `local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local used = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now) + ARGV[1] * ARGV[3]
local wait = math.max(math.ceil(used - ARGV[1] * ARGV[2] - now), 0)
if wait > tonumber(ARGV[4]) then return wait end
redis.call('SET', KEYS[1], string.format('%.0f', used), 'PX', math.ceil((used - now) / 1000) + 1)
return wait`

// Allow tries to acquire n permits for key. It returns 0 if they were granted. Otherwise it
// consumes no permits and returns how long to wait before trying again. It returns an error that
// matches [client.ErrInvalidArgument] unless Rate and Per are positive and n is between 1 and Burst.
func (l Limiter) Allow(ctx context.Context, key string, n int) (wait time.Duration, err error) {
	return l.reserve(ctx, key, n, 0)
}

// reserve returns the time until n permits are available, and consumes them if that time is at most
// horizon, which must be a whole number of microseconds.
func (l Limiter) reserve(ctx context.Context, key string, n int, horizon time.Duration) (time.Duration, error) {
	burst := cmp.Or(l.Burst, l.Rate)
	if l.Rate <= 0 || l.Per <= 0 || n <= 0 || n > burst {
		return 0, fmt.Errorf(
			"recipes: invalid limiter request (n %d, Burst %d, Rate %d, Per %v): all values must be "+
				"positive and n must not exceed Burst: %w",
			n, burst, l.Rate, l.Per, client.ErrInvalidArgument)
	}
	interval := float64(l.Per.Microseconds()) / float64(l.Rate)
	reply, err := eval(ctx, l.DB, gcraScript, 1, key, interval, burst, n, horizon.Microseconds())
	if err != nil {
		return 0, err
	}
	waitMicros, ok := reply.(int64)
	if !ok {
		return 0, fmt.Errorf("recipes: rate limiter script returned %v, expected an integer", reply)
	}
	return time.Duration(waitMicros) * time.Microsecond, nil
}

// maxReservation is how far ahead Wait reserves permits. A caller that crashes or is canceled wastes
// its reservation, so a longer time would let departed callers delay the others for longer.
//
// A caller that has not waited for its turn may reserve only half as far ahead. Otherwise, new
// callers could take every permit just before the one whose turn it is.
const maxReservation = time.Second

// Wait blocks until it has acquired n permits for key. It keeps waiting through any outage, and
// fails only if ctx is done or the error is permanent. If ctx is canceled in the last second of the
// wait, the permits are consumed anyway.
func (l Limiter) Wait(ctx context.Context, key string, n int) error {
	wait, err := l.awaitReservation(ctx, key, n)
	if err == nil && wait > 0 && !timeutil.Sleep(ctx, wait) {
		return ctx.Err()
	}
	return err
}

// awaitReservation blocks until it has reserved n permits, and returns the time until they are due.
func (l Limiter) awaitReservation(ctx context.Context, key string, n int) (time.Duration, error) {
	var pause backoff.Pause
	for queued := false; ; {
		horizon := maxReservation / 2
		if queued {
			horizon = maxReservation
		}
		if deadline, ok := ctx.Deadline(); ok {
			horizon = min(horizon, max(time.Until(deadline), 0)).Truncate(time.Microsecond)
		}
		wait, err := l.reserve(ctx, key, n, horizon)
		switch {
		case isTemporary(err):
			pause.Sleep(ctx, retryBackoff)
		case err != nil || wait <= horizon:
			return wait, err
		case !queued:
			// Take turns, so that the waiters do not all ask for each permit. The limit holds
			// without the lock, so an error does not matter.
			queued = true
			turn, err := Acquire(ctx, l.DB, keyPrefix(key, "limiter")+"turn", Options{TTL: 3 * time.Second})
			if err == nil {
				defer turn.Release()
			}
		default:
			timeutil.Sleep(ctx, wait-horizon*3/4)
		}
		if ctx.Err() != nil {
			return 0, errors.Join(ctx.Err(), err)
		}
	}
}
