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

// sweepCases starts with a description of its format.
//
//go:embed sweep.txt
var sweepCases string

// sweepRow looks for cliffs: commands that cost much more than in Redis at some size of their data.
func sweepRow() row {
	r := row{name: "sweep", onlyRedis: true, ranked: true}
	text := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(sweepCases, "")
	for family := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		lines := strings.Split(family, "\n")
		for size := range strings.FieldsSeq(lines[0]) {
			for _, line := range lines[2:] {
				c := sweepCase{size: size, fill: lines[1], text: line}
				r.tests = append(r.tests, test{work: fmt.Sprintf("`%s` at %s", line, size), load: c.load})
			}
		}
	}
	return r
}

// sweepCase is a line of sweep.txt at one size. It does not use valkey-benchmark, whose start would
// take longer than a round.
type sweepCase struct {
	size, fill, text string

	conn     *redis.Conn
	elements int
	value    string
}

// load creates the data in an empty server. There are hundreds of cases, so a round is short: it ends
// when the server has used 10 ms, unless --each is given.
func (c sweepCase) load(ctx context.Context, b *bench, s *side) (_ round, err error) {
	var size int
	if _, err := fmt.Sscanf(c.size, "%dx%d", &c.elements, &size); err != nil {
		return nil, err
	}
	value := make([]byte, size)
	rand.Read(value)
	c.value = string(value)
	if c.conn, err = s.emptied(ctx); err != nil {
		return nil, err
	}
	for first := 0; first < c.elements; first += 100 {
		if _, err := c.send(c.fill, first, min(100, c.elements-first)); err != nil {
			return nil, err
		}
	}
	// A pipeline keeps the system calls from hiding a command's cost. It grows until it takes a millisecond.
	pipeline := 1
	measure := func() ([]sample, error) {
		var requests int
		var used time.Duration
		start, err := s.cpuTime()
		for used < b.each/300 && err == nil {
			sent, sendErr := c.send(c.text, mathrand.IntN(c.elements), pipeline)
			now, clockErr := s.cpuTime()
			if now-start-used < time.Millisecond {
				pipeline = min(2*pipeline, 64)
			}
			requests += sent
			used = now - start
			err = cmp.Or(sendErr, clockErr, ctx.Err())
		}
		return []sample{{cpu, used.Seconds() * 1e6 / float64(requests)}}, err
	}
	_, err = measure() // warms the server up
	return measure, err
}

// send sends a line for n elements in one pipeline, and returns the number of commands. An error reply
// is an error.
func (c sweepCase) send(line string, first, n int) (requests int, err error) {
	element := first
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
	_, err = c.conn.Answers(requests)
	return requests, err
}
