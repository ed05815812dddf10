package json

import (
	"bytes"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
)

// Strings and names are stored as JSON.GET prints them: only quotes, backslashes and control
// characters are escaped, each in one way. So equal strings have equal bytes.

// needsEscape reports whether a byte cannot stand for itself in a string.
func needsEscape(b byte) bool { return b < ' ' || b == '"' || b == '\\' }

// escapes is needsEscape for a character.
func escapes(r rune) bool { return r < utf8.RuneSelf && needsEscape(byte(r)) }

// appendEscaped appends the stored form of a character.
func appendEscaped(dst []byte, r rune) []byte {
	if escapes(r) {
		return jsonescape.Append(dst, byte(r))
	}
	return utf8.AppendRune(dst, r)
}

// appendAllEscaped appends the stored form of valid UTF-8.
func appendAllEscaped(dst, text []byte) []byte {
	for _, r := range string(text) {
		dst = appendEscaped(dst, r)
	}
	return dst
}

// unescape returns the characters of a stored string. The result may be text itself.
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
