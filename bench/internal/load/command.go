package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Template makes RESP requests that differ by numbers. It is written as in redis-cli, with several
// commands separated by line ends. The words may contain
//
//	{id}     a number, twelve digits       HGET big field:{id}
//	{n}      the same number, as short as it is
//	{n+9}    the same number and 9
//	{m}      a second, random number       ZADD big {m} member:{id}
type Template struct {
	commands [][]word
}

type word struct {
	before, after string // around the placeholder
	kind          byte   // 0: none
	plus          uint64
}

// ParseTemplate reads a template.
func ParseTemplate(text string) (t Template, err error) {
	for line := range strings.Lines(text) {
		var command []word
		for w := range strings.FieldsSeq(line) {
			before, rest, found := strings.Cut(w, "{")
			if !found {
				command = append(command, word{before: w})
				continue
			}
			name, after, _ := strings.Cut(rest, "}")
			name, plus, _ := strings.Cut(name, "+")
			if name != "id" && name != "n" && name != "m" {
				return t, fmt.Errorf("%q: there is no placeholder {%s}", w, name)
			}
			next := word{before: before, after: after, kind: name[0]}
			if plus != "" {
				next.plus, err = strconv.ParseUint(plus, 10, 64)
				if err != nil {
					return t, fmt.Errorf("%q: %w", w, err)
				}
			}
			command = append(command, next)
		}
		t.commands = append(t.commands, command)
	}
	return t, nil
}

// Commands is the number of commands, which is the number of replies.
func (t Template) Commands() int { return len(t.commands) }

// Append appends the request with these numbers.
func (t Template) Append(dst []byte, n, m uint64) []byte {
	var scratch [128]byte
	for _, command := range t.commands {
		dst = append(dst, '*')
		dst = strconv.AppendInt(dst, int64(len(command)), 10)
		dst = append(dst, "\r\n"...)
		for _, w := range command {
			arg := append(scratch[:0], w.before...)
			switch w.kind {
			case 'i':
				arg = appendDigits(arg, n+w.plus)
			case 'n':
				arg = strconv.AppendUint(arg, n+w.plus, 10)
			case 'm':
				arg = strconv.AppendUint(arg, m+w.plus, 10)
			}
			dst = appendBulk(dst, append(arg, w.after...))
		}
	}
	return dst
}

// Repeat runs a template over some connections, each with a batch of requests in flight.
type Repeat struct {
	Addr        string
	Request     Template
	Connections int
	Pipeline    int
	Numbers     uint64 // each number below this is used, in a scattered order
	Times       uint64 // so many times
	// For, if it is not 0, ends the run early: no batch begins after this time.
	For time.Duration
}

// Run returns the number of requests and the time that they took. An error reply ends the run.
func (r Repeat) Run(ctx context.Context) (ops int64, took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	var next atomic.Uint64
	total := r.Numbers * r.Times
	begin := time.Now()
	err = parallel(r.Connections, func(worker int) error {
		pipe, err := Dial(ctx, r.Addr, RESP)
		if err != nil {
			return err
		}
		defer pipe.Close()
		rng := rand.New(rand.NewPCG(3, uint64(worker)))
		for r.For == 0 || time.Since(begin) < r.For {
			end := next.Add(uint64(r.Pipeline))
			first := end - uint64(r.Pipeline)
			if first >= total {
				return nil
			}
			for i := first; i < min(end, total); i++ {
				pipe.Send(r.Request, scattered(i%r.Numbers, r.Numbers), rng.Uint64N(r.Numbers))
			}
			if err := pipe.Flush(); err != nil {
				return err
			}
		}
		return nil
	})
	return int64(min(next.Load(), total)), time.Since(begin), err
}

// scattered is a permutation of the numbers below n, if n is no multiple of the prime.
func scattered(i, n uint64) uint64 { return i * 2_654_435_761 % n }
