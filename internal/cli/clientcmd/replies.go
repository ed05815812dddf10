package clientcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file formats the replies to Redis commands in one of three modes: raw (for scripts),
// readable (in the style of redis-cli on a terminal) or JSON.
//
// The Kind of a value is its RESP type byte: '$' bulk string, '=' verbatim string, ':' integer, ','
// double, '(' big number, '#' boolean, '-' or '!' error, '*' array, '~' set, '>' push, and '%' map.
// The Elements of a map alternate between keys and values.

// replyFormat holds the flags that control how replies to Redis commands are printed.
type replyFormat struct {
	raw, readable         bool
	delimiter, terminator string // for raw replies
	resp2, resp3          bool
	version               int // RESP version; changed by HELLO
}

// choose selects the output mode and the RESP version where the flags leave them open. Scripts get
// RESP2, as they do from redis-cli. Terminals and --json get RESP3, which represents a hash as a
// map.
func (f *replyFormat) choose(terminal, asJSON bool) {
	f.raw = f.raw || (!terminal && !f.readable)
	f.version = 2
	prefersMaps := asJSON || (terminal && !f.raw)
	if f.resp3 || (prefersMaps && !f.resp2) {
		f.version = 3
	}
}

// formatReply formats a reply for printing, and may modify v in the process. spec may be nil.
func (a *app) formatReply(spec *command.Spec, v *resp.Value) []byte {
	f := &a.replies
	returnsText := spec != nil && spec.Has(command.TextReply)
	isText := v.Kind == '=' || (v.Kind == '$' && returnsText)
	switch {
	case a.json:
		return append(appendJSON(nil, v), '\n')
	case isText && f.raw:
		return textOf(v)
	case isText:
		return []byte(strings.TrimRight(printable(string(textOf(v))), "\n") + "\n")
	case f.raw:
		return append(appendRaw(nil, v, f.delimiter), f.terminator...)
	}
	if spec != nil && spec.Has(command.QueriesIndex) {
		if table, ok := a.layout().searchTable(v); ok {
			return []byte(table)
		}
	}
	indentJSON(v, spec != nil && spec.Has(command.JSONReply))
	return appendReadable(nil, v, "", a.outStyle())
}

// textOf returns the text of a scalar reply.
func textOf(v *resp.Value) []byte {
	switch {
	case v.Kind == ':':
		return strconv.AppendInt(nil, v.N, 10)
	case v.Kind == '#' && string(v.Bulk) == "t":
		return []byte("(true)")
	case v.Kind == '#':
		return []byte("(false)")
	case v.Kind == '=':
		_, text, _ := bytes.Cut(v.Bulk, []byte(":")) // strip the verbatim string's format prefix
		return text
	}
	return v.Bulk
}

// printable removes carriage returns and replaces any other characters that could control the
// terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\r':
			return -1
		case unicode.IsControl(r) && r != '\n' && r != '\t':
			return utf8.RuneError
		}
		return r
	}, text)
}

// appendRaw appends the raw bytes of every value in v, flattening any nesting.
func appendRaw(dst []byte, v *resp.Value, delimiter string) []byte {
	dst = append(dst, textOf(v)...)
	if v.Err() != nil {
		dst = append(dst, '\n')
	}
	for i := range v.Elements {
		switch {
		case v.Kind == '%' && i%2 == 1:
			dst = append(dst, ' ')
		case i > 0:
			dst = append(dst, delimiter...)
		}
		dst = appendRaw(dst, &v.Elements[i], delimiter)
	}
	return dst
}

// appendReadable appends a reply in human-readable form, followed by a newline. Every line except
// the first is prefixed with indent.
func appendReadable(dst []byte, v *resp.Value, indent string, s style) []byte {
	if len(v.Elements) == 0 {
		return append(dst, strings.ReplaceAll(formatScalar(v, s), "\n", "\n"+indent)+"\n"...)
	}
	mark := ")"
	step := 1
	switch v.Kind {
	case '~':
		mark = "~"
	case '%':
		mark = "#"
		step = 2
	}
	width := len(strconv.Itoa(len(v.Elements) / step))
	inner := indent + strings.Repeat(" ", width+2)
	for i := 0; i < len(v.Elements); i += step {
		if i > 0 {
			dst = append(dst, indent...)
		}
		dst = append(dst, s.dim(fmt.Sprintf("%*d%s", width, i/step+1, mark))+" "...)
		dst = appendReadable(dst, &v.Elements[i], inner, s)
		if step == 1 {
			continue
		}
		value := &v.Elements[i+1]
		// Replace the newline after the map key with an arrow.
		dst = append(dst[:len(dst)-1], " => "...)
		if spansLines(value) {
			dst = append(dst, "\n"+inner...)
		}
		dst = appendReadable(dst, value, inner, s)
	}
	return dst
}

// spansLines reports whether the human-readable form of v takes more than one line.
func spansLines(v *resp.Value) bool {
	switch n := len(v.Elements); {
	case n == 0:
		return v.Kind == kindJSON && slices.Contains(v.Bulk, '\n')
	case n == 1, n == 2 && v.Kind == '%':
		return spansLines(&v.Elements[n-1])
	}
	return true
}

// formatScalar returns the human-readable form of a scalar or empty reply.
func formatScalar(v *resp.Value, s style) string {
	if v.Null {
		return s.dim("(nil)")
	}
	text := printable(string(textOf(v)))
	switch v.Kind {
	case '$':
		return resp.Quote(v.Bulk)
	case ':':
		return s.dim("(integer)") + " " + text
	case ',':
		return s.dim("(double)") + " " + text
	case '(':
		return s.dim("(big number)") + " " + text
	case '-', '!':
		return s.red("(error) " + text)
	case '*', '>':
		return s.dim("(empty array)")
	case '%':
		return s.dim("(empty hash)")
	case '~':
		return s.dim("(empty set)")
	}
	return text
}

// appendJSON appends a reply as JSON. A string that is not valid UTF-8 is encoded as {"base64":…}
// or, if it is a map key, as a quoted string.
func appendJSON(dst []byte, v *resp.Value) []byte {
	text := textOf(v)
	switch {
	case v.Null:
		return append(dst, "null"...)
	case v.Kind == '#':
		return strconv.AppendBool(dst, string(v.Bulk) == "t")
	case v.Kind == ':', (v.Kind == ',' || v.Kind == '(') && json.Valid(text):
		// The values inf and nan are not valid JSON numbers, and are encoded as strings below.
		return append(dst, text...)
	case v.Err() != nil:
		return appendMarshaled(dst, map[string]string{"error": string(text)})
	case v.Kind == '%':
		return append(appendJSONElements(append(dst, '{'), v), '}')
	case v.Kind == '*', v.Kind == '~', v.Kind == '>':
		return append(appendJSONElements(append(dst, '['), v), ']')
	case !utf8.Valid(text):
		return appendMarshaled(dst, map[string][]byte{"base64": text})
	}
	return appendMarshaled(dst, string(text))
}

// appendJSONElements appends the comma-separated contents of an array or map. JSON requires string
// keys, so a map key is first flattened to text.
func appendJSONElements(dst []byte, v *resp.Value) []byte {
	for i := range v.Elements {
		e := &v.Elements[i]
		if v.Kind == '%' && i%2 == 1 {
			dst = appendJSON(append(dst, ':'), e)
			continue
		}
		if i > 0 {
			dst = append(dst, ',')
		}
		if v.Kind != '%' {
			dst = appendJSON(dst, e)
		} else if name := appendRaw(nil, e, " "); utf8.Valid(name) {
			dst = appendMarshaled(dst, string(name))
		} else {
			dst = appendMarshaled(dst, resp.Quote(name))
		}
	}
	return dst
}

func appendMarshaled(dst []byte, v any) []byte {
	out := bytes.NewBuffer(dst)
	writeJSON(out, v)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}
