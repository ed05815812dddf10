package parse

import (
	"bytes"
	"math"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

var errExpireNX = resp.Err("NX and XX, GT or LT options at the same time are not compatible")

var errExpireGTLT = resp.Err("GT and LT options at the same time are not compatible")

// ErrExpireTime returns the named command's error for an out-of-range expiry time.
func ErrExpireTime(name []byte) *resp.Error {
	return resp.Errf("invalid expire time in '%s' command", bytes.ToLower(name))
}

// ExpiryUnit specifies how the number in an expiry option is interpreted: in seconds or
// milliseconds, and relative to the current time (the In constants) or to the Unix epoch (the At
// constants).
type ExpiryUnit uint8

const (
	NoExpiry  ExpiryUnit = iota
	InSeconds            // EX: seconds from now
	InMillis
	AtSeconds // EXAT: Unix time in seconds
	AtMillis
)

// Absolute converts v, a number in unit u, to a Unix time in milliseconds. now is the current Unix
// time in milliseconds. Negative values and times in the past are allowed. ok is false if the
// result would overflow.
func (u ExpiryUnit) Absolute(v, now int64) (at int64, ok bool) {
	if u == InSeconds || u == AtSeconds {
		if v > math.MaxInt64/1000 || v < math.MinInt64/1000 {
			return 0, false
		}
		v *= 1000
	}
	if u == InSeconds || u == InMillis {
		if v > math.MaxInt64-now {
			return 0, false
		}
		v += now
	}
	return v, true
}

// ExpiryOption returns the unit for the keyword EX, PX, EXAT or PXAT, and NoExpiry for any other
// word.
func ExpiryOption(word []byte) ExpiryUnit {
	return ExpiryUnit(Choice(word, "ex", "px", "exat", "pxat")) // same order as the constants
}

// ExpireConditions parses the options that make EXPIRE and similar commands conditional: NX (only
// if there is no expiry), XX (only if there is one), GT (only if the new expiry is later) and LT
// (only if it is earlier). A non-nil error has type *resp.Error.
func ExpireConditions(args [][]byte) (flags command.OpFlags, err error) {
	for _, word := range args {
		switch Keyword(word) {
		case "nx":
			flags |= command.ExpireNX
		case "xx":
			flags |= command.ExpireXX
		case "gt":
			flags |= command.ExpireGT
		case "lt":
			flags |= command.ExpireLT
		default:
			return 0, resp.Errf("Unsupported option %s", command.Quoted(word))
		}
	}
	switch {
	case flags&command.ExpireNX != 0 && flags != command.ExpireNX:
		return 0, errExpireNX
	case flags&command.ExpireGT != 0 && flags&command.ExpireLT != 0:
		return 0, errExpireGTLT
	}
	return flags, nil
}

// ConditionSyntax is the Spec.Syntax fragment for the options that ExpireConditions parses.
const ConditionSyntax = " condition:[NX | XX | GT | LT]"

// ExpirySyntax is the Spec.Syntax fragment for the four ways of specifying an expiry time.
const ExpirySyntax = "EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds"
