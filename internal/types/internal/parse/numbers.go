package parse

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file parses numeric arguments: integers, key counts and timeouts. Functions that take a
// command.Call write the error reply themselves and return false, whereas the others return the
// error. The error texts match Redis exactly, including its grammar.

var (
	errNotPositive  = resp.Err("value is out of range, must be positive")
	ErrOutOfRange   = resp.Err("value is out of range")
	ErrNumKeys      = resp.Err("numkeys should be greater than 0")
	errCount        = resp.Err("count should be greater than 0")
	errNotNegatable = resp.Err(
		"value is out of range, value must between -9223372036854775807 and 9223372036854775807")
)

// ErrArity returns the "wrong number of arguments" error, for commands whose argument rules
// Spec.Arity cannot express.
func ErrArity[Name string | []byte](name Name) *resp.Error {
	return resp.Errf("wrong number of arguments for '%s' command", bytes.ToLower([]byte(name)))
}

// RejectArity replies with ErrArity.
func RejectArity(c *command.Call) { c.W.Error(ErrArity(c.Args[0])) }

// Integer parses an integer argument. If arg is not an integer, it returns 0 and
// command.ErrNotInteger.
func Integer(arg []byte) (int64, *resp.Error) {
	v, ok := resp.ParseInt(arg)
	if !ok {
		return 0, command.ErrNotInteger
	}
	return v, nil
}

// Integers is like Integer, but parses two arguments.
func Integers(first, second []byte) (a, b int64, err *resp.Error) {
	a, errA := Integer(first)
	b, errB := Integer(second)
	return a, b, cmp.Or(errA, errB)
}

// OptionalCount parses the count in "key [count]", as used by SPOP and similar commands. The count
// defaults to 1. If the arguments are invalid, it replies with an error and returns false.
func OptionalCount(c *command.Call) (count int64, ok bool) {
	switch len(c.Args) {
	case 2:
		return 1, true
	case 3:
		return IntAtLeast(c, 0, c.Args[2], errNotPositive)
	}
	c.W.Error(command.ErrSyntax)
	return 0, false
}

// Int parses an integer argument. If arg is not an integer, it replies with an error and returns
// false.
func Int(c *command.Call, arg []byte) (v int64, ok bool) {
	return IntAtLeast(c, math.MinInt64, arg, command.ErrNotInteger)
}

// IntAtLeast parses an integer argument. If arg is not an integer or is less than minimum, it
// replies with err and returns false.
func IntAtLeast(c *command.Call, minimum int64, arg []byte, err *resp.Error) (v int64, ok bool) {
	if v, ok = resp.ParseInt(arg); !ok || v < minimum {
		c.W.Error(err)
		return 0, false
	}
	return v, true
}

// NegatableInt is like Int, but also rejects math.MinInt64, which cannot be negated.
func NegatableInt(c *command.Call, arg []byte) (v int64, ok bool) {
	if v, ok = Int(c, arg); ok && v == math.MinInt64 {
		c.W.Error(errNotNegatable)
		return 0, false
	}
	return v, ok
}

// ErrLimit is the error for a negative LIMIT argument.
var ErrLimit = resp.Err("LIMIT can't be negative")

// NumberedKeys parses a key count at args[at] and the keys that follow it, as in LMPOP 2 a b LEFT.
// It returns the keys and the remaining arguments, of which there must be at least one.
func NumberedKeys(args [][]byte, at int) (keys, rest [][]byte, err *resp.Error) {
	n, ok := resp.ParseInt(args[at])
	if args = args[at+1:]; !ok || n < 1 {
		return nil, nil, ErrNumKeys
	}
	if n >= int64(len(args)) {
		return nil, nil, command.ErrSyntax
	}
	return args[:n], args[n:], nil
}

// PopCount parses the COUNT option of LMPOP and ZMPOP, which defaults to 1.
func PopCount(options [][]byte) (count int64, err *resp.Error) {
	if len(options) == 0 {
		return 1, nil
	}
	if len(options) < 2 || !resp.EqualFold(options[0], "count") {
		return 0, command.ErrSyntax
	}
	count, err = PositiveCount(options[1])
	if err == nil && len(options) > 2 {
		return 0, command.ErrSyntax
	}
	return count, err
}

// PositiveCount parses an element count, which must be at least 1.
func PositiveCount(arg []byte) (int64, *resp.Error) {
	count, ok := resp.ParseInt(arg)
	if !ok || count < 1 {
		return 0, errCount
	}
	return count, nil
}

var (
	errTimeout         = resp.Err("timeout is not a float or out of range")
	errTimeoutRange    = resp.Err("timeout is out of range")
	errTimeoutNegative = resp.Err("timeout is negative")
)

// timeout parses a timeout in seconds, which may be fractional. Zero means no timeout.
func timeout(arg []byte) (time.Duration, *resp.Error) {
	seconds, ok := resp.ParseDouble(arg)
	switch {
	case !ok:
		return 0, errTimeout
	case seconds < 0:
		return 0, errTimeoutNegative
	case seconds > math.MaxInt64/1000:
		return 0, errTimeoutRange
	}
	return Milliseconds(math.Ceil(seconds * 1000)), nil
}

// Milliseconds converts a timeout in milliseconds to a Duration. A timeout too long to represent (a
// few hundred years) is converted to zero, which means no timeout.
func Milliseconds(ms float64) time.Duration {
	if ms > float64(math.MaxInt64/time.Millisecond) {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// TimeoutAt returns the Wait.Limit function for a blocking command whose timeout is the argument at
// the given index. A negative index counts from the end.
func TimeoutAt(index int) func(args [][]byte) (time.Duration, bool, *resp.Error) {
	return func(args [][]byte) (time.Duration, bool, *resp.Error) {
		limit, err := timeout(args[(len(args)+index)%len(args)])
		return limit, true, err
	}
}
