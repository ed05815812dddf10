package legacy

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// bundleName is the spelling of EXEC that marks an envelope as a bundle.
const bundleName = "exec"

// MarksBundle reports whether the arguments of a valid envelope mark it as a bundle. The mark means
// something only if the sender is a proxy, because clients may spell commands as they like.
func MarksBundle(spec *command.Spec, args [][]byte) bool {
	if spec.Tag == command.TagVegaAs {
		args = args[command.WrappedCommandIndex(args):]
	}
	return resp.EqualFold(args[0], "vega") && string(args[1]) == bundleName
}

// Encode returns the body of the COMMAND request for a call. It overwrites and reuses buffer.
func Encode(buffer []byte, c *forward.Call) []byte {
	args := unrestrictedArgs(c)
	if user := c.Caller.User; user != nil {
		rules := user.Delegation()
		head := resp.Args("vega", "as", "rules", strconv.Itoa(2+len(rules)), user.Name, c.Caller.Address)
		args = slices.Concat(head, rules, args)
	}
	return wire.AppendCommand(buffers.Grow(buffer[:0], c.Size()), uint8(c.Proto), args)
}

// unrestrictedArgs returns the call as the arguments of one command, without its caller.
func unrestrictedArgs(c *forward.Call) [][]byte {
	selection := func() [][]byte { return resp.Args("select", strconv.Itoa(c.Caller.Database)) }
	if c.Form == forward.Single {
		cmd := &c.Commands[0]
		switch {
		case c.ReadID != 0:
			return slices.Concat(selection(), cmd.Args, resp.Args(request.CursorReadID, request.FormatReadID(c.ReadID)))
		case cmd.Spec.IsSearch():
			return slices.Concat(selection(), cmd.Args)
		}
		return cmd.Args
	}

	e := envelope{args: resp.Args("vega", "EXEC", "")}
	switch c.Form {
	case forward.Bundle:
		e.args[1] = []byte(bundleName)
	case forward.AllOrNothing:
		e.args[1] = []byte("commit")
	}
	for _, check := range c.Checks {
		e.args = append(e.args, check.Key, e.number(check.Version))
	}
	// A transaction also lists the keys of its commands, so that the envelope declares every key.
	if c.Form != forward.Bundle {
		anyVersion := []byte("*")
		for i := range c.Commands {
			for key := range c.Commands[i].Keys {
				e.args = append(e.args, key, anyVersion)
			}
		}
	}
	e.args[2] = e.number(uint64(len(e.args)-3) / 2)
	if selectsDatabase(c) {
		e.addCommand(selection())
	}
	for i := range c.Commands {
		e.addCommand(c.Commands[i].Args)
	}
	return e.args
}

// envelope collects the arguments of VEGA EXEC or VEGA COMMIT (see request.Request.Unwrap).
type envelope struct {
	args   [][]byte
	digits []byte // backing memory for the numbers in args
}

func (e *envelope) number(n uint64) []byte {
	start := len(e.digits)
	e.digits = strconv.AppendUint(e.digits, n, 10)
	return e.digits[start:]
}

func (e *envelope) addCommand(args [][]byte) {
	e.args = append(e.args, e.number(uint64(len(args))))
	e.args = append(e.args, args...)
}

// selectsDatabase reports whether a SELECT must be inserted at the start of a transaction. A command
// without keys, such as DBSIZE, has no other way to tell an old node its database.
func selectsDatabase(c *forward.Call) bool {
	isKeyless := func(cmd request.Command) bool {
		return cmd.Spec.Kind == command.KindServer && !cmd.Spec.Has(command.Publishes)
	}
	return c.Form != forward.Single && c.Caller.Database != 0 && slices.ContainsFunc(c.Commands, isKeyless)
}

// movingReply replaces a redirect that an old node has put into a reply.
const movingReply = "-TRYAGAIN the key's partition is moving; nothing was executed\r\n"

// ClientReply returns the reply that the client must receive. It hides redirects, and removes the
// reply to a SELECT that Encode has inserted. It must be applied even to the reply of a local attempt,
// which may have been stored by a remote one.
func ClientReply(c *forward.Call, reply []byte) []byte {
	// A script is free to return any error.
	if code := request.ErrorCode(reply); (code == "MOVED" || code == "ASK") && !isScript(c) {
		return []byte(movingReply)
	}
	if !selectsDatabase(c) {
		return reply
	}
	if elements, ok := request.Elements(reply, 1+len(c.Commands)); ok {
		return request.Array(elements[1:])
	}
	return reply
}

// reasons maps the texts of rejections to their reasons. It must not be modified.
var reasons = map[string]wire.Reason{
	string(request.ErrKeyReserved):    wire.KeyReserved,
	string(request.ErrHandover):       wire.Handover,
	string(request.ErrPushPending):    wire.PushPending,
	request.ErrHandoverElsewhere.Text: wire.HandoverElsewhere,
	request.ErrOnePartition.Text:      wire.SeveralPartitions,
	command.ReplyBudgetFull:           wire.ReplyBudget,
}

// Interpret fills in the result header that the reply to a COMMAND lacks.
func Interpret(c *forward.Call, reply *wire.Response) {
	head := &reply.Result
	if reply.Status != wire.OK {
		head.Reason = reasons[string(reply.Body)]
		return
	}
	head.Unrecorded = reply.Flags&wire.ReplyRetryAfter != 0
	body := cutReports(c, reply)
	code := request.ErrorCode(body)
	switch {
	// A script can return this error too, but an old node offers no way to tell the difference.
	case isScript(c) && code == request.ErrNoScript.Code:
		head.Reason = wire.MissingScript
	case c.Form == forward.Bundle && code != "" && storesNothing(c):
		head.Effect = wire.NotExecuted
	case c.ReadOnly && hasError(body, command.ErrReplyLimit):
		head.Reason = wire.ReplyLimit
	case c.ReadOnly && hasError(body, command.ErrWorkLimit):
		head.Reason = wire.WorkLimit
	}
}

// storesNothing reports whether a call neither writes nor has its reply stored. Unlike Call.ReadOnly,
// that is also true of read-only scripts.
func storesNothing(c *forward.Call) bool {
	r := request.Request{Form: request.Transaction, Commands: c.Commands}
	return !c.AsJob && !r.MayWrite()
}

func isScript(c *forward.Call) bool { return c.Form == forward.Single && c.Commands[0].Spec.IsScript() }

// cutReports records the sizes of the reports at the end of a reply, and returns the rest.
func cutReports(c *forward.Call, reply *wire.Response) (body []byte) {
	if !c.WantsScriptCalls && !c.WantsUsedKeys {
		return reply.Body
	}
	body, reports, ok := resp.CutValue(reply.Body)
	if !ok {
		return reply.Body
	}
	// The script's calls, if there are any, are a bulk string. The list of keys never is.
	if calls, rest, _ := resp.CutReply(reports); calls.Kind == '$' {
		reply.Result.ScriptCallBytes = uint32(len(reports) - len(rest))
		reports = rest
	}
	reply.Result.UsedKeyBytes = uint32(len(reports))
	return body
}

// hasError reports whether a reply or one of its elements is an error with the text of want. Unlike
// a search for the text, it is not misled by stored values.
func hasError(reply []byte, want *resp.Error) bool {
	if !bytes.Contains(reply, []byte(want.Text)) {
		return false
	}
	for {
		element, rest, ok := resp.CutReply(reply)
		if !ok {
			return false
		}
		if element.Kind == '-' && strings.Contains(string(element.Bulk), want.Text) {
			return true
		}
		reply = rest
	}
}
