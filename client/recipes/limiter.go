package recipes

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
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
// time that the caller has to wait. The entry expires just after the stored time, when it is
// equivalent to a missing entry.
const gcraScript = `local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local used = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now) + ARGV[1] * ARGV[3]
local wait = used - ARGV[1] * ARGV[2] - now
if wait > 0 then return math.ceil(wait) end
redis.call('SET', KEYS[1], string.format('%.0f', used), 'PX', math.ceil((used - now) / 1000) + 1)
return 0`

// Allow tries to acquire n permits for key. It returns 0 if they were granted. Otherwise it
// consumes no permits and returns how long to wait before trying again. n must not exceed Burst.
func (l Limiter) Allow(ctx context.Context, key string, n int) (wait time.Duration, err error) {
	burst := cmp.Or(l.Burst, l.Rate)
	if l.Rate <= 0 || l.Per <= 0 || n <= 0 || n > burst {
		return 0, fmt.Errorf(
			"recipes: invalid limiter request (n %d, Burst %d, Rate %d, Per %v): all values must be "+
				"positive and n must not exceed Burst",
			n, burst, l.Rate, l.Per)
	}
	interval := float64(l.Per.Microseconds()) / float64(l.Rate)
	reply, err := l.DB.Do(ctx, "EVAL", gcraScript, 1, key, interval, burst, n)
	if err != nil {
		return 0, err
	}
	waitMicros, ok := reply.(int64)
	if !ok {
		return 0, fmt.Errorf("recipes: rate limiter script returned %v, expected an integer", reply)
	}
	return time.Duration(waitMicros) * time.Microsecond, nil
}

// Wait blocks until it has acquired n permits for key, or until ctx is done.
func (l Limiter) Wait(ctx context.Context, key string, n int) error {
	for {
		wait, err := l.Allow(ctx, key, n)
		if err != nil || wait == 0 {
			return err
		}
		if !timeutil.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}
