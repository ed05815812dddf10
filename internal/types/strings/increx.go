package strings

import (
	"math"
	"math/big"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// boundedIncrement is a parsed INCREX request. For example, INCREX hits BYINT 1 UBOUND 100 EX 60
// ENX implements a rate limiter that counts up to 100 hits in the minute after the first one.
type boundedIncrement struct {
	float        bool   // BYFLOAT
	by           []byte // the increment, or nil for 1
	lower, upper []byte // the bounds, or nil for the limits of the number type
	saturate     bool   // clamp an out-of-bounds result instead of changing nothing

	unit       parse.ExpiryUnit
	expiry     []byte // the argument of EX, PX, EXAT or PXAT
	expireAt   int64  // in Unix ms, or 0 for no expiry; set by checkExpiry
	persist    bool
	ifNoExpiry bool // ENX: set the expiry only if the key has none
}

var (
	errBounds       = resp.Err("LBOUND can't be greater than UBOUND")
	errAppliedInt   = resp.Err("applied increment would overflow")
	errAppliedFloat = resp.Err("applied increment would be Infinity")
)

// parse parses the options. Each option may be given only once.
func (x *boundedIncrement) parse(args [][]byte) *resp.Error {
	for ; len(args) > 0; args = args[1:] {
		word := parse.Keyword(args[0])
		hasExpiry := x.unit != parse.NoExpiry || x.persist
		switch {
		case word == "saturate" && !x.saturate:
			x.saturate = true
		case word == "persist" && !hasExpiry && !x.ifNoExpiry:
			x.persist = true
		case word == "enx" && !x.persist && !x.ifNoExpiry:
			x.ifNoExpiry = true
		case len(args) == 1:
			return command.ErrSyntax
		default:
			if err := x.parseValue(args[0], args[1], hasExpiry); err != nil {
				return err
			}
			args = args[1:]
		}
	}
	return nil
}

// parseValue parses an option that takes an argument. hasExpiry is true if an expiry option or
// PERSIST has already been seen.
func (x *boundedIncrement) parseValue(option, value []byte, hasExpiry bool) *resp.Error {
	// A nil field means that the option is absent, so an empty argument must be non-nil.
	if value == nil {
		value = []byte{}
	}
	switch word, unit := parse.Keyword(option), parse.ExpiryOption(option); {
	case word == "byint" && x.by == nil:
		x.by = value
		if _, ok := resp.ParseInt(value); !ok {
			return resp.Err("Increment is not an integer or out of range")
		}
	case word == "byfloat" && x.by == nil:
		x.by = value
		x.float = true
		by, ok := parse.LongFloat(value)
		if !ok {
			return resp.Err("Increment is not a valid float")
		}
		if by.IsInf() {
			return resp.Err("BYFLOAT increment cannot be Infinity")
		}
	case word == "lbound" && x.lower == nil:
		x.lower = value
	case word == "ubound" && x.upper == nil:
		x.upper = value
	case unit != parse.NoExpiry && !hasExpiry:
		x.unit = unit
		x.expiry = value
	default:
		return command.ErrSyntax
	}
	return nil
}

// parseNumber parses text as an integer or, with BYFLOAT, as a float. If text is nil, it returns
// the default value given as the second argument. Both types are represented exactly by a big.Float
// with the 64-bit precision that parse.LongFloat uses.
func (x *boundedIncrement) parseNumber(text []byte, otherwise *big.Float) (*big.Float, bool) {
	switch {
	case text == nil:
		return otherwise, true
	case x.float:
		return parse.LongFloat(text)
	}
	n, ok := resp.ParseInt(text)
	return bigFromInt(n), ok
}

func bigFromInt(n int64) *big.Float { return new(big.Float).SetInt64(n) }

// bounds parses and validates LBOUND and UBOUND, which default to the limits of the number type.
func (x *boundedIncrement) bounds() (lower, upper *big.Float, err *resp.Error) {
	lower = bigFromInt(math.MinInt64)
	upper = bigFromInt(math.MaxInt64)
	expected := "an integer or out of range"
	if x.float {
		upper = parse.LargestFloat()
		lower.Neg(upper)
		expected = "a valid float"
	}
	lower, lowerOK := x.parseNumber(x.lower, lower)
	upper, upperOK := x.parseNumber(x.upper, upper)
	switch {
	case !lowerOK:
		err = resp.Errf("LBOUND is not %s", expected)
	case !upperOK:
		err = resp.Errf("UBOUND is not %s", expected)
	case lower.Cmp(upper) > 0:
		err = errBounds
	}
	return lower, upper, err
}

func (x *boundedIncrement) checkExpiry(c *command.Call) (err *resp.Error) {
	switch {
	case x.unit != parse.NoExpiry:
		x.expireAt, err = expiryFromNow(c.Args[0], x.expiry, x.unit, c.Now)
	case x.ifNoExpiry:
		err = resp.Err("ENX flag requires an expiration")
	}
	return err
}

// doIncrEX executes INCREX. The reply is a pair of the resulting value and the increment that was
// actually applied, which differs from the requested increment if the sum was out of bounds.
func doIncrEX(c *command.Call) {
	var x boundedIncrement
	var lower, upper *big.Float
	err := x.parse(c.Args[2:])
	if err == nil {
		lower, upper, err = x.bounds()
	}
	if err == nil {
		err = x.checkExpiry(c)
	}
	if c.ReplyIfError(err) {
		return
	}
	old, ok := x.oldValue(c)
	if !ok {
		return
	}
	result, changes := x.add(old, lower, upper)
	applied := new(big.Float).Sub(result, old)
	value := x.format(result)
	delta := x.format(applied)
	switch {
	case x.float && (value == nil || delta == nil):
		c.W.Error(errAppliedFloat)
	case delta == nil:
		c.W.Error(errAppliedInt)
	case c.MayReply(len(value) + len(delta)): // floats can have thousands of digits
		c.W.Array(2)
		x.write(c.W, value)
		x.write(c.W, delta)
		if changes {
			x.store(c, value)
		}
	}
}

// oldValue returns the key's current value, or 0 if the key does not exist. ok is false if the
// command has failed.
func (x *boundedIncrement) oldValue(c *command.Call) (old *big.Float, ok bool) {
	text, exists, ok := c.String(c.Args[1])
	if !ok || !exists {
		return bigFromInt(0), ok
	}
	// An empty string leaves old nil, and is rejected below as an invalid number.
	if len(text) > 0 {
		old, ok = x.parseNumber(text, nil)
	}
	switch valid := ok && old != nil; {
	case !valid && x.float:
		c.W.Error(parse.ErrNotFloat)
	case !valid:
		c.W.Error(command.ErrNotInteger)
	case old.IsInf():
		c.W.Errf("value cannot be Infinity")
	default:
		return old, true
	}
	return nil, false
}

// add applies the increment to old. If the sum is out of bounds, add returns the nearest bound when
// SATURATE was given. Otherwise, it returns old, and changes is false.
func (x *boundedIncrement) add(old, lower, upper *big.Float) (result *big.Float, changes bool) {
	by, _ := x.parseNumber(x.by, bigFromInt(1))
	sum := new(big.Float).Add(old, by)
	switch above, below := sum.Cmp(upper) > 0, sum.Cmp(lower) < 0; {
	case !above && !below:
		return sum, true
	case !x.saturate:
		return old, false
	case above:
		return upper, true
	}
	return lower, true
}

// format formats a number, or returns nil if the number overflows the request's type.
func (x *boundedIncrement) format(number *big.Float) []byte {
	if x.float {
		if parse.Overflows(number) {
			return nil
		}
		return parse.FloatText(number)
	}
	n, accuracy := number.Int64()
	if accuracy != big.Exact {
		return nil
	}
	return strconv.AppendInt(nil, n, 10)
}

func (x *boundedIncrement) write(w *resp.Writer, digits []byte) {
	if x.float {
		w.DoubleText(digits)
		return
	}
	n, _ := resp.ParseInt(digits)
	w.Int(n)
}

// store writes the new value and updates the key's expiry as requested.
func (x *boundedIncrement) store(c *command.Call, value []byte) {
	key := c.Args[1]
	at := c.ExpiryOf(key)
	event := ""
	switch {
	case x.persist && at != 0:
		at = 0
		event = "persist"
	case x.expireAt != 0 && (at == 0 || !x.ifNoExpiry):
		at = x.expireAt
		event = "expire"
	}
	c.Put(key, value, at)
	if event != "" && !command.Expired(at, c.Now) {
		c.Notify(key, command.KindString, event, false)
	}
}

// incrEXEvent is the Spec.EventOf function of INCREX.
func incrEXEvent(args [][]byte, _ *command.KeyList, _ int) string {
	if parse.Contains(args[2:], "byfloat") {
		return "incrbyfloat"
	}
	return "incrby"
}
