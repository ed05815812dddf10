package parse

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Numbers in arguments: integers, numbers of keys, and time-outs.

var (
	errNotPositive = resp.Err("value is out of range, must be positive")
	ErrOutOfRange  = resp.Err("value is out of range")
	ErrNumKeys     = resp.Err("numkeys should be greater than 0")
	errCount       = resp.Err("count should be greater than 0")
	errNotNegated  = resp.Err(
		"value is out of range, value must between -9223372036854775807 and 9223372036854775807")
)

// ErrArity returns the error for a wrong number of arguments that Spec.Arity cannot express.
func ErrArity[Name string | []byte](name Name) *resp.Error {
	return resp.Errf("wrong number of arguments for '%s' command", bytes.ToLower([]byte(name)))
}

// RefuseArity replies with ErrArity.
func RefuseArity(c *command.Call) { c.W.Error(ErrArity(c.Args[0])) }

// Integer reads an integer argument. If it is none, Integer returns 0 and command.ErrNotInteger.
func Integer(arg []byte) (int64, *resp.Error) {
	v, ok := resp.ParseInt(arg)
	if !ok {
		return 0, command.ErrNotInteger
	}
	return v, nil
}

// Integers reads two integer arguments, as Integer does.
func Integers(first, second []byte) (a, b int64, err *resp.Error) {
	a, errA := Integer(first)
	b, errB := Integer(second)
	return a, b, cmp.Or(errA, errB)
}

// OptionalCount reads the arguments key [count] of SPOP and its relatives. The default is 1. After
// an error, to which it has replied, ok is false.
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

// Int reads an integer argument. If it is not one, it replies with that error, and ok is false.
func Int(c *command.Call, arg []byte) (v int64, ok bool) {
	return IntAtLeast(c, math.MinInt64, arg, command.ErrNotInteger)
}

// IntAtLeast reads an integer argument that must not be below least. Otherwise it replies with err,
// and ok is false.
func IntAtLeast(c *command.Call, least int64, arg []byte, err *resp.Error) (v int64, ok bool) {
	if v, ok = resp.ParseInt(arg); !ok || v < least {
		c.W.Error(err)
		return 0, false
	}
	return v, true
}

// NegatableInt reads an integer argument that can be negated. Otherwise it replies with an error,
// and ok is false.
func NegatableInt(c *command.Call, arg []byte) (v int64, ok bool) {
	if v, ok = Int(c, arg); ok && v == math.MinInt64 {
		c.W.Error(errNotNegated)
		return 0, false
	}
	return v, ok
}

// ErrLimit is for a negative number after LIMIT.
var ErrLimit = resp.Err("LIMIT can't be negative")

// NumberedKeys returns the keys that follow their number, which is args[at], and the arguments
// after them. Example: LMPOP 2 a b LEFT. At least one argument must follow.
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

// PopCount reads the COUNT of LMPOP and ZMPOP, which is 1 if it is not there.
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

// PositiveCount reads a number of elements that is at least 1.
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

// timeout reads a time-out in seconds, with fractions. 0 means none.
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

// Milliseconds converts a time-out. More than a few hundred years means no time-out.
func Milliseconds(ms float64) time.Duration {
	if ms > float64(math.MaxInt64/time.Millisecond) {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// TimeoutAt is Wait.Limit for a time-out at a place among the arguments; negative places count from the end.
func TimeoutAt(place int) func(args [][]byte) (time.Duration, bool, *resp.Error) {
	return func(args [][]byte) (time.Duration, bool, *resp.Error) {
		limit, err := timeout(args[(len(args)+place)%len(args)])
		return limit, true, err
	}
}
