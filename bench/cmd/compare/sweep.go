package main

import (
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// sweepCases holds the benchmark cases of the sweep. The format is documented at the top of
// sweep.txt.
//
//go:embed sweep.txt
var sweepCases string

// sweepRow returns the sweep, a group of benchmarks (a row) that runs many commands at several data
// sizes, on both VegaDB and Redis. Its purpose is to find performance cliffs, where a command is
// much more expensive than in Redis.
func sweepRow() row {
	r := row{name: "sweep", onlyRedis: true, ranked: true, roundTime: 100 * time.Millisecond}
	text := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(sweepCases, "")
	// Blank lines separate the families of cases. A family's first line lists its data sizes, such
	// as 1000x16 for 1,000 elements of 16 bytes. The second line creates the data, and each
	// remaining line is a case.
	for family := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		lines := strings.Split(family, "\n")
		for size := range strings.FieldsSeq(lines[0]) {
			for _, line := range lines[2:] {
				c := sweepCase{size: size, fill: lines[1], text: line}
				r.tests = append(r.tests, test{desc: fmt.Sprintf("`%s` at %s", line, size), load: c.load})
			}
		}
	}
	return r
}

// sweepCase is one line of sweep.txt at one data size. It sends its own requests, because starting
// valkey-benchmark would take longer than a round.
type sweepCase struct {
	size, fill, text string

	conn     *redis.Conn
	elements int
	value    string
}

// load flushes the server s, creates the case's data, and returns a function that takes one
// measurement (a round) of the server's CPU time per request. Because there are hundreds of cases,
// a round is limited to 1/300 of the usual round time. With the default of 3 seconds, it ends once
// the server has used 10 ms of CPU time.
func (c sweepCase) load(ctx context.Context, b *bench, s *side) (_ round, err error) {
	var size int
	if _, err := fmt.Sscanf(c.size, "%dx%d", &c.elements, &size); err != nil {
		return nil, err
	}
	value := make([]byte, size)
	rand.Read(value)
	c.value = string(value)
	c.conn, err = s.flushAll(ctx)
	if err != nil {
		return nil, err
	}
	for first := 0; first < c.elements; first += 100 {
		if _, err := c.send(c.fill, first, min(100, c.elements-first)); err != nil {
			return nil, err
		}
	}
	// Pipeline the requests so that system calls do not dominate the cost of a cheap command. The
	// pipeline grows until it takes a millisecond to execute.
	pipeline := 1
	measure := func() ([]sample, error) {
		var requests int
		var used time.Duration
		start, err := s.cpuTime()
		for used < b.roundTime/300 && err == nil {
			sent, sendErr := c.send(c.text, mathrand.IntN(c.elements), pipeline)
			now, clockErr := s.cpuTime()
			// now-start-used is the CPU time of the last pipeline alone.
			if now-start-used < time.Millisecond {
				pipeline = min(2*pipeline, 64)
			}
			requests += sent
			used = now - start
			err = cmp.Or(sendErr, clockErr, ctx.Err())
		}
		return []sample{{cpu, used.Seconds() * 1e6 / float64(requests)}}, err
	}
	_, err = measure() // warm up the server
	return measure, err
}

// send expands a line for n consecutive elements, sends the commands in one pipeline, and returns
// the number of commands sent. It returns an error if any reply is an error.
func (c sweepCase) send(line string, first, n int) (requests int, err error) {
	element := first
	// $v is the value, $i is the current element's index, $r is a random index and $m is the middle
	// index. Any other variable is the number of elements.
	variable := func(name string) string {
		switch name {
		case "v":
			return c.value
		case "i":
			return strconv.Itoa(element % c.elements)
		case "r":
			return strconv.Itoa(mathrand.IntN(c.elements))
		case "m":
			return strconv.Itoa(c.elements / 2)
		}
		return strconv.Itoa(c.elements)
	}
	for ; element < first+n; element++ {
		for command := range strings.SplitSeq(line, " ; ") {
			words := strings.Fields(command)
			for i, word := range words {
				words[i] = os.Expand(word, variable)
			}
			c.conn.Send(words...)
			requests++
		}
	}
	_, err = c.conn.AwaitReplies(requests)
	return requests, err
}
