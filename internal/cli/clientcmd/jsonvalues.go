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

// kindJSON is the Kind of a string that indentJSON has prepared for people. RESP has no such type.
const kindJSON = 'j'

// maxJSONDepth limits the nesting of JSON that is indented. Otherwise a small value could become gigabytes
// of spaces.
const maxJSONDepth = 32

// indentJSON indents the strings of a reply that hold a JSON object or array. With scalars, it takes any
// JSON. Numbers, escapes and the order of members stay as they are.
func indentJSON(v *resp.Value, scalars bool) {
	for i := range v.Elements {
		if v.Kind != '%' || i%2 == 1 { // not the name of a field
			indentJSON(&v.Elements[i], scalars)
		}
	}
	text := bytes.Trim(v.Bulk, " \t\r\n")

	wanted := scalars || bytes.IndexAny(text, "{[") == 0
	if v.Kind != '$' || !wanted || !utf8.Valid(text) || isTooDeep(text) {
		return
	}
	var out bytes.Buffer
	if json.Indent(&out, text, "", "  ") == nil {
		v.Kind = kindJSON
		v.Bulk = escapeUnprintable(out.String())
	}
}

// isTooDeep reports whether a text has more than maxJSONDepth levels before its end or its first error.
func isTooDeep(text []byte) bool {
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber() // 1e999 is no float64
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

// escapeUnprintable writes the characters that JSON allows in a string, but that could control a terminal,
// as \uXXXX. The result is the same JSON value.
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
