package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// form is the way in which a case of sweep.txt becomes one large request.
type form string

const (
	alone    form = "alone"       // the case's commands, once, with the arguments in braces repeated
	inMulti  form = "in MULTI"    // one transaction that repeats the case
	inScript form = "in a script" // one script that repeats the case
)

// replayScript runs the commands in ARGV, each of which is preceded by its number of words. Like a
// transaction, it continues after an error. It returns the distinct errors.
const replayScript = `
local errors, seen, i = {}, {}, 1
while i <= #ARGV do
  local last = i + tonumber(ARGV[i])
  local reply = redis.pcall(unpack(ARGV, i + 1, last))
  if type(reply) == 'table' and reply.err and not seen[reply.err] then
    seen[reply.err] = true
    errors[#errors + 1] = reply
  end
  i = last + 1
end
return errors`

// largeRequest is a case of sweep.txt in one form. Its scale is not yet known.
type largeRequest struct {
	family family
	line   string
	form   form
}

func (r largeRequest) String() string {
	return fmt.Sprintf("`%s` after `%s`, %s", r.line, r.family.fill, r.form)
}

// largeRequests returns every case of sweep.txt in each form that both servers allow.
func largeRequests() (all []largeRequest) {
	for _, f := range sweepFamilies() {
		for _, line := range f.cases {
			all = append(all, largeRequest{f, line, alone})
			if strings.HasPrefix(line, "FT.") {
				continue // see "Differences from Redis" in docs/search.md
			}
			all = append(all, largeRequest{f, line, inMulti})
			if !strings.Contains(line, "EVAL ") {
				all = append(all, largeRequest{f, line, inScript})
			}
		}
	}
	return all
}

// trial is a request at a particular scale, together with the data that it needs.
type trial struct {
	largeRequest
	scale    int
	data     dataset
	encoded  []byte
	commands int // the number of commands in encoded

	// The remaining fields are the results on the reference server, which is normally Redis.
	reference  string
	redisTime  time.Duration
	replyBytes int
	// missingKeyErrors holds the errors that the case returns if its keys do not exist.
	missingKeyErrors []string
}

func (t *trial) String() string {
	return fmt.Sprintf("scale %d, data %dx%d; %s %v CPU",
		t.scale, t.data.elements, len(t.data.value), t.reference, t.redisTime.Round(time.Millisecond/10))
}

// hasOneElement reports whether the sizes of the family differ only in the size of the value.
func (f family) hasOneElement() bool { return strings.HasPrefix(f.sizes[len(f.sizes)-1], "1x") }

// at builds the request at a scale. The scale is the number of elements, and the request repeats
// the case, or its arguments in braces, once for each. In a family with only one element, a case
// that is sent alone uses the scale as the size of the value, and the other forms repeat the case
// on the family's largest value.
func (r largeRequest) at(scale int) (*trial, error) {
	t := &trial{largeRequest: r, scale: scale}
	_, smallest, firstErr := parseSize(r.family.sizes[0])
	_, largest, lastErr := parseSize(r.family.sizes[len(r.family.sizes)-1])
	switch {
	case !r.family.hasOneElement():
		t.data = newDataset(scale, smallest)
	case r.form == alone:
		t.data = newDataset(1, scale)
	default:
		t.data = newDataset(1, largest)
	}
	for _, command := range t.build() {
		t.encoded = resp.AppendCommand(t.encoded, command)
		t.commands++
	}
	return t, cmp.Or(firstErr, lastErr)
}

// build returns the commands to send.
func (t *trial) build() [][]string {
	if t.form == alone {
		return t.data.expand(t.line, 0, t.data.elements)
	}
	var commands [][]string
	for element := range t.scale {
		commands = append(commands, t.data.expand(t.line, element, 1)...)
	}
	commands = slices.DeleteFunc(commands, func(c []string) bool { return c[0] == "MULTI" || c[0] == "EXEC" })
	if t.form == inMulti {
		return slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
	}
	eval := []string{"EVAL", replayScript, "0"}
	for _, command := range commands {
		eval = append(eval, strconv.Itoa(len(command)))
		eval = append(eval, command...)
	}
	return [][]string{eval}
}

// send sends the request and reads its replies. It returns their approximate size, and the distinct
// errors in them, including those inside the reply to EXEC or EVAL.
func (t *trial) send(conn *redis.Conn) (replyBytes int, rejections []string, err error) {
	if err := conn.StartTimeout(); err != nil {
		return 0, nil, err
	}
	// Read while writing, because the server may stop reading until its replies are consumed.
	written := make(chan error, 1)
	go func() {
		_, err := conn.Write(t.encoded)
		written <- err
	}()
	const framingBytes = 8
	var reply resp.Reply
	for left := t.commands; left > 0; left-- {
		if err := conn.ReplyReader.Read(&reply); err != nil {
			return 0, rejections, errors.Join(err, conn.Close()) // closing ends the write
		}
		left += reply.Following()
		replyBytes += framingBytes + len(reply.Bulk)
		if reply.Err() != nil && !slices.Contains(rejections, string(reply.Bulk)) {
			rejections = append(rejections, string(reply.Bulk))
		}
	}
	return replyBytes, rejections, <-written
}

// A request stops growing at these sizes, even if Redis needs less than the budget. The sizes keep
// it within the default max-value-bytes and output-limit, and within the memory of a laptop. They
// shrink with a budget of less than a second.
const (
	maxElements     = 2_000_000
	maxValueBytes   = 24 << 20
	maxTrafficBytes = 128 << 20 // for the request and its reply together
)

// maxRepetitions holds the cases that a transaction or script can repeat only so many times. They are
// among the exceptions under "Large requests" in docs/redis-compatibility.md, and are checked up to
// the figures on that page. The map must not be modified.
var maxRepetitions = map[string]int{
	"RANDOMKEY": 100_000,
	"PFCOUNT a": 160_000,
	"COPY a c REPLACE ; PFADD c y$r ; PFADD c z$r": 240_000, // copies 3 GB
}

var (
	errConstantCost = errors.New("its cost does not grow with the data")
	errRejected     = errors.New("the server returned an error")
)

// grow returns the largest trial that it finds Redis to finish within the budget. The search ends
// once the request uses three quarters of the budget, or of one of the maximum sizes.
func (r largeRequest) grow(ctx context.Context, reference *side, budget time.Duration) (*trial, error) {
	const maxSteps, maxFactor = 30, 4
	var best *trial
	lastScale, lastShare := 0, 0.0
	for scale, step := 1, 0; scale > 0 && step < maxSteps; step++ {
		t, err := r.at(scale)
		if err != nil {
			return nil, err
		}
		share, err := t.measure(ctx, reference, budget)
		if errors.Is(err, errRejected) && best != nil {
			log.Printf("%s: Redis rejects scale %d: %v", r, scale, err)
			break
		}
		if err != nil {
			return nil, err
		}
		// Visiting an element takes more than a few nanoseconds.
		if t.data.elements >= 1<<14 && t.redisTime < 5*time.Duration(t.data.elements) {
			return nil, errConstantCost
		}
		// A single command with a large value may exceed the sizes of a small budget.
		fits := share <= 1 || (scale == 1 && t.redisTime <= budget)
		if fits && (best == nil || scale > best.scale) {
			best = t
		}
		if share >= 0.75 && share <= 1 {
			break
		}
		// The cost is between linear and quadratic in the scale. Estimate the exponent from the
		// last two steps, and aim a little below the budget.
		exponent := 2.0
		if lastScale > 0 {
			exponent = math.Log(share/lastShare) / math.Log(float64(scale)/float64(lastScale))
			exponent = min(max(exponent, 1), 2)
		}
		lastScale, lastShare = scale, share
		scale = int(float64(scale) * min(math.Pow(0.9/share, 1/exponent), maxFactor))
		if scale == lastScale {
			break
		}
	}
	if best == nil {
		return nil, errors.New("even the smallest request exceeds --budget")
	}
	return best, best.findMissingKeyErrors(ctx, reference)
}

// measure runs the trial on Redis and sets redisTime. It returns the largest share that the trial
// uses of the budget or of a maximum size.
func (t *trial) measure(ctx context.Context, reference *side, budget time.Duration) (share float64, err error) {
	conn, err := reference.flushAll(ctx)
	if err == nil {
		err = t.data.fill(conn, t.family.fill)
	}
	if _, rejected := errors.AsType[resp.ServerError](err); rejected {
		return 0, fmt.Errorf("%w: %w", errRejected, err)
	}
	if err != nil {
		return 0, err
	}
	before, beforeErr := reference.cpuTime()
	replyBytes, rejections, err := t.send(conn)
	after, afterErr := reference.cpuTime()
	if err := cmp.Or(err, beforeErr, afterErr, rejectionError(rejections)); err != nil {
		return 0, err
	}
	t.reference = reference.name
	t.redisTime = after - before
	t.replyBytes = replyBytes
	sizeShare := max(float64(t.data.elements)/maxElements, float64(len(t.encoded)+replyBytes)/maxTrafficBytes)
	if t.form == alone {
		sizeShare = max(sizeShare, float64(len(t.data.value))/maxValueBytes)
	} else if limit, ok := maxRepetitions[t.line]; ok {
		sizeShare = max(sizeShare, float64(t.scale)/float64(limit))
	}
	return max(t.redisTime.Seconds()/budget.Seconds(), sizeShare/min(budget.Seconds(), 1)), nil
}

// findMissingKeyErrors runs each of the case's commands on an empty Redis.
func (t *trial) findMissingKeyErrors(ctx context.Context, reference *side) error {
	for _, command := range t.data.expand(t.line, 0, 1) {
		if command[0] == "MULTI" || command[0] == "EXEC" || command[0] == "BRPOP" {
			continue
		}
		_, err := reference.flushAll(ctx)
		if err == nil {
			_, err = reference.do(ctx, command...)
		}
		if rejection, ok := errors.AsType[resp.ServerError](err); ok {
			t.missingKeyErrors = append(t.missingKeyErrors, string(rejection))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// rejectionError returns an error that quotes the first few error replies, or nil if there are none.
func rejectionError(rejections []string) error {
	if len(rejections) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %q", errRejected, rejections[:min(len(rejections), 3)])
}
