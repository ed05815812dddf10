package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// expiryFromNow parses the expiry argument of SET or a similar command, which must be positive, and
// converts it to Unix milliseconds. name is the command's name, for use in the error message.
func expiryFromNow(name, number []byte, u parse.ExpiryUnit, now int64) (at int64, err *resp.Error) {
	v, ok := resp.ParseInt(number)
	if !ok {
		return 0, command.ErrNotInteger
	}
	if at, ok = u.Absolute(v, now); !ok || v <= 0 {
		return 0, parse.ErrExpireTime(name)
	}
	return at, nil
}

// stringOptions holds the parsed options of SET, GETEX or MSETEX.
type stringOptions struct {
	flags    command.OpFlags
	persist  bool
	expireAt int64 // in Unix ms, or 0 for no expiry
	compare  comparison
}

// existenceFlags is the mask of the NX and XX flags.
const existenceFlags = command.IfAbsent | command.IfPresent

// These constants tell parseStringOptions which command's options to accept.
const (
	allowedSet = iota
	allowedGetEX
	allowedMSetEX
)

// parseStringOptions parses the options of SET, GETEX or MSETEX. It accepts the same combinations
// as Redis: the same option may be given more than once, but two different expiry options or two
// different conditions are an error.
func parseStringOptions(name []byte, args [][]byte, allowed int, now int64) (o stringOptions, err *resp.Error) {
	var expiryUnit parse.ExpiryUnit
	var expiry []byte // the argument of EX, PX, EXAT or PXAT
	setsValue := allowed != allowedGetEX
	for i := 0; i < len(args); i++ {
		word := args[i]
		hasValue := i+1 < len(args)
		switch {
		case setsValue && resp.EqualFold(word, "nx"):
			o.flags |= command.IfAbsent
		case setsValue && resp.EqualFold(word, "xx"):
			o.flags |= command.IfPresent
		case setsValue && resp.EqualFold(word, "keepttl"):
			o.flags |= command.KeepTTL
		case !setsValue && resp.EqualFold(word, "persist"):
			o.persist = true
		case allowed == allowedSet && resp.EqualFold(word, "get"):
			o.flags |= command.ReturnOld
		case allowed == allowedSet && hasValue && o.accepts(parseCompareOp(word)):
			i++
			o.compare = comparison{parseCompareOp(word), args[i]}
		default:
			unit := parse.ExpiryOption(word)
			changesUnit := expiryUnit != parse.NoExpiry && expiryUnit != unit
			if unit == parse.NoExpiry || !hasValue || changesUnit {
				return o, command.ErrSyntax
			}
			i++
			expiryUnit = unit
			expiry = args[i]
		}
	}
	forbidsExpiry := o.persist || o.flags&command.KeepTTL != 0
	if o.flags&existenceFlags == existenceFlags || (forbidsExpiry && expiryUnit != parse.NoExpiry) {
		return o, command.ErrSyntax
	}
	if expiryUnit != parse.NoExpiry {
		o.expireAt, err = expiryFromNow(name, expiry, expiryUnit, now)
	}
	return o, err
}

// accepts reports whether the comparison option t may follow the options parsed so far. As in
// Redis, NX and XX may come after a comparison option, but not before it.
func (o *stringOptions) accepts(t compareOp) bool {
	return t != noCompare && o.flags&existenceFlags == 0 && (o.compare.op == noCompare || o.compare.op == t)
}
