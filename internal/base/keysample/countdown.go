package keysample

import (
	"math"
	"math/rand/v2"
)

// A Countdown decides which of one goroutine's requests are sampled. Most requests only pass through
// [Sampler.Skips]. Drawing the distance to the next sample is much cheaper than a random decision for
// each request.
//
// It keeps two distances, because the statistics count different things:
//
//   - Splits count whole requests, all the time. A sample stands for exactly the requests that were
//     skipped before it; see [Countdown.Due].
//   - Hot keys count commands, and only while somebody is watching. Each command is chosen
//     independently, so that a large batch or a short connection is represented fairly; see
//     [Sampler.Choose].
//
// A Countdown is not safe for concurrent use. The zero value samples the next request.
type Countdown struct {
	requests int64 // left to skip
	skipped  int64 // the value of requests after the last sample

	commands int    // left to skip
	ratio    uint32 // the Sampler's ratio for which commands was drawn
}

// Skips counts down a request with the given number of commands, if it is certain that no statistic
// samples it. Otherwise, the caller must call Due, and Choose for each command. Skips is kept small
// so that the compiler inlines it.
func (s *Sampler) Skips(c *Countdown, commands int) bool {
	if c.requests == 0 || commands > c.commands || s.ratio.Load() != c.ratio {
		return false
	}
	c.requests--
	c.commands -= commands
	return true
}

// IsNext reports whether the next call to Due will return true, so that the caller can time the
// request.
func (c *Countdown) IsNext() bool { return c.requests == 0 }

// Due counts down a request, and reports whether it is sampled for splits. It keeps returning true
// until SkipRequests is called.
func (c *Countdown) Due() bool {
	if c.requests == 0 {
		return true
	}
	c.requests--
	return false
}

// Weight returns the number of requests that the due request stands for, including itself.
func (c *Countdown) Weight() int64 { return c.skipped + 1 }

// SkipRequests makes Due skip the next n requests.
func (c *Countdown) SkipRequests(n int64) {
	c.requests = n
	c.skipped = n
}

// Choose counts down a command. It returns the number of commands that it stands for among the hot
// keys, or 0 if the command is not sampled.
func (s *Sampler) Choose(c *Countdown) (weight float64) {
	ratio := s.ratio.Load()
	if ratio == 0 {
		c.ratio = 0
		c.commands = math.MaxInt
		return 0
	}
	if ratio != c.ratio {
		c.drawCommands(ratio)
	}
	if c.commands > 0 {
		c.commands--
		return 0
	}
	c.drawCommands(ratio)
	return float64(ratio)
}

// drawCommands draws from the geometric distribution, so that every command is sampled independently
// with a probability of 1/ratio, even if the commands follow a pattern.
func (c *Countdown) drawCommands(ratio uint32) {
	c.ratio = ratio
	c.commands = int(rand.ExpFloat64() / -math.Log1p(-1/float64(ratio)))
}
