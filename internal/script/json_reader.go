package script

import (
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
)

// jsonReader is the recursive descent parser behind cjson.decode. It converts JSON text directly to
// Lua values, with one token of lookahead. On invalid input it raises a Lua error, which unwinds
// the parser, so its methods do not return errors. The messages use the same token names as Lua
// CJSON.
type jsonReader struct {
	*jsonOptions
	thread
	data  string
	at    int
	depth int

	// The remaining fields describe the current token.
	kind  string // a token name such as "T_OBJ_BEGIN", or a description of a lexical error
	start int
	value lua.LValue // set for strings, numbers, booleans and null
}

// document parses the entire input, which must consist of exactly one value.
func (r *jsonReader) document() lua.LValue {
	if len(r.data) >= 2 && (r.data[0] == 0 || r.data[1] == 0) {
		r.fail("JSON parser does not support UTF-16 or UTF-32")
	}
	r.next()
	v := r.parse()
	r.next()
	r.expect("T_END", "the end")
	return v
}

func (r *jsonReader) expected(what string) {
	r.fail("Expected %s but found %s at character %d", what, r.kind, r.start+1)
}

// descend enters an array or object, and enforces the nesting limit.
func (r *jsonReader) descend() {
	r.tick()
	r.depth++
	if r.depth > r.decodeDepth || r.depth > maxJSONDepth/2 {
		r.fail("Found too many nested data structures (%d) at character %d", r.depth, r.at)
	}
}

// parse parses and returns the value that starts at the current token.
func (r *jsonReader) parse() lua.LValue {
	switch r.kind {
	case "T_STRING", "T_NUMBER", "T_BOOLEAN", "T_NULL":
		return r.value
	case "T_OBJ_BEGIN":
		return r.object()
	case "T_ARR_BEGIN":
		return r.array()
	}
	r.expected("value")
	return nil
}

func (r *jsonReader) object() lua.LValue {
	r.descend()
	t := r.newTable(0)
	for more := r.first("T_OBJ_END"); more; more = r.following("T_OBJ_END", "comma or object end") {
		r.expect("T_STRING", "object key string")
		key := r.value
		r.next()
		r.expect("T_COLON", "colon")
		r.next()
		r.addEntry(t, key, r.parse())
	}
	r.depth--
	return t
}

func (r *jsonReader) array() lua.LValue {
	r.descend()
	t := r.newTable(4)
	if r.markArrays {
		t.Metatable = r.arrayMark
	}
	for i, more := 1, r.first("T_ARR_END"); more; i++ {
		r.addElement(t, i, r.parse())
		more = r.following("T_ARR_END", "comma or array end")
	}
	r.depth--
	return t
}

// firstItem advances to the first item of an array or object whose closing token is end. It returns
// false if the container is empty.
func (r *jsonReader) first(end string) bool {
	r.next()
	return r.kind != end
}

// nextItem is like firstItem, but advances to a subsequent item, which must be preceded by a comma.
func (r *jsonReader) following(end, expected string) bool {
	if !r.first(end) {
		return false
	}
	r.expect("T_COMMA", expected)
	r.next()
	return true
}

// expect raises an error unless the current token is of the given kind.
func (r *jsonReader) expect(kind, what string) {
	if r.kind != kind {
		r.expected(what)
	}
}

var jsonMarks = [256]string{
	'{': "T_OBJ_BEGIN",
	'}': "T_OBJ_END",
	'[': "T_ARR_BEGIN",
	']': "T_ARR_END",
	',': "T_COMMA",
	':': "T_COLON",
}

func isJSONSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

// next scans the next token and makes it the current one.
func (r *jsonReader) next() {
	for isJSONSpace(byteAt(r.data, r.at)) {
		r.at++
	}
	r.start = r.at
	if byteAt(r.data, r.at) == 0 {
		r.kind = "T_END"
		return
	}
	rest := r.data[r.at:]
	c := rest[0]
	switch {
	case jsonMarks[c] != "":
		r.kind = jsonMarks[c]
		r.at++
	case c == '"':
		r.text()
	case c == '-' || isDigit(c):
		if r.decodeInvalid == "off" && irregular(rest) {
			r.kind = "invalid number"
			return
		}
		r.number()
	case strings.HasPrefix(rest, "true"):
		r.word("T_BOOLEAN", lua.LTrue, 4)
	case strings.HasPrefix(rest, "false"):
		r.word("T_BOOLEAN", lua.LFalse, 5)
	case strings.HasPrefix(rest, "null"):
		r.word("T_NULL", r.null, 4)
	case strings.IndexByte("+iInN", c) >= 0 && r.decodeInvalid == "on" && irregular(rest):
		r.number()
	default:
		r.kind = "invalid token"
	}
}

// setToken makes the next length bytes the current token.
func (r *jsonReader) word(kind string, value lua.LValue, length int) {
	r.kind = kind
	r.value = value
	r.at += length
}

// isNonstandardNumber reports whether s starts with a number that is invalid in JSON but that C's
// strtod may accept, such as +1, 0x10, 01 or inf.
func irregular(s string) bool {
	if s[0] == '+' {
		return true
	}
	s = strings.TrimPrefix(s, "-")
	if len(s) > 1 && s[0] == '0' {
		return s[1]|32 == 'x' || isDigit(s[1])
	}
	return len(s) >= 3 && (strings.EqualFold(s[:3], "inf") || strings.EqualFold(s[:3], "nan"))
}

func (r *jsonReader) number() {
	f, n := scanNumber(r.data[r.at:])
	if n == 0 {
		r.kind = "invalid number"
		return
	}
	r.word("T_NUMBER", r.arena.number(f), n)
}

// scanString scans a string token. On error, it moves the start of the token to the offending byte,
// so that the message reports that position.
func (r *jsonReader) text() {
	r.at++
	rest := r.data[r.at:]
	end := span(rest, func(c byte) bool { return c != '"' && c != '\\' && c != 0 })
	if byteAt(rest, end) == '"' {
		r.word("T_STRING", r.substring(rest[:end]), end+1)
		return
	}
	var b []byte
	for {
		c := byteAt(r.data, r.at)
		if c == 0 {
			r.bad("unexpected end of string")
			return
		}
		b = r.grow(b, utf8.UTFMax)
		if c == '"' {
			r.word("T_STRING", lua.LString(b), 1)
			return
		}
		if c != '\\' {
			b = append(b, c)
			r.at++
			continue
		}
		switch code, size := jsonescape.Decode(bytesOf(r.data[r.at:])); {
		case size > 0:
			b = utf8.AppendRune(b, code)
			r.at += size
		case byteAt(r.data, r.at+1) == 'u':
			r.bad("invalid unicode escape code")
			return
		default:
			r.bad("invalid escape code")
			return
		}
	}
}

// setError turns the current token into a lexical error. The parser reports it when it finds that
// the token is not of the expected kind.
func (r *jsonReader) bad(reason string) { r.kind, r.start = reason, r.at }
