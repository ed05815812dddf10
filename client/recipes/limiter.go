package recipes

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Limiter limits how often something happens, in all programs together. For each key it allows Rate
// permits in Per, evenly spread, and Burst at once after a pause. It needs one request and one
// entry for each key, which disappears by itself.
//
//	limiter := recipes.Limiter{DB: db, Rate: 100, Per: time.Minute, Burst: 10}
//	wait, err := limiter.Allow(ctx, "login:"+user, 1)
//	if err == nil && wait > 0 { … } // refuse, and say when to try again
type Limiter struct {
	DB    *client.Client
	Rate  int
	Per   time.Duration
	Burst int // default: Rate
}

// limit is the generic cell rate algorithm (ITU-T I.371): the entry is the time at which all
// permits are used up, in microseconds. The server's clock counts.
const limit = `local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local used = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now) + ARGV[1] * ARGV[3]
local wait = used - ARGV[1] * ARGV[2] - now
if wait > 0 then return math.ceil(wait) end
redis.call('SET', KEYS[1], string.format('%.0f', used), 'PX', math.ceil((used - now) / 1000) + 1)
return 0`

// Allow takes n permits of a key and returns 0, or takes none and returns how long to wait before
// the next attempt. n must not exceed Burst.
func (l Limiter) Allow(ctx context.Context, key string, n int) (wait time.Duration, err error) {
	burst := cmp.Or(l.Burst, l.Rate)
	if l.Rate <= 0 || l.Per <= 0 || n <= 0 || n > burst {
		return 0, fmt.Errorf(
			"recipes: %d permits of %d, %d in %v: all must be above zero, and no more can be taken than fit",
			n, burst, l.Rate, l.Per)
	}
	interval := float64(l.Per.Microseconds()) / float64(l.Rate)
	reply, err := l.DB.Do(ctx, "EVAL", limit, 1, key, interval, burst, n)
	if err != nil {
		return 0, err
	}
	us, ok := reply.(int64)
	if !ok {
		return 0, fmt.Errorf("recipes: the limiter's script returned %v, not a number", reply)
	}
	return time.Duration(us) * time.Microsecond, nil
}

// Wait takes n permits of a key as soon as there are enough.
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
