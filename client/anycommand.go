package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements Do, which picks one of two transports for a Redis command. If the client can
// locate the command's keys, it wraps the command in a COMMAND request of VegaDB's native protocol
// and sends it to the leader of the keys' partition, with safe retries. Any other command is sent
// once, to any node, on a plain Redis protocol (RESP) connection.

// Do executes an arbitrary Redis command and returns its reply:
//
//	added, err := c.Do(ctx, "HSET", "user:1", "name", "Ann", "age", 36) // int64(2)
//
// Each argument must be a string, a []byte, a number or a bool, which is sent as 1 or 0. The reply
// is a string, int64, float64, bool, []any or map[string]any, or nil for a null reply. An error
// reply is returned as an [*Error]. An error inside an array is an element of that type.
//
// Scripts, and commands whose keys are at fixed argument positions, behave like the client's other
// calls: they are retried until the deadline and take effect only once. Read or write options (see
// [Option]) may be included in args. EVAL_RO, EVALSHA_RO and FCALL_RO also accept
// [WithConsistency], but always run on a leader.
//
// All other commands, such as INFO, LMPOP and BLPOP, are sent to an arbitrary node over the Redis
// protocol. They accept no options and are not retried, so a lost reply to a write results in
// [ErrUnknownOutcome]. For a blocking command, pass a context whose deadline is later than the
// command's own timeout.
//
// Because connections are shared, commands that change or depend on the state of a connection are
// rejected with [ErrInvalidArgument]. Examples are MULTI, SELECT, WAIT, CLIENT TRACKING and VEGA
// CONSISTENCY.
//
// A script that fails returns [ErrScript], and keeps the writes that it made before. To
// avoid sending a script's source with every call, use a [Script].
func (c *Client) Do(ctx context.Context, command string, args ...any) (any, error) {
	words, opts, err := commandWords(command, args)
	if err != nil {
		return nil, err
	}
	name := commandName(words)
	if positions := keyPositions(name, words); len(positions) > 0 || isScript(name) {
		return c.doNatively(ctx, name, words, positions, opts)
	}
	if knownCommands[name].ownConnection {
		return nil, invalidArgument(command, "", "not supported because the client's connections are "+
			"shared: use Transact, Subscribe or an option such as WithConsistency instead")
	}
	if len(opts) > 0 {
		return nil, invalidArgument(command, "", opts[0].unsupportedText())
	}
	return c.doInRESP(ctx, name, words)
}

// commandShape describes a command in knownCommands, a table that is generated from the server's
// command table. The fields first, last and step give the positions of the command's keys, as in
// COMMAND INFO, where a negative last counts from the end. For example, MSET has first 1, last -1
// and step 2. The fields are zero for a command that Do does not send over the native protocol.
type commandShape struct {
	first, last, step int
	readOnly          bool
	ownConnection     bool // the command makes sense only on a connection that is not shared
}

// byName inverts a table that groups command names by shape, returning a map from each name to its
// shape.
func byName(lists map[commandShape][]string) map[string]commandShape {
	shapes := map[string]commandShape{}
	for shape, names := range lists {
		for _, name := range names {
			shapes[name] = shape
		}
	}
	return shapes
}

// commandName returns the lowercase name under which knownCommands lists the command in words. A
// subcommand has a name such as "client|tracking".
func commandName(words []string) string {
	name := strings.ToLower(words[0])
	if _, isKnown := knownCommands[name]; isKnown || isScript(name) || len(words) < 2 {
		return name
	}
	return name + "|" + strings.ToLower(words[1])
}

// invalidArgument returns the error for a call that the client rejects without sending it. The key
// may be empty.
func invalidArgument(op, key, message string) error {
	return &Error{Op: op, Key: key, Status: statusInvalidArgument, Message: message}
}

// commandWords converts the arguments of Do to strings, and returns any options among them
// separately. The first word is the command name.
func commandWords(command string, args []any) (words []string, opts []Option, err error) {
	words = append(make([]string, 0, 1+len(args)), command)
	for i, arg := range args {
		if o, ok := arg.(Option); ok {
			opts = append(opts, o)
			continue
		}
		word, ok := formatArg(arg)
		if !ok {
			return nil, nil, invalidArgument(command, "",
				fmt.Sprintf("argument %d has unsupported type %T: pass a string, a []byte, a "+
					"number or a bool", i+1, arg))
		}
		words = append(words, word)
	}
	return words, opts, nil
}

// formatArg converts one argument of Do to a string. It returns false if the type is not supported.
func formatArg(arg any) (word string, ok bool) {
	switch arg := arg.(type) {
	case string:
		return arg, true
	case []byte:
		return string(arg), true
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return fmt.Sprint(arg), true // excludes time.Duration, since the unit depends on the command
	case float32:
		return strconv.FormatFloat(float64(arg), 'f', -1, 32), true
	case float64:
		return strconv.FormatFloat(arg, 'f', -1, 64), true
	case bool:
		if arg {
			return "1", true
		}
		return "0", true
	}
	if v := reflect.ValueOf(arg); v.Kind() == reflect.String {
		return v.String(), true
	}
	return "", false
}

// keyPositions returns the indexes of the command's keys in words, or nil if they are not known.
func keyPositions(name string, words []string) (positions []int) {
	shape := knownCommands[name]
	// Script commands have the form "EVAL script numkeys key... arg...", so the keys start at index 3.
	if isScript(name) && len(words) > 2 {
		n, _ := strconv.ParseUint(words[2], 10, 20) // the server will report an invalid number
		shape = commandShape{first: 3, last: 2 + int(n), step: 1}
	}
	if shape.last < 0 {
		shape.last += len(words)
	}
	for i := shape.first; i > 0 && i <= shape.last && i < len(words); i += shape.step {
		positions = append(positions, i)
	}
	return positions
}

// storeKeys adds the database prefix to the keys at the given positions in words. A script without
// keys carries the prefix on its number of keys instead.
func (c *Client) storeKeys(name string, words []string, positions []int) {
	for _, pos := range positions {
		words[pos] = c.storedKey(words[pos])
	}
	if len(positions) == 0 && isScript(name) && len(words) > 2 {
		words[2] = c.storedKey(words[2])
	}
}

// routeCommand records the command's script and keys in cl, so that the call can be routed to the
// right node.
func (c *Client) routeCommand(cl *call, name string, words []string, positions []int) {
	if len(words) > 1 && isScript(name) {
		c.nodes.RouteScript(cl.Call, nodeclient.ViewOf(words[1]))
	}
	if len(positions) < 2 {
		return
	}
	keys := make([]string, len(positions))
	for i, pos := range positions {
		keys[i] = words[pos]
	}
	c.nodes.RouteByKeys(cl.Call, keys)
}

// doNatively executes a command as a COMMAND request in the native protocol, with the usual routing
// and retries. The positions argument holds the indexes of the command's keys in words.
func (c *Client) doNatively(
	ctx context.Context, name string, words []string, positions []int, opts []Option,
) (any, error) {
	cl := c.begin(wire.OpCommand, "")
	defer c.release(cl)
	c.storeKeys(name, words, positions)
	if len(positions) > 0 {
		cl.Key = words[positions[0]]
	}
	// Request the reply in RESP3, which distinguishes maps, floats and booleans.
	cl.setCommandFor(3, words)
	if len(positions) == 0 {
		cl.Tag = nil
	}
	allowed := writeOptions
	if knownCommands[name].readOnly {
		cl.Req.OpFlags |= wire.CommandReads
		allowed = readOptions
	}
	isReadOnlyScript := strings.HasSuffix(name, "_ro") && isScript(name)
	// A leader can serve a read under its lease without contacting the other replicas. It does so
	// for a script only if the request specifies a consistency level, even if that level is the
	// default.
	if isReadOnlyScript {
		cl.Req.Flags |= wire.FlagConsistency
		cl.Req.Consistency = wire.ConsistencyDefault
		allowed |= optConsistency
	}
	if err := cl.apply(opts, allowed); err != nil {
		return nil, err
	}
	// Only leaders run scripts, so the weaker levels that followers serve do not apply.
	if isReadOnlyScript {
		cl.Req.Consistency = cl.Req.Consistency.AtLeader()
	}
	c.routeCommand(cl, name, words, positions)
	if err := c.do(ctx, cl); err != nil {
		return nil, err
	}
	reply, rest := goValue(cl.Dst)
	if rest == nil {
		return nil, c.malformed(cl, resp.ErrMalformed)
	}
	if replyErr, ok := reply.(*Error); ok {
		return nil, c.annotate(cl, replyErr)
	}
	if isScript(name) {
		markScriptErrors(reply)
	}
	return reply, nil
}

// markScriptErrors turns the errors inside a script's reply into ErrScript.
func markScriptErrors(reply any) {
	switch reply := reply.(type) {
	case *Error:
		reply.Status = statusScriptError
		reply.effect = Executed
	case []any:
		for _, element := range reply {
			markScriptErrors(element)
		}
	case map[string]any:
		for _, value := range reply {
			markScriptErrors(value)
		}
	}
}

// doInRESP executes a command over the Redis protocol and reports it to the observer.
func (c *Client) doInRESP(ctx context.Context, name string, words []string) (reply any, err error) {
	outcome := Outcome{}
	if c.opts.Observer != nil {
		if end := c.opts.Observer.Begin(ctx, words[0], ""); end != nil {
			defer func() {
				outcome.Err = err
				end(outcome)
			}()
		}
	}
	reply, outcome.Node, err = c.exchange(ctx, name, words)
	if e, ok := errors.AsType[*Error](err); ok {
		e.Op = words[0]
		e.Node = outcome.Node
	}
	return reply, err
}

// exchange sends a command over the Redis protocol, without retrying, and returns the reply and the
// address of the node that it used.
func (c *Client) exchange(ctx context.Context, name string, words []string) (reply any, node string, err error) {
	ctx, cancel := c.nodes.WithTimeout(ctx)
	defer cancel()
	rc, err := c.getRedisConn(ctx)
	if err != nil {
		return nil, "", err
	}
	raw, err := rc.do(ctx, words...)
	if err != nil {
		rc.close()
		failed := c.interrupted(ctx, err)
		if !knownCommands[name].readOnly {
			unknown := failed.internal()
			unknown.MakeUnknown()
			failed = publicError(*unknown)
		}
		return nil, rc.address, failed
	}
	c.putRedisConn(rc)
	reply, _ = goValue(raw)
	if failed, ok := reply.(*Error); ok {
		if wire.UnknownText(failed.Message) == failed.Message { // the node received no reply from the leader
			failed.Status = statusUnknownOutcome
		}
		return nil, rc.address, failed
	}
	return reply, rc.address, nil
}

// goValue converts the first RESP reply in b to a Go value, as documented for Do, and returns the
// bytes that follow it. If the reply is malformed, rest is nil.
func goValue(b []byte) (value any, rest []byte) {
	r, rest, ok := resp.CutReply(b)
	if !ok {
		return nil, nil
	}
	elements := make([]any, r.Following())
	for i := range elements {
		elements[i], rest = goValue(rest)
		if rest == nil {
			return nil, nil
		}
	}
	if r.Null {
		return nil, rest
	}
	// Kind is the RESP type byte: ':' integer, '#' boolean, ',' double, '-' and '!' error, '='
	// verbatim string, '*' array, '~' set, '>' push and '%' map. Everything else is returned as a
	// string.
	switch r.Kind {
	case ':':
		return r.N, rest
	case '#':
		return string(r.Bulk) == "t", rest
	case ',':
		f, _ := strconv.ParseFloat(string(r.Bulk), 64) // also accepts inf and nan
		return f, rest
	case '-', '!':
		return commandError(string(r.Bulk)), rest
	case '=':
		_, text, _ := bytes.Cut(r.Bulk, []byte(":")) // strip the verbatim string's format prefix
		return string(text), rest
	case '*', '~', '>':
		return elements, rest
	case '%':
		fields := make(map[string]any, r.N)
		for pair := range slices.Chunk(elements, 2) {
			fields[fmt.Sprint(pair[0])] = pair[1]
		}
		return fields, rest
	}
	return string(r.Bulk), rest
}
