package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// expiryFromNow reads the expiry of SET and similar commands, which must be positive. It returns
// unix ms. name is that of the command.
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

// stringOptions are the options after key and value in SET, after the key in GETEX, and after the
// last value in MSETEX.
type stringOptions struct {
	flags    command.OpFlags
	persist  bool
	expireAt int64 // unix ms; 0: none
	compare  comparison
}

// existence has the flags of NX and XX.
const existence = command.IfAbsent | command.IfPresent

// The commands have different options.
const (
	allowedSet = iota
	allowedGetEX
	allowedMSetEX
)

// parseStringOptions accepts and refuses the same combinations as Redis: an option may be repeated, but two
// different expiry or condition options are an error.
func parseStringOptions(name []byte, args [][]byte, allowed int, now int64) (o stringOptions, err *resp.Error) {
	var chosen parse.ExpiryUnit
	var expiry []byte // the number after that unit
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

// accepts reports whether a test may follow the options so far. As in Redis, NX and XX may stand
// after a test, but not before it.
func (o *stringOptions) accepts(t test) bool {
	return t != noTest && o.flags&existence == 0 && (o.compare.test == noTest || o.compare.test == t)
}
