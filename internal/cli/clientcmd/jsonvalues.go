package clientcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// kindJSON is a pseudo-type, unknown to RESP, that marks a string that indentJSON has
// pretty-printed.
const kindJSON = 'j'

// maxJSONDepth is the deepest nesting that is pretty-printed. Without a limit, a small value could
// expand to gigabytes of indentation.
const maxJSONDepth = 32

// indentJSON pretty-prints, in place, every bulk string (RESP type '$') in a reply that contains a
// JSON object or array. If scalars is set, it accepts any JSON value. Numbers, escape sequences and
// the order of members are preserved.
func indentJSON(v *resp.Value, scalars bool) {
	for i := range v.Elements {
		if v.Kind != '%' || i%2 == 1 { // skip map keys
			indentJSON(&v.Elements[i], scalars)
		}
	}
	text := bytes.Trim(v.Bulk, " \t\r\n")

	eligible := scalars || bytes.IndexAny(text, "{[") == 0
	if v.Kind != '$' || !eligible || !utf8.Valid(text) || isTooDeep(text) {
		return
	}
	var out bytes.Buffer
	if json.Indent(&out, text, "", "  ") == nil {
		v.Kind = kindJSON
		v.Bulk = escapeUnprintable(out.String())
	}
}

// isTooDeep reports whether text is nested more than maxJSONDepth levels deep. It stops scanning at
// the first syntax error.
func isTooDeep(text []byte) bool {
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber() // a number such as 1e999 would overflow a float64
	for depth := 0; depth <= maxJSONDepth; {
		switch token, err := tokens.Token(); {
		case err != nil:
			return false
		case token == json.Delim('{'), token == json.Delim('['):
			depth++
		case token == json.Delim('}'), token == json.Delim(']'):
			depth--
		}
	}
	return true
}

// escapeUnprintable rewrites as \uXXXX any characters that are legal in a JSON string but could
// control a terminal. The result denotes the same JSON value.
func escapeUnprintable(text string) (escaped []byte) {
	for _, r := range text {
		if unicode.IsPrint(r) || r == '\n' {
			escaped = utf8.AppendRune(escaped, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return escaped
}
