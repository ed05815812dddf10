package checker

import (
	"context"
	"fmt"
	"slices"
	"strconv"
)

// This file implements the bank workload, which checks that transactions are atomic. Concurrent
// clients (Callers) transfer random amounts between accounts that start at zero. Later, audit
// verifies that a State, which is a copy of all keys such as a restored backup, contains each
// transfer either completely or not at all.
//
// For example, suppose that the only transfer moves 5 from account 0 to account 1 and appends 17 to
// a list. If the copy of that list contains 17, the balances must be -5 and 5. Otherwise, both must
// be zero.

const accounts = 12

// A transfer moves an amount between two accounts and atomically appends a unique value to a list.
// The lists in a State therefore reveal which transfers it includes, which in turn determine what
// its balances must be.
type transfer struct {
	from, to, amount int
	list, value      string
}

// transferForm plugs transfers into the workload as a form, which is a way of sending a transaction
// (see forms.go). Its fields make the workload plan exactly one step, an append to a list, which
// sendTransfer then combines with a random transfer.
var transferForm = &form{
	name: "transfer", minSteps: 1, maxSteps: 1, only: listKey, writeOnly: true, send: (*Caller).sendTransfer,
}

const transferScript = `
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
return {redis.call('RPUSH', KEYS[3], ARGV[2])}`

func (w *Transactions) account(number int) string {
	return fmt.Sprintf("%saccount-%d", w.opts.Prefix, number)
}

// sendTransfer runs a random transfer that is identified by the append in steps[0]. It records the
// transfer before sending it, because it may take effect even if no reply arrives.
func (c *Caller) sendTransfer(ctx context.Context, steps []step) ([]any, error) {
	w := c.w
	t := transfer{
		from: c.rng.IntN(accounts), to: c.rng.IntN(accounts), amount: 1 + c.rng.IntN(1000),
		list: steps[0].Key, value: strconv.Itoa(steps[0].Value),
	}
	w.mu.Lock()
	w.transfers = append(w.transfers, t)
	w.mu.Unlock()
	return c.doArray(ctx, []string{
		"EVAL", transferScript, "3", w.account(t.from), w.account(t.to), t.list, strconv.Itoa(t.amount), t.value,
	})
}

// audit checks that each balance in s equals the sum of the transfers that s includes. The caller
// must hold mu.
func (w *Transactions) audit(s State) error {
	var balances [accounts]int
	for _, t := range w.transfers {
		if slices.Contains(s[t.list], t.value) {
			balances[t.from] -= t.amount
			balances[t.to] += t.amount
		}
	}
	for number, want := range balances {
		got, exists := s[w.account(number)]
		// An account that no transfer has touched does not exist, which counts as a balance of
		// zero.
		if (exists || want != 0) && !slices.Equal(got, []string{strconv.Itoa(want)}) {
			return fmt.Errorf("%s has the balance %v, but its transfers add up to %d", w.account(number), got, want)
		}
	}
	return nil
}
