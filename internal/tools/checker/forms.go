package checker

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// A form is one way of sending a transaction, such as MULTI and EXEC or a script, along with the
// constraints on the steps that it can carry. A step is a read of one key or an append to it. The
// workload varies the form so that the same consistency check covers each of the server's
// transaction mechanisms.
type form struct {
	name                string
	minSteps, maxSteps  int     // bounds on the number of steps
	only                keyKind // if empty, both list and text keys
	readOnly, writeOnly bool
	timers              bool // may also read an expiring key
	// send executes the steps and returns one reply for each. It may reorder the steps in place.
	send func(c *Caller, ctx context.Context, steps []step) ([]any, error)
}

const (
	watchForm  = "WATCH and EXEC"
	branchForm = "script with a branch"
)

// singleCommand appears three times in forms, because a transaction's locks are tested only when
// other requests contend for them.
var singleCommand = &form{name: "single command", minSteps: 1, maxSteps: 1, send: (*Caller).sendSingle}

// forms lists the forms that a caller chooses from at random. It must not be modified.
//
// Every key models a list of unique numbers. A listKey is a real Redis list. A textKey is a string
// such as "3,8,9", to which a caller appends by writing the whole new string, which lets MSET and
// MGET take part in the same check.
var forms = []*form{
	singleCommand, singleCommand, singleCommand,
	{name: "MSET", minSteps: 2, maxSteps: 4, only: textKey, writeOnly: true, send: (*Caller).sendMSet},
	{name: "MGET", minSteps: 2, maxSteps: 12, only: textKey, readOnly: true, send: (*Caller).sendMGet},
	{name: "EXEC", minSteps: 1, maxSteps: 6, timers: true, send: (*Caller).sendExec},
	{name: watchForm, minSteps: 1, maxSteps: 6, send: (*Caller).sendWatched},
	{name: "script", minSteps: 1, maxSteps: 6, timers: true, send: sendScript("EVAL", true)},
	{name: "script without keys", minSteps: 1, maxSteps: 6, timers: true, send: sendScript("EVAL", false)},
	{name: "read-only script", minSteps: 2, maxSteps: 6, readOnly: true, send: sendScript("EVAL_RO", true)},
	{name: branchForm, minSteps: 2, maxSteps: 2, only: listKey, writeOnly: true, send: (*Caller).sendBranch},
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

// sendExec sends the steps between MULTI and EXEC. A caller that uses VegaDB's Go client (c.db)
// instead of a Redis connection (c.redis) has no equivalent, so it sends a script instead.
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
	// EXEC replies with null when WATCH aborts the transaction.
	if reply == nil && err == nil {
		return nil, errWatched
	}
	replies, _ := reply.([]any)
	return replies, err
}

// sendWatched runs an optimistic transaction. It executes the reads one at a time, and then
// executes the writes only if none of the keys that were read has changed.
func (c *Caller) sendWatched(ctx context.Context, steps []step) (replies []any, err error) {
	// Move the reads, whose Value is zero, before the writes.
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
			// Nothing has been written yet, so strip any ErrUnknownOutcome from the error.
			return nil, errors.New(err.Error())
		}
		replies = append(replies, reply)
		steps = steps[1:]
	}
	written, err := c.sendExec(ctx, steps)
	return append(replies, written...), err
}

// sendTransact runs the steps in an optimistic transaction of the Go client.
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

// commandsScript executes the commands in ARGV, each of which is preceded by its number of words.
const commandsScript = `
local replies, i = {}, 1
while i <= #ARGV do
  replies[#replies + 1] = redis.call(unpack(ARGV, i + 1, i + ARGV[i]))
  i = i + ARGV[i] + 1
end
return replies`

// sendScript returns a send function that runs the steps in a script, using the command eval (EVAL
// or EVAL_RO). If declare is false, the script accesses its keys without listing them in KEYS.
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

// branchScript performs one of two appends, depending on the length of a list. If the server has to
// run the script twice, the second run may write to a different partition than the first.
const branchScript = `
local branch = redis.call('LLEN', KEYS[1]) % 2
local lengths = {0, 0}
lengths[branch + 1] = redis.call('RPUSH', ARGV[2 * branch + 1], ARGV[2 * branch + 2])
return lengths`

func (c *Caller) sendBranch(ctx context.Context, steps []step) ([]any, error) {
	c.w.mu.Lock()
	conditionKey := pick(c.rng, c.w.lists).name
	c.w.mu.Unlock()
	// Each command is "RPUSH key value", so [1:] passes the key and value of one branch.
	return c.doArray(ctx, []string{"EVAL", branchScript, "1", conditionKey}, steps[0].command()[1:],
		steps[1].command()[1:])
}

// recordBranches records each branch as a separate transaction, marking the branch that was not
// taken as failed.
func (c *Caller) recordBranches(t listappend.Txn, steps []step) {
	for _, s := range steps {
		branch := t
		// The script reports a list length of zero for the append that it skipped.
		if t.Outcome == lincheck.OK && s.Length == 0 {
			branch.Outcome = lincheck.Failed
			branch.Error = "the script took the other branch"
		}
		c.w.record(branch, []step{s})
	}
}
