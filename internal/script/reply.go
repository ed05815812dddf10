package script

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file converts between RESP and Lua values in both directions. replyReader converts the reply
// to a redis.call into Lua values, and replyWriter converts the script's result into the reply for
// the client.
//
// Both count what they create against the script's memory limit, through reserve or the meter's
// tryReserve. Constants such as tableBytes are estimated sizes of the interpreter's structures.
// Values are allocated from the arena, a block of memory that is reused from one script to the
// next. A table that a script returns may be a read-only proxy, so the writer calls unwrap to reach
// its contents.

var errReply = errors.New("ERR malformed reply of a command")

// A replyReader converts a command's RESP reply to Lua values, following the rules in the "Data
// type conversion" section of the Redis documentation.
type replyReader struct {
	thread
	buf   []byte // the unread part of the reply
	depth int    // current nesting, up to maxReplyDepth
}

const maxReplyDepth = 128

// take consumes the n bytes of a bulk string and the CRLF after them, and charges them to the script.
func (r *replyReader) take(n int) ([]byte, error) {
	if n < 0 || len(r.buf) < n+2 {
		return nil, errReply
	}
	r.reserve(slotBytes + n)
	b := r.buf[:n]
	r.buf = r.buf[n+2:]
	return b, nil
}

// value reads the next RESP value, including its nested values.
func (r *replyReader) value() (lua.LValue, error) {
	r.depth++
	v, err := r.convert()
	r.depth--
	return v, err
}

// convert does the work of value, which tracks the depth.
func (r *replyReader) convert() (lua.LValue, error) {
	line, after, ok := bytes.Cut(r.buf, []byte("\r\n"))
	if !ok || len(line) == 0 || r.depth > maxReplyDepth {
		return nil, errReply
	}
	r.buf = after
	kind := line[0]
	rest := line[1:]
	if kind != '$' && kind != ':' && kind != '*' { // most other types become a table with one field
		r.reserve(tableBytes + smallMapBytes + entryBytes + len(rest))
	}
	switch kind {
	case '+':
		return r.record(okField, r.arena.text(rest)), nil
	case '-':
		// The table includes ignore_error_stats_update, as it does in Redis.
		return r.commandError(string(rest)), nil
	case '_':
		return lua.LNil, nil
	case '#':
		return lua.LBool(string(rest) == "t"), nil
	case ',':
		f, err := strconv.ParseFloat(string(rest), 64)
		return r.record(lua.LString("double"), lua.LNumber(f)), err
	case '(':
		return r.record(lua.LString("big_number"), lua.LString(rest)), nil
	}
	// For all other types, the line is an integer or a length.
	n, err := strconv.Atoi(stringOf(rest))
	if err != nil {
		return nil, errReply
	}
	switch kind {
	case ':':
		return r.arena.number(float64(n)), nil
	case '$':
		if n < 0 {
			return lua.LFalse, nil
		}
		b, err := r.take(n)
		return r.arena.text(b), err
	case '=': // a verbatim string, such as "txt:hello"
		b, err := r.take(n)
		if err != nil || n < 4 {
			return nil, errReply
		}
		text := r.record(lua.LString("format"), lua.LString(b[:3]))
		text.RawSetString("string", lua.LString(b[4:]))
		return r.record(lua.LString("verbatim_string"), text), nil
	case '*', '>':
		if n < 0 {
			return lua.LFalse, nil
		}
		return r.array(n)
	case '%':
		return r.table("map", n, true)
	case '~':
		return r.table("set", n, false)
	case '|': // an attribute precedes the reply and is hidden from scripts
		if _, err := r.table("", n, true); err != nil {
			return nil, err
		}
		return r.value()
	}
	return nil, errReply
}

func (r *replyReader) array(n int) (lua.LValue, error) {
	t := r.newTable(min(n, len(r.buf)/3)) // an element is at least 3 bytes, so a bogus n is harmless
	for i := range n {
		v, err := r.value()
		if err != nil {
			return nil, err
		}
		r.addElement(t, i+1, v)
	}
	return t, nil
}

// table reads a map or a set and wraps it in a table with the single field kind. A set becomes a
// table that maps each member to true.
func (r *replyReader) table(kind string, n int, hasValues bool) (lua.LValue, error) {
	t := r.newTable(0)
	for range n {
		key, err := r.value()
		if err != nil {
			return nil, err
		}
		var value lua.LValue = lua.LTrue
		if hasValues {
			if value, err = r.value(); err != nil {
				return nil, err
			}
		}
		if key != lua.LNil {
			r.addEntry(t, key, value)
		}
	}
	return r.record(lua.LString(kind), t), nil
}

// record returns a table with one field.
func (vm *machine) record(name, value lua.LValue) *lua.LTable {
	t := vm.arena.table(0)
	setField(t, name, value, 1)
	return t
}

const okField = lua.LString("ok")

// commandError returns the error table for the error reply "-CODE text".
func (vm *machine) commandError(text string) *lua.LTable {
	t := vm.errorTable("-" + text)
	t.RawSetString("ignore_error_stats_update", lua.LTrue)
	return t
}

// errorTable returns the table {err = "CODE message"}. If text starts with '-' and has several words, the
// first word is the code. Otherwise the code is ERR.
func (vm *machine) errorTable(text string) *lua.LTable {
	code := "ERR"
	message, hasCode := strings.CutPrefix(text, "-")
	if first, rest, found := strings.Cut(message, " "); hasCode && found {
		code = first
		message = rest
	}
	return vm.record(lua.LString("err"), lua.LString(code+" "+strings.Trim(message, "\r\n")))
}

// A replyWriter converts a script's result to a RESP reply.
type replyWriter struct {
	*resp.Writer
	vm      *machine
	depth   int
	prepaid int // bytes that array has already charged for values not yet written
}

// maxResultDepth is the nesting depth at which Redis runs out of Lua stack.
const maxResultDepth = maxStack - 5

// value writes a Lua value as RESP. Numbers are truncated to integers, as in Redis.
func (w *replyWriter) value(v lua.LValue) {
	// Charge for every value, because a small table can refer to the same large table many times.
	if !w.charge("") {
		return
	}
	if w.depth >= maxResultDepth {
		w.charge("ERR reached lua stack limit")
		w.writeError("ERR reached lua stack limit")
		return
	}
	switch v := v.(type) {
	case lua.LString:
		if w.charge(v) {
			w.BulkString(string(v))
		}
	case lua.LNumber:
		w.Int(toInt64(float64(v)))
	case lua.LBool:
		switch {
		// Booleans are sent as such only after redis.setresp(3). Otherwise true becomes 1 and false
		// becomes null.
		case w.vm.resp >= 3:
			w.Bool(bool(v))
		case bool(v):
			w.Int(1)
		default:
			w.Null()
		}
	case *lua.LTable:
		w.depth++
		w.table(w.vm.unwrap(v))
		w.depth--
	default:
		w.Null()
	}
}

// charge counts a value that contains text against the script's memory limit. If it returns false,
// the script has been stopped and its reply will be discarded.
func (w *replyWriter) charge(text lua.LString) bool {
	size := valueOverhead + len(text)
	paid := min(size, w.prepaid)
	w.prepaid -= paid
	// Done counts one step, and returns nil as long as the script may continue.
	return w.vm.meter.Done() == nil && w.vm.meter.tryReserve(size-paid)
}

// valueOverhead is the average number of bytes that the type, length and line endings add to a
// value in a reply.
const valueOverhead = 12

// table writes a Lua table. A special field selects the type of the reply: {err = "ERR no"} is an error,
// {ok = "OK"} a simple string, {double = 1.5} a double, and so on. Any other table is an array.
func (w *replyWriter) table(t *lua.LTable) {
	if len(fieldsOf(t).strdict) == 0 {
		w.array(t)
		return
	}
	if text, ok := t.RawGetString("err").(lua.LString); ok && w.charge(text) {
		w.writeError(string(text))
		return
	}
	if text, ok := t.RawGetString("ok").(lua.LString); ok && w.charge(text) {
		w.Simple(oneLine(string(text)))
		return
	}
	if f, ok := t.RawGetString("double").(lua.LNumber); ok {
		w.Double(float64(f))
		return
	}
	if text, ok := t.RawGetString("big_number").(lua.LString); ok && w.charge(text) {
		w.BigNumber(oneLine(string(text)))
		return
	}
	if text, ok := t.RawGetString("verbatim_string").(*lua.LTable); ok {
		text = w.vm.unwrap(text)
		format, hasFormat := text.RawGetString("format").(lua.LString)
		content, hasContent := text.RawGetString("string").(lua.LString)
		if hasFormat && hasContent && w.charge(content) {
			// RESP3 requires the format to be exactly three bytes long, so truncate or pad it.
			w.Verbatim((string(format[:min(len(format), 3)]) + "   ")[:3], string(content))
			return
		}
	}
	if entries, ok := t.RawGetString("map").(*lua.LTable); ok {
		entries = w.vm.unwrap(entries)
		w.Map(entryCount(entries))
		for key, value := range pairs(entries) {
			w.value(key)
			w.value(value)
		}
		return
	}
	if members, ok := t.RawGetString("set").(*lua.LTable); ok {
		members = w.vm.unwrap(members)
		w.Set(entryCount(members))
		for key := range pairs(members) {
			w.value(key)
		}
		return
	}
	w.array(t)
}

func (w *replyWriter) array(t *lua.LTable) {
	var n, size int
	for v := tableGet(t, 1); v != lua.LNil; v = tableGet(t, n+1) { // the first nil ends the array
		text, _ := v.(lua.LString)
		size = min(size+valueOverhead+len(text), 1<<30)
		n++
	}
	// Grow the buffer once, because growing it incrementally would create four times as much
	// garbage.
	if size > maxRetainedBytes && w.vm.meter.tryReserve(size) {
		w.Buf = slices.Grow(w.Buf, size)
		w.prepaid += size
	}
	w.Array(n)
	for i := 1; i <= n; i++ {
		w.value(tableGet(t, i))
	}
}

func entryCount(t *lua.LTable) int {
	n := 0
	for range pairs(t) {
		n++
	}
	return n
}

// writeError writes an error reply. The text must begin with the error code.
func (w *replyWriter) writeError(text string) {
	w.Buf = fmt.Appendf(w.Buf, "-%s\r\n", oneLine(text))
}

// oneLine replaces CR and LF with spaces, because they would terminate a RESP line.
func oneLine(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, "\r", " "), "\n", " ")
}
