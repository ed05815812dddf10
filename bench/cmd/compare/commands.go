package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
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
	var requests int
	for trial := 4 * inFlight; ; trial *= 3 {
		perSecond, err := c.send(ctx, b, s, trial)
		if err != nil {
			return nil, err
		}
		// The rate is infinite if the run has taken less than a millisecond.
		if wanted := perSecond * b.each.Seconds(); float64(trial) >= wanted/10 {
			requests = (int(wanted)/inFlight + 1) * inFlight
			break
		}
	}
	return s.withCPU(func() (int64, float64, error) {
		perSecond, err := c.send(ctx, b, s, requests)
		return int64(requests), perSecond, err
	}), nil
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

// send runs valkey-benchmark once, and returns the requests per second.
func (c commands) send(ctx context.Context, b *bench, s *side, requests int, flags ...string) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, b.each+5*time.Minute)
	defer cancel()
	program := []string{valkeyRelease.folder(b.dir) + "/bin/valkey-benchmark"}
	args := fmt.Sprintf("-u redis://%s -c %d -P %d -n %d -r %d -d %d --csv -- %s",
		s.addrs[c.port], c.connections, c.pipeline, requests, c.numbers, cmp.Or(c.size, valueBytes), c.text)
	out, err := output(ctx, slices.Concat(program, flags, strings.Fields(args))...)
	if err != nil {
		return 0, err
	}
	// The last line is "command","requests per second", and then the latencies.
	fields := strings.Split(out[strings.LastIndexByte(out, '\n')+1:], `","`)
	if len(fields) < 3 {
		return 0, fmt.Errorf("valkey-benchmark has printed no rate:\n%s", out)
	}
	return strconv.ParseFloat(fields[1], 64)
}
