package hash

import (
	"math"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file parses the argument block "FIELDS count field...", which the field expiry commands use,
// along with the options that may surround it. For example, in "HEXPIRE key 60 NX FIELDS 2 a b", NX
// is an option, and a and b are the fields. The error texts match Redis.

// parsePlainFields parses "FIELDS count field..." for commands that have no options, and returns
// the fields.
func parsePlainFields(args [][]byte) (fields [][]byte, err *resp.Error) {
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

// eachField executes a command of the form "key FIELDS count field...". It writes an array header
// and then calls reply to write the element for each field. It does nothing if h is nil, which
// means that the key holds another type.
func eachField(c *command.Call, h *store.Collection, reply func(name []byte, e store.Element, found bool)) {
	if h == nil {
		return
	}
	fields, err := parsePlainFields(c.Args[2:])
	if c.ReplyIfError(err) {
		return
	}
	c.W.Array(len(fields))
	for _, name := range fields {
		e, found := liveField(c, h, name)
		reply(name, e, found)
	}
}

// fieldErrors holds the error texts for a malformed FIELDS block, which Redis words differently for
// different commands.
type fieldErrors struct {
	count string // the field count is not positive
	short string // too few arguments follow FIELDS
}

var (
	expireErrors = fieldErrors{
		"Parameter `numFields` should be greater than 0", "FIELDS requires at least numfields and one field argument",
	}
	otherErrors = fieldErrors{"invalid number of fields", "wrong number of arguments"}
)

// parseFields parses "FIELDS count field...", which may be preceded and followed by options. Each
// field consists of width arguments: 1 for a name alone, or 2 for a name and a value.
//
// The option callback parses one option at the start of its arguments. It returns the number of
// arguments consumed, or 0 if it does not recognize the option.
func parseFields(
	args [][]byte,
	width int64,
	texts fieldErrors,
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
			return nil, resp.Err(texts.short)
		}
		n, ok := resp.ParseInt(args[1])
		switch args = args[2:]; {
		case !ok || n < 1 || n > math.MaxInt32:
			return nil, resp.Err(texts.count)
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

// conditionOption parses NX, XX, GT or LT into flags. It returns 1 if arg is one of those options,
// and 0 otherwise.
func conditionOption(flags *command.OpFlags, arg []byte) (used int, err *resp.Error) {
	flag, parseErr := parse.ExpireConditions([][]byte{arg})
	switch {
	case parseErr != nil:
		return 0, nil
	case *flags != 0 && *flags != flag:
		return 0, resp.Err("Multiple condition flags specified")
	}
	*flags = flag
	return 1, nil
}

// existenceOption returns IfAbsent if arg matches ifAbsent, IfPresent if it matches ifPresent, and
// 0 otherwise.
func existenceOption(arg []byte, ifAbsent, ifPresent string) command.OpFlags {
	// parse.Choice returns the 1-based position of the matching word, or 0 if there is none.
	return [...]command.OpFlags{0, command.IfAbsent, command.IfPresent}[parse.Choice(arg, ifAbsent, ifPresent)]
}

// fieldExpiry holds the expiry option of HGETEX or HSETEX. The option is either a time or a
// keyword, which is PERSIST for HGETEX and KEEPTTL for HSETEX.
type fieldExpiry struct {
	keyword    string // the keyword accepted instead of a time, in lower case
	given      bool   // whether a time or the keyword was given
	hasKeyword bool   // whether the keyword was given
	at         int64  // Unix time in milliseconds
}

// option parses an expiry option and returns the number of arguments consumed, or 0 if args does
// not start with one. name is the command name to use in errors.
func (x *fieldExpiry) option(name []byte, args [][]byte, now int64) (used int, err *resp.Error) {
	unit := parse.ExpiryOption(args[0])
	isKeyword := resp.EqualFold(args[0], x.keyword)
	switch {
	case unit == parse.NoExpiry && !isKeyword:
		return 0, nil
	case x.given:
		return 0, resp.Errf("Only one of EX, PX, EXAT, PXAT or %s arguments can be specified",
			strings.ToUpper(x.keyword))
	case isKeyword:
		x.given = true
		x.hasKeyword = true
		return 1, nil
	case len(args) < 2:
		return 0, resp.Err("missing expire time")
	}
	x.given = true
	x.at, err = parseExpiry(name, args[1], unit, now)
	return 2, err
}
