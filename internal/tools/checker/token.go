package checker

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// A token is a single value that callers move between a few keys, so that only one of those keys
// exists at a time. From the token's creation until a caller takes it, any request that looks at
// all of the keys must find it exactly once. This catches atomicity bugs that the list-append
// workload cannot, because list keys never disappear.
type token struct {
	prefix    string
	keys      []string
	list      bool // the value is a one-element list, not a string
	rec       *lincheck.Recorder
	snapshots lincheck.History // see AddSnapshot
	requests  int              // number of requests sent
	keyIndex  int              // index of the key that probably holds it
	taken     bool             // removed; callers move on to a new token
}

// The request types of tokenModel. Moves are not recorded in the history, because they must not
// affect any reply.
const (
	putToken  = "put"
	findToken = "find"
	takeToken = "take"
)

const requestsPerToken = 30

// tokenModel is the sequential specification of a token. The state is "x" while the token exists
// and empty otherwise. The reply is the number of times that the request finds the token.
func tokenModel(state, request string) (reply, next string) {
	// The length of the state is the number of tokens: 0 or 1.
	found := fmt.Sprint(len(state))
	switch request, _, _ = strings.Cut(request, " "); request {
	case putToken:
		return "1", "x"
	case takeToken:
		return found, ""
	}
	return found, state
}

// history returns the recorded requests, the snapshots and any extra operations in more, ordered by
// call time.
func (t *token) history(more ...lincheck.Op) lincheck.History {
	return slices.Concat(t.rec.History(), t.snapshots, more).ByCall()
}

// command returns the given words followed by all of the token's keys.
func (t *token) command(first ...string) []string { return slices.Concat(first, t.keys) }

// nextTokenRequest returns the current token, creating a new one if necessary, and the number of
// requests already made for it.
func (c *Caller) nextTokenRequest() (t *token, requests int) {
	w := c.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.tokens); n == 0 || w.tokens[n-1].taken || w.tokens[n-1].requests > requestsPerToken {
		t := &token{prefix: fmt.Sprintf("%stoken-%d-", w.opts.Prefix, n), list: c.rng.IntN(2) == 0}
		t.rec = lincheck.NewRecorder(w.opts.Now)
		for i := range 2 + c.rng.IntN(2) {
			t.keys = append(t.keys, fmt.Sprint(t.prefix, i))
		}
		w.tokens = append(w.tokens, t)
	}
	t = w.tokens[len(w.tokens)-1]
	t.requests++
	return t, t.requests - 1
}

// useToken sends the next request in the current token's life cycle. Request 0 runs before the
// token exists, request 1 creates it, later requests move it or look for it at random, and the last
// one deletes it. BLPOP may take a list token earlier.
func (c *Caller) useToken(ctx context.Context) error {
	t, requests := c.nextTokenRequest()
	switch {
	case requests == 1 && t.list:
		return c.tokenRequest(ctx, t, putToken, []string{"RPUSH", pick(c.rng, t.keys), "token"})
	case requests == 1:
		return c.tokenRequest(ctx, t, putToken, []string{"SETNX", pick(c.rng, t.keys), "token"})
	case t.list && (requests == 0 || requests > 10) && c.rng.IntN(4) == 0:
		// If this is the first request, it blocks until the token is created.
		return c.tokenRequest(ctx, t, takeToken, append(t.command("BLPOP"), "0.05"))
	case requests == requestsPerToken:
		return c.tokenRequest(ctx, t, takeToken, t.command("DEL"))
	case c.rng.IntN(2) == 0:
		return c.moveToken(ctx, t)
	case c.w.opts.Scans && c.rng.IntN(4) == 0:
		// Escape the prefix so that KEYS matches it literally.
		pattern := globSyntax.ReplaceAllString(t.prefix, `\$0`) + "*"
		return c.tokenRequest(ctx, t, findToken, []string{"EVAL", "return #redis.call('KEYS', ARGV[1])", "0", pattern})
	case !t.list && c.rng.IntN(3) > 0:
		return c.tokenRequest(ctx, t, findToken, t.command("MGET"))
	}
	return c.tokenRequest(ctx, t, findToken, t.command("EXISTS"))
}

// noSuchKey appears in the error that RENAME returns if the token is not at the source key.
const noSuchKey = "no such key"

var globSyntax = regexp.MustCompile(`[*?\[\]\\]`)

// moveToken moves the token several times in a row, so that it can leave a key and return while
// another caller's request is running. A move from a key that does not hold the token has no
// effect.
func (c *Caller) moveToken(ctx context.Context, t *token) (err error) {
	for i := c.rng.IntN(3); i >= 0 && err == nil; i-- {
		c.w.mu.Lock()
		from := t.keyIndex
		t.keyIndex = (from + 1) % len(t.keys)
		args := []string{"RENAME", t.keys[from], t.keys[t.keyIndex]}
		c.w.mu.Unlock()
		if t.list && c.rng.IntN(3) > 0 {
			args = []string{"LMOVE", args[1], args[2], "LEFT", "RIGHT"}
		}
		_, err = c.do(ctx, args...)
		if err != nil && strings.Contains(err.Error(), noSuchKey) {
			err = nil
		}
		c.w.count(args[0], err)
	}
	return err
}

// tokenRequest executes a command and records it as a tokenModel request.
func (c *Caller) tokenRequest(ctx context.Context, t *token, request string, args []string) error {
	op := lincheck.Op{Client: c.number, Kind: lincheck.Do, Key: t.prefix + "*", Value: request + " by " + args[0]}
	if request == findToken {
		op.Kind = lincheck.Get
	}
	call := t.rec.Begin(op)
	reply, err := c.do(ctx, args...)
	c.w.count(op.Value, err)
	if err != nil {
		call.End(Failed(err))
		return err
	}
	found := timesFound(reply)
	call.End(lincheck.Reply{Outcome: lincheck.OK, Got: fmt.Sprint(found)})
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	t.taken = t.taken || (request == takeToken && found > 0)
	return nil
}

// timesFound returns the value of an integer reply, or the number of elements in an array reply
// that equal the token.
func timesFound(reply any) (n int64) {
	n, _ = reply.(int64)
	elements, _ := reply.([]any)
	for _, element := range elements {
		if element == "token" {
			n++
		}
	}
	return n
}
