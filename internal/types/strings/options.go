package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// expiryFromNow reads the expiry of SET and similar commands, which must be positive.
func expiryFromNow(number []byte, u parse.ExpiryUnit, now int64) (at int64, ok bool) {
	v, ok := resp.ParseInt(number)
	if !ok || v <= 0 {
		return 0, false
	}
	return u.Absolute(v, now)
}

// expiryFault returns the error for a number that expiryFromNow has refused.
func expiryFault(number []byte, name string) *resp.Error {
	if _, ok := resp.ParseInt(number); !ok {
		return command.ErrNotInteger
	}
	return parse.ErrExpireTime(name)
}

// stringOptions are the options after key and value in SET, after the key in GETEX, and after the
// last value in MSETEX.
type stringOptions struct {
	flags   command.OpFlags
	persist bool
	unit    parse.ExpiryUnit
	expiry  []byte // the number, with a unit
	ifEqual []byte // not nil: only if the old value is this
}

// expireAt returns the expiry in unix ms; 0: none.
func (o *stringOptions) expireAt(now int64, name string) (int64, *resp.Error) {
	if o.unit == parse.NoExpiry {
		return 0, nil
	}
	at, ok := expiryFromNow(o.expiry, o.unit, now)
	if !ok {
		return 0, expiryFault(o.expiry, name)
	}
	return at, nil
}

// The commands have different options.
const (
	allowedSet = iota
	allowedGetEX
	allowedMSetEX
)

// parseStringOptions accepts and refuses the same combinations as Redis: an option may be repeated, but two
// different expiry or condition options are an error.
func parseStringOptions(args [][]byte, allowed int) (o stringOptions, err error) {
	for i := 0; i < len(args); i++ {
		word := args[i]
		switch {
		case allowed != allowedGetEX && resp.EqualFold(word, "nx") &&
			o.flags&command.IfPresent == 0 && o.ifEqual == nil:
			o.flags |= command.IfAbsent
		case allowed != allowedGetEX && resp.EqualFold(word, "xx") && o.flags&command.IfAbsent == 0 && o.ifEqual == nil:
			o.flags |= command.IfPresent
		case allowed == allowedSet && resp.EqualFold(word, "get"):
			o.flags |= command.ReturnOld
		case allowed == allowedSet && resp.EqualFold(word, "ifeq") &&
			o.flags&(command.IfAbsent|command.IfPresent) == 0 && o.ifEqual == nil && i+1 < len(args):
			i++
			o.ifEqual = args[i]
		case allowed != allowedGetEX && resp.EqualFold(word, "keepttl") && o.unit == parse.NoExpiry:
			o.flags |= command.KeepTTL
		case allowed == allowedGetEX && resp.EqualFold(word, "persist") && o.unit == parse.NoExpiry:
			o.persist = true
		default:
			unit := parse.ExpiryOption(word)
			if unit == parse.NoExpiry || i+1 == len(args) || o.flags&command.KeepTTL != 0 || o.persist ||
				o.unit != parse.NoExpiry && o.unit != unit {
				return o, command.ErrSyntax
			}
			i++
			o.unit, o.expiry = unit, args[i]
		}
	}
	return o, nil
}
