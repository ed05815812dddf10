package jsonescape

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The characters with a short escape, and the letters that stand for them.
const (
	escapedCharacters = "\"\\\b\f\n\r\t/"
	escapeLetters     = `"\bfnrt/`
)

// Append appends the shortest escape of an ASCII character.
func Append(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	if i := strings.IndexByte(escapedCharacters, c); i >= 0 {
		return append(dst, '\\', escapeLetters[i])
	}
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}

// Decode decodes the escape at the start of text, which begins with a backslash. size is 0
// if the escape is invalid.
func Decode(text []byte) (r rune, size int) {
	if len(text) < 2 {
		return 0, 0
	}
	if i := strings.IndexByte(escapeLetters, text[1]); i >= 0 {
		return rune(escapedCharacters[i]), 2
	}
	r, ok := decodeUnit(text)
	switch {
	case !ok:
		return 0, 0
	case !utf16.IsSurrogate(r):
		return r, unitBytes
	}
	low, ok := decodeUnit(text[unitBytes:])
	r = utf16.DecodeRune(r, low)
	if !ok || r == utf8.RuneError {
		return 0, 0
	}
	return r, 2 * unitBytes
}

const unitBytes = len(`\u0000`)

// decodeUnit decodes an escape with one code unit of UTF-16.
func decodeUnit(text []byte) (r rune, ok bool) {
	if len(text) < unitBytes || string(text[:2]) != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:unitBytes]), 16, 16)
	return rune(n), err == nil
}
