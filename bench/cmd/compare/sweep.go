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
	"slices"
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
	for _, f := range slices.DeleteFunc(sweepFamilies(), family.needsModule) {
		for _, size := range f.sizes {
			for _, line := range f.cases {
				c := sweepCase{size: size, fill: f.fill, text: line}
				desc := fmt.Sprintf("`%s` at %s", strings.NewReplacer(" {", "", " }", "").Replace(line), size)
				r.tests = append(r.tests, test{desc: desc, load: c.load})
			}
		}
	}
	return r
}

// family is a group of cases in sweep.txt that run on the same data.
type family struct {
	sizes []string // such as 1000x16, for 1,000 elements of 16 bytes
	fill  string   // the line that creates one element
	cases []string
}

// needsModule reports whether Redis can create the family's data only with a module. The names of such
// commands contain a dot.
func (f family) needsModule() bool { return strings.Contains(f.firstCommand(), ".") }

func (f family) firstCommand() string { return strings.Fields(f.fill)[0] }

// sweepFamilies parses sweep.txt.
func sweepFamilies() (all []family) {
	text := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(sweepCases, "")
	for paragraph := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		lines := strings.Split(paragraph, "\n")
		all = append(all, family{sizes: strings.Fields(lines[0]), fill: lines[1], cases: lines[2:]})
	}
	return all
}

// sweepCase is one line of sweep.txt at one data size. It sends its own requests, because starting
// valkey-benchmark would take longer than a round.
type sweepCase struct {
	size, fill, text string
}

// load flushes the server s, creates the case's data, and returns a function that takes one
// measurement (a round) of the server's CPU time per request. Because there are hundreds of cases,
// a round is limited to 1/300 of the usual round time. With the default of 3 seconds, it ends once
// the server has used 10 ms of CPU time.
func (c sweepCase) load(ctx context.Context, b *bench, s *side) (round, error) {
	elements, valueBytes, err := parseSize(c.size)
	if err != nil {
		return nil, err
	}
	data := newDataset(elements, valueBytes)
	conn, err := s.flushAll(ctx)
	if err == nil {
		err = data.fill(conn, c.fill)
	}
	if err != nil {
		return nil, err
	}
	// Pipeline the requests so that system calls do not dominate the cost of a cheap command. The
	// pipeline grows until it takes minPipelineTime to execute.
	const minPipelineTime, maxPipeline = time.Millisecond, 64
	pipeline := 1
	measure := func() ([]sample, error) {
		var requests int
		var used time.Duration
		previous, err := s.cpuTime()
		for used < b.roundTime/300 && err == nil {
			sent, sendErr := data.send(conn, c.text, mathrand.IntN(elements), pipeline)
			now, clockErr := s.cpuTime()
			lastPipeline := now - previous
			if lastPipeline < minPipelineTime {
				pipeline = min(2*pipeline, maxPipeline)
			}
			requests += sent
			used += lastPipeline
			previous = now
			err = cmp.Or(sendErr, clockErr, ctx.Err())
		}
		return []sample{{cpu, used.Seconds() * 1e6 / float64(requests)}}, err
	}
	_, err = measure() // warm up the server
	return measure, err
}

// parseSize parses a size such as 1000x16.
func parseSize(size string) (elements, valueBytes int, err error) {
	_, err = fmt.Sscanf(size, "%dx%d", &elements, &valueBytes)
	return elements, valueBytes, err
}

// dataset holds the values of the variables in the lines of sweep.txt.
type dataset struct {
	elements int
	value    string
}

func newDataset(elements, valueBytes int) dataset {
	value := make([]byte, valueBytes)
	rand.Read(value)
	return dataset{elements: elements, value: string(value)}
}

// fill runs a line once for each element, after the commands that are to run only once.
func (d dataset) fill(conn *redis.Conn, line string) error {
	const pipeline = 500
	if once, each, found := strings.Cut(line, " | "); found {
		if _, err := d.send(conn, once, 0, 1); err != nil {
			return err
		}
		line = each
	}
	for first := 0; first < d.elements; first += pipeline {
		if _, err := d.send(conn, line, first, min(pipeline, d.elements-first)); err != nil {
			return err
		}
	}
	return nil
}

// send expands a line for n consecutive elements, sends the commands in one pipeline, and returns
// the number of commands sent. It returns an error if any reply is an error.
func (d dataset) send(conn *redis.Conn, line string, first, n int) (requests int, err error) {
	for element := first; element < first+n; element++ {
		for _, command := range d.expand(line, element, 1) {
			conn.Send(command...)
			requests++
		}
	}
	_, err = conn.AwaitReplies(requests)
	return requests, err
}

// expand returns the commands of a line for an element. The arguments in braces appear width times,
// for consecutive elements.
func (d dataset) expand(line string, element, width int) (commands [][]string) {
	for text := range strings.SplitSeq(line, " ; ") {
		before, rest, _ := strings.Cut(strings.ReplaceAll(text, "$w", strconv.Itoa(width)), " { ")
		repeated, after, _ := strings.Cut(rest, " }")
		command := d.appendWords(nil, before, element)
		for i := 0; i < width && repeated != ""; i++ {
			command = d.appendWords(command, repeated, element+i)
		}
		commands = append(commands, d.appendWords(command, after, element))
	}
	return commands
}

// appendWords appends the words of text to command, and replaces the variables in them.
func (d dataset) appendWords(command []string, text string, element int) []string {
	variable := func(name string) string {
		switch name {
		case "v":
			return d.value
		case "i":
			return strconv.Itoa(element % d.elements)
		case "r":
			return strconv.Itoa(mathrand.IntN(d.elements))
		case "m":
			return strconv.Itoa(d.elements / 2)
		}
		return strconv.Itoa(d.elements)
	}
	for word := range strings.FieldsSeq(text) {
		command = append(command, os.Expand(word, variable))
	}
	return command
}
