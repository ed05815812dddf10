package resp

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Readable formats a key or value for display. It returns ordinary text unchanged, and passes
// anything that could be misread (such as binary data, an empty string or surrounding spaces) to
// Quote. Both inline commands and the vega-client shell can parse the quoted form.
func Readable(b []byte) string {
	if isPlain(b) {
		return string(b)
	}
	return Quote(b)
}

// isPlain reports whether b is printable text that does not look quoted. Line breaks and tabs
// within the text are allowed, because values are often documents.
func isPlain(b []byte) bool {
	if len(b) == 0 || !utf8.Valid(b) {
		return false
	}
	first := b[0]
	last := b[len(b)-1]
	if first == '"' || first == ' ' || last == ' ' || last == '\n' {
		return false
	}
	return !bytes.ContainsFunc(b, func(r rune) bool {
		return !unicode.IsPrint(r) && r != '\n' && r != '\t'
	})
}

// OneLine is like Readable, but also quotes text that contains line breaks or tabs.
func OneLine[S string | []byte](text S) string {
	b := []byte(text)
	if isPlain(b) && !bytes.ContainsAny(b, "\n\t") {
		return string(b)
	}
	return Quote(b)
}

// Quote returns b in double quotes, using the escape sequences of inline commands. Printable
// characters other than quotes and backslashes are not escaped.
func Quote(b []byte) string {
	var out strings.Builder
	out.WriteByte('"')
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		switch {
		case r == '"' || r == '\\':
			out.WriteByte('\\')
			out.WriteRune(r)
		case r == '\n':
			out.WriteString(`\n`)
		case r == '\r':
			out.WriteString(`\r`)
		case r == '\t':
			out.WriteString(`\t`)
		// A RuneError of size 1 is an invalid byte, as opposed to a genuine U+FFFD.
		case (r == utf8.RuneError && size == 1) || !unicode.IsPrint(r):
			for _, c := range b[:size] {
				fmt.Fprintf(&out, `\x%02x`, c)
			}
		default:
			out.WriteRune(r)
		}
		b = b[size:]
	}
	out.WriteByte('"')
	return out.String()
}
