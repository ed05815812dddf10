package jsonescape

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// escapedCharacters lists the characters that have a two-character escape sequence. escapeLetters
// holds the corresponding letters at the same indexes.
const (
	escapedCharacters = "\"\\\b\f\n\r\t/"
	escapeLetters     = `"\bfnrt/`
)

// Append appends the shortest escape sequence for the ASCII character c to dst.
func Append(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	if i := strings.IndexByte(escapedCharacters, c); i >= 0 {
		return append(dst, '\\', escapeLetters[i])
	}
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}

// Decode decodes the escape sequence at the start of text, which must begin with a backslash. It
// returns the character and the length of the sequence, or a size of 0 if the sequence is invalid.
// A UTF-16 surrogate pair is decoded as one character.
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

// decodeUnit decodes a \uXXXX escape sequence, which represents one UTF-16 code unit.
func decodeUnit(text []byte) (r rune, ok bool) {
	if len(text) < unitBytes || string(text[:2]) != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:unitBytes]), 16, 16)
	return rune(n), err == nil
}
