package json

import (
	"bytes"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
)

// Strings and member names are stored in a canonical form, which is the text that JSON.GET prints.
// Only quotes, backslashes and control characters are escaped, and each of them always in the same
// way. Strings can therefore be compared for equality byte by byte.

// needsEscape reports whether b must be escaped in a JSON string.
func needsEscape(b byte) bool { return b < ' ' || b == '"' || b == '\\' }

// runeNeedsEscape is like needsEscape, but for a rune.
func runeNeedsEscape(r rune) bool { return r < utf8.RuneSelf && needsEscape(byte(r)) }

// appendEscaped appends r in stored form.
func appendEscaped(dst []byte, r rune) []byte {
	if runeNeedsEscape(r) {
		return jsonescape.Append(dst, byte(r))
	}
	return utf8.AppendRune(dst, r)
}

// appendAllEscaped appends text, which must be valid UTF-8, in stored form.
func appendAllEscaped(dst, text []byte) []byte {
	for _, r := range string(text) {
		dst = appendEscaped(dst, r)
	}
	return dst
}

// unescape decodes a string from its stored form. If text contains no escapes, it is returned
// without copying.
func unescape(text []byte) []byte {
	var plain []byte
	for {
		at := bytes.IndexByte(text, '\\')
		switch {
		case at < 0 && plain == nil:
			return text
		case at < 0:
			return append(plain, text...)
		case plain == nil:
			plain = make([]byte, 0, len(text))
		}
		r, size := jsonescape.Decode(text[at:])
		plain = utf8.AppendRune(append(plain, text[:at]...), r)
		text = text[at+size:]
	}
}
