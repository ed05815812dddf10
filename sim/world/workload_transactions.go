//go:build simulated

package world

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file implements the transaction and script workloads. Both operate on three accounts, which
// are keys that end in 0, 1 and 2, while plain writes to the same keys create conflicts.
//
// Each transaction or script is recorded as a single request ("update", "close" or "move"), and the
// history is later checked against accountsModel, which executes each request atomically. In a
// command, "@" stands for the common prefix of the three keys. See workload_objects.go for the code
// that drives the workloads.

func readAccounts(v visit) lincheck.Reply { return v.read("mget @0 @1 @2") }

// accounts returns the three keys in random order.
func (v visit) accounts() (a, b, c string) {
	order := v.rng.Perm(3)
	return fmt.Sprint(v.key, order[0]), fmt.Sprint(v.key, order[1]), fmt.Sprint(v.key, order[2])
}

// transactionStep performs one random step of the transaction workload.
func transactionStep(v visit) {
	a, b, c := v.accounts()
	value := v.value()
	switch n := v.rng.IntN(8); {
	case n == 0:
		readAccounts(v)
	case n < 3:
		v.write("set %s %s", a, value)
	case n < 5 && v.redis == nil:
		v.record(lincheck.Do, fmt.Sprintf("close %s %s %s", a, b, value),
			func() lincheck.Reply { return v.closeAccount(a, b, value) })
	default:
		update := v.updateByTransact
		if v.redis != nil {
			update = v.updateByMulti
		}
		v.record(lincheck.Do, fmt.Sprintf("update %s %s %s %s", a, b, c, value),
			func() lincheck.Reply { return update(a, b, c, value) })
	}
}

// updateByTransact reads a and b, and writes value to b and c, in one transaction of the Go client.
// The reply contains the two values that were read. This access pattern exposes both lost updates
// and write skew.
func (v visit) updateByTransact(a, b, c, value string) lincheck.Reply {
	var seen [2]string
	err := v.client.Transact(v.ctx, func(tx *client.Txn) error {
		for i, key := range []string{a, b} {
			got, err := tx.Get(v.ctx, key)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			seen[i] = cmp.Or(string(got), "nil")
		}
		tx.Put(b, []byte(value))
		tx.Put(c, []byte(value))
		return nil
	})
	return replyOf(array(seen[:]...), err)
}

// updateByMulti is like updateByTransact, but uses WATCH, MULTI and EXEC.
func (v visit) updateByMulti(a, b, c, value string) lincheck.Reply {
	var seen lincheck.Reply
	for _, args := range [][]string{{"watch", a, b}, {"mget", a, b}, {"multi"}, {"set", b, value}, {"set", c, value}} {
		reply := v.redis.do(v.ctx, args...)
		if err := errorOf(reply); err != nil {
			v.redis.close()
			return replyOf("", err)
		}
		if args[0] == "mget" {
			seen = reply
		}
	}
	switch reply := v.redis.do(v.ctx, "exec"); reply.Got {
	case "[OK OK]":
		return seen
	case "nil":
		return lincheck.Reply{Outcome: lincheck.Failed, Error: "a watched key has changed"}
	default:
		return reply
	}
}

// closeAccount runs a transaction that writes b, increments a, and then sets a to "closed". If a is
// already closed, the increment fails and the write to b must be rolled back. A second execution of
// the same transaction always fails, so it cannot be mistaken for the first.
func (v visit) closeAccount(a, b, value string) lincheck.Reply {
	err := v.client.Transact(v.ctx, func(tx *client.Txn) error {
		tx.Put(b, []byte(value))
		tx.Increment(a, 1)
		tx.Put(a, []byte("closed"))
		return nil
	})
	if errors.Is(err, client.ErrNotInteger) {
		return replyOf("rolled back", nil)
	}
	return replyOf("OK", err)
}

// moveScript moves an amount from one account to another, unless the first account's balance is too
// low. For some amounts it also calls ECHO. On a single node, that makes the engine abandon its
// fast path, roll back the script's writes and run the script again as a job. The script detects an
// incomplete rollback by finding two elements in the "notes" list.
const moveScript = `
local left = tonumber(redis.call('GET', KEYS[1]) or '0') - ARGV[1]
if left < 0 then return 'too little' end
redis.call('SET', KEYS[1], left)
if ARGV[1] % 3 == 0 then
  redis.call('RPUSH', KEYS[1] .. 'notes', 'x')
  redis.call('ECHO', 'undo')
  if redis.call('LPOP', KEYS[1] .. 'notes', 2)[2] then return 'a note was not undone' end
end
return {left, redis.call('INCRBY', KEYS[2], ARGV[1])}`

// scriptStep performs one random step of the script workload.
func scriptStep(v visit) {
	a, b, _ := v.accounts()
	switch v.rng.IntN(6) {
	case 0:
		readAccounts(v)
	case 1:
		v.write("set %s %d", a, v.rng.IntN(30))
	default:
		amount := strconv.Itoa(1 + v.rng.IntN(9))
		v.record(lincheck.Do, fmt.Sprintf("move %s %s %s", a, b, amount), func() lincheck.Reply {
			return v.send(v.ctx, a, false, "eval", moveScript, "2", a, b, amount)
		})
	}
}

// accountsModel is the sequential model of the three accounts. It returns the reply that a correct
// server gives to request in the given state, and the resulting state. The state lists the three
// values, with "nil" for a missing key.
func accountsModel(state, request string) (reply, next string) {
	values := strings.Fields(cmp.Or(state, "nil nil nil"))
	args := strings.Fields(request)
	// account returns the value of the key in args[arg]. The key's last digit is its index.
	account := func(arg int) *string { return &values[args[arg][len(args[arg])-1]-'0'] }
	reply = "OK"
	value := args[len(args)-1]
	switch args[0] {
	case "mget":
		reply = array(values...)
	case "set":
		*account(1) = value
	case "update":
		reply = array(*account(1), *account(2))
		*account(2), *account(3) = value, value
	case "close":
		if *account(1) == "closed" {
			return "rolled back", state
		}
		*account(1), *account(2) = "closed", value
	case "move":
		left := integer(*account(1)) - integer(value)
		if left < 0 {
			return "too little", state
		}
		*account(1), *account(2) = strconv.Itoa(left), strconv.Itoa(integer(*account(2))+integer(value))
		reply = array(*account(1), *account(2))
	}
	return reply, strings.Join(values, " ")
}

// integer parses text as an integer. It returns 0 if text is not a number, such as "nil".
func integer(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}
