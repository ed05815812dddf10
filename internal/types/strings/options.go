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
const existence = command.IfAbsent | command.IfPresent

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
	var chosen parse.ExpiryUnit
	var expiry []byte // the argument of EX, PX, EXAT or PXAT
	writes := allowed != allowedGetEX
	for i := 0; i < len(args); i++ {
		word := args[i]
		hasValue := i+1 < len(args)
		switch {
		case writes && resp.EqualFold(word, "nx"):
			o.flags |= command.IfAbsent
		case writes && resp.EqualFold(word, "xx"):
			o.flags |= command.IfPresent
		case writes && resp.EqualFold(word, "keepttl"):
			o.flags |= command.KeepTTL
		case !writes && resp.EqualFold(word, "persist"):
			o.persist = true
		case allowed == allowedSet && resp.EqualFold(word, "get"):
			o.flags |= command.ReturnOld
		case allowed == allowedSet && hasValue && o.accepts(testOf(word)):
			i++
			o.compare = comparison{testOf(word), args[i]}
		default:
			unit := parse.ExpiryOption(word)
			changesUnit := chosen != parse.NoExpiry && chosen != unit
			if unit == parse.NoExpiry || !hasValue || changesUnit {
				return o, command.ErrSyntax
			}
			i++
			chosen = unit
			expiry = args[i]
		}
	}
	hasNoTime := o.persist || o.flags&command.KeepTTL != 0
	if o.flags&existence == existence || (hasNoTime && chosen != parse.NoExpiry) {
		return o, command.ErrSyntax
	}
	if chosen != parse.NoExpiry {
		o.expireAt, err = expiryFromNow(name, expiry, chosen, now)
	}
	return o, err
}

// accepts reports whether the comparison option t may follow the options parsed so far. As in
// Redis, NX and XX may come after a comparison option, but not before it.
func (o *stringOptions) accepts(t test) bool {
	return t != noTest && o.flags&existence == 0 && (o.compare.test == noTest || o.compare.test == t)
}
