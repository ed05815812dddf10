package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// commands is load from valkey-benchmark, the fastest generator of its kind. An error reply ends it.
type commands struct {
	// text has the commands, with " ; " between them. __rand_int__ is a random number of twelve digits, and
	// __data__ a value. With a script, text follows "EVALSHA sha 1".
	text    string
	script  string
	fill    string // a command that runs first, once with each number
	numbers int    // how many different numbers there are; 0: 1,000
	size    int    // of a value, in bytes; 0: valueBytes

	connections, pipeline int
	port                  port
	latency               bool // the rounds also return the median and p99
}

const valueBytes = 64

// load is the load of a test.
func (c commands) load(ctx context.Context, b *bench, s *side) (round, error) {
	c.numbers = b.scaled(cmp.Or(c.numbers, 1000))
	if err := c.prepare(ctx, b, s); err != nil {
		return nil, err
	}
	if c.script != "" {
		sha, err := s.do(ctx, "SCRIPT", "LOAD", c.script)
		if err != nil {
			return nil, err
		}
		c.text = fmt.Sprintf("EVALSHA %s 1 %s", sha.Bulk, c.text)
	}
	// Short runs warm the server up, and find the number of requests that take the time of a round.
	inFlight := c.connections * c.pipeline * c.count()
	var last timing
	for trial := 4 * inFlight; ; trial *= 3 {
		var err error
		if last, err = c.send(ctx, b, s, trial); err != nil {
			return nil, err
		}
		// The rate is infinite if the run has taken less than a millisecond.
		if float64(trial) >= last.perSecond*b.each.Seconds()/10 {
			break
		}
	}
	measure := s.withCPU(func() (int64, float64, error) {
		// Each round corrects the number, so that a pause during the trial does not shorten them all.
		requests := (int(last.perSecond*b.each.Seconds())/inFlight + 1) * inFlight
		var err error
		last, err = c.send(ctx, b, s, requests)
		if math.IsInf(last.perSecond, 0) {
			err = errors.New("a round took less than a millisecond: raise --each")
		}
		return int64(requests), last.perSecond, err
	})
	return func() ([]sample, error) {
		samples, err := measure()
		if c.latency {
			samples = append(samples, sample{medianLatency, last.median}, sample{tailLatency, last.p99})
		}
		return samples, err
	}, nil
}

// count returns the number of commands in the text.
func (c commands) count() int { return 1 + strings.Count(c.text, " ; ") }

// prepare runs the fill command, if there is one.
func (c commands) prepare(ctx context.Context, b *bench, s *side) error {
	if c.fill == "" {
		return nil
	}
	c.text = c.fill
	c.connections = 1
	c.pipeline = min(c.numbers, 100)
	_, err := c.send(ctx, b, s, c.numbers*c.count(), "--sequential")
	return err
}

// step is a fixed number of requests.
type step struct {
	commands
	requests int
}

// inTurn returns a load that repeats some steps until the time of a round is over. It measures only CPU
// time, because a rate would include the start of valkey-benchmark for each step.
func inTurn(steps ...step) load {
	return func(ctx context.Context, b *bench, s *side) (round, error) {
		for _, step := range steps {
			if err := step.prepare(ctx, b, s); err != nil {
				return nil, err
			}
		}
		measure := onlyCPU(s.withCPU(func() (requests int64, _ float64, err error) {
			for start := time.Now(); time.Since(start) < b.each; {
				for _, step := range steps {
					if _, err := step.send(ctx, b, s, step.requests); err != nil {
						return 0, 0, err
					}
					requests += int64(step.requests)
				}
			}
			return requests, 0, nil
		}))
		_, err := measure() // warms the server up
		return measure, err
	}
}

// timing is the result of valkey-benchmark. The latencies are in milliseconds.
type timing struct{ perSecond, median, p99 float64 }

// send runs valkey-benchmark once.
func (c commands) send(ctx context.Context, b *bench, s *side, requests int, flags ...string) (timing, error) {
	ctx, cancel := context.WithTimeout(ctx, b.each+5*time.Minute)
	defer cancel()
	program := []string{valkeyRelease.folder(b.dir) + "/bin/valkey-benchmark"}
	args := fmt.Sprintf("-u redis://%s -c %d -P %d -n %d -r %d -d %d --csv -- %s",
		s.addrs[c.port], c.connections, c.pipeline, requests, c.numbers, cmp.Or(c.size, valueBytes), c.text)
	out, err := output(ctx, slices.Concat(program, flags, strings.Fields(args))...)
	if err != nil {
		return timing{}, err
	}
	// The last line is "command","requests per second","mean","min","p50","p95","p99","max".
	fields := strings.Split(out[strings.LastIndexByte(out, '\n')+1:], `","`)
	if len(fields) != 8 {
		return timing{}, fmt.Errorf("valkey-benchmark has printed no rate:\n%s", out)
	}
	var t timing
	_, err = fmt.Sscan(fields[1]+" "+fields[4]+" "+fields[6], &t.perSecond, &t.median, &t.p99)
	return t, err
}
