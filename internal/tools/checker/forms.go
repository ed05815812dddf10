package checker

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// form is a way to send a transaction.
type form struct {
	name                string
	fewest, most        int     // steps
	only                keyKind // "": lists and texts
	readOnly, writeOnly bool
	timers              bool // it also reads a key that expires
	// send returns a reply for each step. It may change their order.
	send func(c *Caller, ctx context.Context, steps []step) ([]any, error)
}

const (
	watchForm  = "WATCH and EXEC"
	branchForm = "script with a branch"
)

// singleCommand is three times among the forms: a lock matters only if other requests meet it.
var singleCommand = &form{name: "single command", fewest: 1, most: 1, send: (*Caller).sendSingle}

// forms are the forms that a caller draws from. Read only.
var forms = []*form{
	singleCommand, singleCommand, singleCommand,
	{name: "MSET", fewest: 2, most: 4, only: textKey, writeOnly: true, send: (*Caller).sendMSet},
	{name: "MGET", fewest: 2, most: 12, only: textKey, readOnly: true, send: (*Caller).sendMGet},
	{name: "EXEC", fewest: 1, most: 6, timers: true, send: (*Caller).sendExec},
	{name: watchForm, fewest: 1, most: 6, send: (*Caller).sendWatched},
	{name: "script", fewest: 1, most: 6, timers: true, send: sendScript("EVAL", true)},
	{name: "script without keys", fewest: 1, most: 6, timers: true, send: sendScript("EVAL", false)},
	{name: "read-only script", fewest: 2, most: 6, readOnly: true, send: sendScript("EVAL_RO", true)},
	{name: branchForm, fewest: 2, most: 2, only: listKey, writeOnly: true, send: (*Caller).sendBranch},
}

func (c *Caller) sendSingle(ctx context.Context, steps []step) ([]any, error) {
	reply, err := c.do(ctx, steps[0].command()...)
	return []any{reply}, err
}

func (c *Caller) sendMSet(ctx context.Context, steps []step) ([]any, error) {
	args := []string{"MSET"}
	for _, s := range steps {
		args = append(args, s.Key, s.text)
	}
	_, err := c.do(ctx, args...)
	return make([]any, len(steps)), err
}

func (c *Caller) sendMGet(ctx context.Context, steps []step) ([]any, error) {
	return c.doArray(ctx, []string{"MGET"}, keysOf(steps))
}

func keysOf(steps []step) (keys []string) {
	for _, s := range steps {
		keys = append(keys, s.Key)
	}
	return keys
}

var errWatched = errors.New("a watched key has changed")

// sendExec sends MULTI, the commands and EXEC. The Go client has no such call, and sends a script.
func (c *Caller) sendExec(ctx context.Context, steps []step) ([]any, error) {
	if c.db != nil {
		return sendScript("EVAL", true)(c, ctx, steps)
	}
	if err := c.redis.prepare(ctx, []string{"MULTI"}); err != nil {
		return nil, err
	}
	for _, s := range steps {
		if err := c.redis.prepare(ctx, s.command()); err != nil {
			return nil, err
		}
	}
	reply, err := c.do(ctx, "EXEC")
	if reply == nil && err == nil {
		return nil, errWatched
	}
	replies, _ := reply.([]any)
	return replies, err
}

// sendWatched executes the reads one by one, and then the writes if no key has changed since its read.
func (c *Caller) sendWatched(ctx context.Context, steps []step) (replies []any, err error) {
	slices.SortStableFunc(steps, func(a, b step) int { return min(a.Value, 1) - min(b.Value, 1) })
	if c.db != nil {
		return c.sendTransact(ctx, steps)
	}
	for len(steps) > 0 && steps[0].Reads() {
		if err := c.redis.prepare(ctx, []string{"WATCH", steps[0].Key}); err != nil {
			return nil, err
		}
		reply, err := c.do(ctx, steps[0].command()...)
		if err != nil {
			return nil, errors.New(err.Error()) // nothing was written
		}
		replies = append(replies, reply)
		steps = steps[1:]
	}
	written, err := c.sendExec(ctx, steps)
	return append(replies, written...), err
}

func (c *Caller) sendTransact(ctx context.Context, steps []step) ([]any, error) {
	replies := make([]any, len(steps))
	return replies, c.db.Transact(ctx, func(tx *client.Txn) (err error) {
		for i := 0; i < len(steps) && err == nil; i++ {
			replies[i], err = steps[i].inTxn(ctx, tx)
		}
		return err
	})
}

func (s *step) inTxn(ctx context.Context, tx *client.Txn) (reply any, err error) {
	switch {
	case s.Reads() && s.key.kind == listKey:
		values, err := tx.List(s.Key).Range(ctx, 0, -1)
		list := make([]any, len(values))
		for i, value := range values {
			list[i] = value
		}
		return list, err
	case s.Reads():
		value, err := tx.Get(ctx, s.Key)
		if errors.Is(err, client.ErrNotFound) {
			return nil, nil
		}
		return string(value), err
	case s.key.kind == listKey:
		tx.List(s.Key).PushRight(strconv.Itoa(s.Value))
	default:
		tx.Put(s.Key, []byte(s.text))
	}
	return nil, nil
}

// commandsScript executes the commands in ARGV. Each begins with the number of its words.
const commandsScript = `
local replies, i = {}, 1
while i <= #ARGV do
  replies[#replies + 1] = redis.call(unpack(ARGV, i + 1, i + ARGV[i]))
  i = i + ARGV[i] + 1
end
return replies`

func sendScript(eval string, declare bool) func(*Caller, context.Context, []step) ([]any, error) {
	return func(c *Caller, ctx context.Context, steps []step) ([]any, error) {
		var keys, args []string
		if declare {
			keys = keysOf(steps)
		}
		for _, s := range steps {
			command := s.command()
			args = append(append(args, strconv.Itoa(len(command))), command...)
		}
		return c.doArray(ctx, []string{eval, commandsScript, strconv.Itoa(len(keys))}, keys, args)
	}
}

// branchScript makes one of two appends, chosen by the length of a list. If a server executes it
// twice, the second execution may write to another partition than the first.
const branchScript = `
local branch = redis.call('LLEN', KEYS[1]) % 2
local lengths = {0, 0}
lengths[branch + 1] = redis.call('RPUSH', ARGV[2 * branch + 1], ARGV[2 * branch + 2])
return lengths`

func (c *Caller) sendBranch(ctx context.Context, steps []step) ([]any, error) {
	c.w.mu.Lock()
	decides := pick(c.rng, c.w.lists).name
	c.w.mu.Unlock()
	return c.doArray(ctx, []string{"EVAL", branchScript, "1", decides}, steps[0].command()[1:], steps[1].command()[1:])
}

// recordBranches records each branch as a transaction. The one that was not taken has failed.
func (c *Caller) recordBranches(t listappend.Txn, steps []step) {
	for _, s := range steps {
		branch := t
		if t.Outcome == history.OK && s.Length == 0 {
			branch.Outcome = history.Failed
			branch.Error = "the script has taken the other branch"
		}
		c.w.record(branch, []step{s})
	}
}
