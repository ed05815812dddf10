package checker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// A Caller is one client of a Transactions workload. It sends random requests and records their
// outcomes, which are later checked for strict serializability. Each transaction is a list of steps
// (reads and appends) that is sent in one of several forms, such as MULTI/EXEC or a script (see
// forms.go).
//
// A Caller sends one request at a time and must be used by a single goroutine.
type Caller struct {
	w      *Transactions
	number int
	rng    *rand.Rand
	db     *client.Client // nil if the caller uses the Redis protocol
	redis  *redisConn
}

// NativeCaller returns a caller that uses the Go client.
func (w *Transactions) NativeCaller(rng *rand.Rand, db *client.Client) *Caller {
	return w.add(&Caller{rng: rng, db: db})
}

// RedisCaller returns a caller that uses the Redis protocol and never retries a request. It calls
// dial before the first request and again after each error.
func (w *Transactions) RedisCaller(rng *rand.Rand, dial func(context.Context) (net.Conn, error)) *Caller {
	return w.add(&Caller{rng: rng, redis: &redisConn{dial: dial}})
}

// add registers c with the workload, and creates its text keys. These are strings such as "3,8,9"
// that only c writes, so that it can simulate an append with SET.
func (w *Transactions) add(c *Caller) *Caller {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.w = w
	c.number = w.callers
	w.callers++
	for range textsPerCaller {
		w.texts = append(w.texts, w.newKey(textKey))
	}
	return c
}

// Close closes the caller's Redis connection, if it has one.
func (c *Caller) Close() {
	if c.redis != nil {
		c.redis.close()
	}
}

// Step sends one random request and returns its outcome. The context must have a deadline.
func (c *Caller) Step(ctx context.Context) lincheck.Outcome {
	var err error
	// With all options enabled, 5% of the requests create an expiring key, 20% are bank transfers,
	// and 50% are list-append transactions. The other 25% move or look up the token, a single value
	// that travels between keys and must always be found exactly once (see token.go).
	switch n := c.rng.IntN(20); {
	case n == 0 && c.w.opts.Expiry:
		err = c.startTimer(ctx)
	case n < 6:
		err = c.useToken(ctx)
	case n < 10 && c.w.opts.Bank:
		err = c.transact(ctx, transferForm)
	default:
		err = c.transact(ctx, pick(c.rng, forms))
	}
	return outcomeOf(err)
}

// TryEachForm sends one transaction in each form and returns the first error. Without this check, a
// form that the server always rejects would appear to be correct.
func (c *Caller) TryEachForm(ctx context.Context) error {
	for _, f := range forms {
		if err := c.transact(ctx, f); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return nil
}

// ReadAll reads every list and looks up every token (see token.go), retrying each until it succeeds
// or ctx is canceled. It returns the number of keys that it could not read. Call it after the other
// callers have stopped.
func (c *Caller) ReadAll(ctx context.Context) (unread int) {
	retryUntilDone := func(try func() error) {
		for try() != nil {
			if ctx.Err() != nil {
				unread++
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	for _, name := range c.w.Keys() {
		if k := c.w.keys[name]; k != nil && k.kind != timerKey {
			retryUntilDone(func() error { return c.run(ctx, singleCommand, []step{readOf(k)}) })
		}
	}
	for _, t := range c.w.tokens {
		retryUntilDone(func() error { return c.tokenRequest(ctx, t, findToken, t.command("EXISTS")) })
	}
	return unread
}

func (c *Caller) transact(ctx context.Context, f *form) error {
	return c.run(ctx, f, c.w.plan(c.rng, c.number, f))
}

// run sends a transaction and records it in the history.
func (c *Caller) run(ctx context.Context, f *form, steps []step) error {
	t := listappend.Txn{Client: c.number, Form: f.name, Call: int64(c.w.opts.Now())}
	if f.name == watchForm && c.db != nil {
		// The Go client implements this form with Transact instead of WATCH.
		t.Form = "Transact"
	}
	replies, err := f.send(c, ctx, steps)
	if err == nil && len(replies) != len(steps) {
		err = fmt.Errorf("%w: %d commands received the reply %v", client.ErrUnknownOutcome, len(steps), replies)
	}
	t.Return = int64(c.w.opts.Now())
	t.Outcome = outcomeOf(err)
	c.w.count(t.Form, err)
	if err != nil {
		t.Error = err.Error()
	} else {
		for i := range steps {
			steps[i].setReply(replies[i])
		}
	}
	// This form is a script that performs only one of its two appends, so each append needs its own
	// outcome.
	if f.name == branchForm {
		c.recordBranches(t, steps)
	} else {
		c.w.record(t, steps)
	}
	return err
}

// startTimer creates a key that expires shortly afterward. The checker understands only appends and
// reads, so the key is modeled as an empty list to which its expiration appends one value. That
// append is recorded as a transaction with an unknown outcome, because it may take effect at any
// later time.
func (c *Caller) startTimer(ctx context.Context) error {
	w := c.w
	w.mu.Lock()
	s := readOf(w.newKey(timerKey))
	w.planAppend(&s, nil)
	s.key.value = s.Value
	w.mu.Unlock()
	t := listappend.Txn{Form: "expiry", Call: int64(w.opts.Now()), Outcome: lincheck.Unknown}
	// Choose a lifetime of 1 to 256 ms, favoring short ones.
	ms := 1 + c.rng.IntN(1<<c.rng.IntN(9))
	if _, err := c.do(ctx, "SET", s.Key, "running", "PX", strconv.Itoa(ms)); err != nil {
		return err
	}
	w.record(t, []step{s})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = s.key
	return nil
}

// do executes a command. The reply is a string, an int64, nil, or a []any of those types.
func (c *Caller) do(ctx context.Context, args ...string) (any, error) {
	reply, err := c.send(ctx, args)
	// "@user_script" marks an error raised inside a script. A script that fails does not roll back
	// its earlier writes, so the outcome is unknown.
	if err != nil && strings.Contains(err.Error(), "@user_script") {
		err = fmt.Errorf("%w: %w", client.ErrUnknownOutcome, err)
	}
	return reply, err
}

func (c *Caller) send(ctx context.Context, args []string) (any, error) {
	if c.db == nil {
		return c.redis.do(ctx, args)
	}
	rest := make([]any, len(args)-1)
	for i, arg := range args[1:] {
		rest[i] = arg
	}
	return c.db.Do(ctx, args[0], rest...)
}

// doArray is like do, for a command that returns an array.
func (c *Caller) doArray(ctx context.Context, args ...[]string) ([]any, error) {
	reply, err := c.do(ctx, slices.Concat(args...)...)
	array, _ := reply.([]any)
	return array, err
}

// outcomeOf classifies an error. Package client guarantees that a failed request had no effect
// unless the error matches client.ErrUnknownOutcome.
func outcomeOf(err error) lincheck.Outcome {
	switch {
	case err == nil:
		return lincheck.OK
	case errors.Is(err, client.ErrUnknownOutcome):
		return lincheck.Unknown
	}
	return lincheck.Failed
}

// replyInt converts a reply to an integer, or returns -1 if the reply is not a number.
func replyInt(reply any) int {
	text, isText := reply.(string)
	if !isText {
		text = fmt.Sprint(reply)
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		return -1
	}
	return n
}

func pick[T any](rng *rand.Rand, all []T) T { return all[rng.IntN(len(all))] }
