package hash

import (
	"math"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file reads the arguments FIELDS count field..., and the options around them.

// fieldsAfter reads the arguments FIELDS count field... of commands without options.
func fieldsAfter(args [][]byte) (fields [][]byte, err *resp.Error) {
	if !resp.EqualFold(args[0], "fields") {
		return nil, resp.Err("Mandatory argument FIELDS is missing or not at the right position")
	}
	n, ok := resp.ParseInt(args[1])
	switch {
	case !ok || n < 1:
		return nil, resp.Err("Number of fields must be a positive integer")
	case n != int64(len(args)-2):
		return nil, resp.Err("The `numfields` parameter must match the number of arguments")
	}
	return args[2:], nil
}

// eachField executes a command of the form KEY FIELDS count field...: its reply is an array of what
// reply writes for each field. h is nil if the key holds another type.
func eachField(c *command.Call, h *store.Collection, reply func(name []byte, e store.Element, found bool)) {
	if h == nil {
		return
	}
	fields, err := fieldsAfter(c.Args[2:])
	if c.ReplyIfError(err) {
		return
	}
	c.W.Array(len(fields))
	for _, name := range fields {
		e, found := liveField(c, h, name)
		reply(name, e, found)
	}
}

// fieldFaults are texts of errors, which depend on the command.
type fieldFaults struct {
	count string // the number of fields is not positive
	short string // there is nothing after it
}

var (
	expireFaults = fieldFaults{
		"Parameter `numFields` should be greater than 0", "FIELDS requires at least numfields and one field argument",
	}
	otherFaults = fieldFaults{"invalid number of fields", "wrong number of arguments"}
)

// parseFields reads FIELDS count field..., with options before and after it. Each field has width
// arguments. option reads an option at the beginning of args and returns the number of its
// arguments, or 0 if it is none.
func parseFields(
	args [][]byte,
	width int64,
	faults fieldFaults,
	option func(args [][]byte) (used int, err *resp.Error),
) (fields [][]byte, err *resp.Error) {
	for len(args) > 0 {
		if !resp.EqualFold(args[0], "fields") {
			used, err := option(args)
			if err != nil {
				return nil, err
			}
			if used == 0 {
				return nil, resp.Errf("unknown argument: %s", command.Quoted(args[0]))
			}
			args = args[used:]
			continue
		}
		if fields != nil {
			return nil, resp.Err("FIELDS keyword specified multiple times")
		}
		if len(args) < 3 {
			return nil, resp.Err(faults.short)
		}
		n, ok := resp.ParseInt(args[1])
		switch args = args[2:]; {
		case !ok || n < 1 || n > math.MaxInt32:
			return nil, resp.Err(faults.count)
		case n*width > int64(len(args)):
			return nil, resp.Err("wrong number of arguments")
		}
		fields = args[:n*width]
		args = args[n*width:]
	}
	if fields == nil {
		return nil, resp.Err("missing FIELDS argument")
	}
	return fields, nil
}

// conditionOption reads NX, XX, GT or LT.
func conditionOption(flags *command.OpFlags, arg []byte) (used int, err *resp.Error) {
	flag, bad := parse.ExpireConditions([][]byte{arg})
	switch {
	case bad != nil:
		return 0, nil
	case *flags != 0 && *flags != flag:
		return 0, resp.Err("Multiple condition flags specified")
	}
	*flags = flag
	return 1, nil
}

// existenceOption returns IfAbsent or IfPresent if arg is the option with that name, and otherwise 0.
func existenceOption(arg []byte, ifAbsent, ifPresent string) command.OpFlags {
	return [...]command.OpFlags{0, command.IfAbsent, command.IfPresent}[parse.Choice(arg, ifAbsent, ifPresent)]
}

// fieldExpiry is the expiry in HGETEX and HSETEX.
type fieldExpiry struct {
	other  string // the option that can be in place of a time, in lower case
	given  bool   // there is a time, or the other option
	chosen bool   // there is the other option
	at     int64  // unix ms
}

// option reads an option of the named command.
func (x *fieldExpiry) option(name []byte, args [][]byte, now int64) (used int, err *resp.Error) {
	unit := parse.ExpiryOption(args[0])
	other := resp.EqualFold(args[0], x.other)
	switch {
	case unit == parse.NoExpiry && !other:
		return 0, nil
	case x.given:
		return 0, resp.Errf("Only one of EX, PX, EXAT, PXAT or %s arguments can be specified",
			strings.ToUpper(x.other))
	case other:
		x.given = true
		x.chosen = true
		return 1, nil
	case len(args) < 2:
		return 0, resp.Err("missing expire time")
	}
	x.given = true
	x.at, err = fieldTime(name, args[1], unit, now)
	return 2, err
}
