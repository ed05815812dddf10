// Package savedas writes a text file in the forms in which editors and shells save it, for tests of
// the code that reads such files.
package savedas

import (
	"strings"

	"golang.org/x/text/encoding/unicode"
)

// Ordinary returns the forms of text that must mean the same as text itself, by name.
func Ordinary(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain":               text,
		"no final line break": strings.TrimSuffix(text, "\n"),
		"CRLF":                crlf,
		"UTF-8 with a mark":   "\uFEFF" + crlf,
		"UTF-16LE":            utf16(unicode.LittleEndian, unicode.UseBOM, crlf),
		"UTF-16BE":            utf16(unicode.BigEndian, unicode.UseBOM, text),
	}
}

// Ambiguous returns the forms of text that a reader must reject. Each key is a phrase with which the
// error names the cause. text must have at least two lines.
func Ambiguous(text string) map[string]string {
	return map[string]string{
		"carriage return": strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16":          utf16(unicode.LittleEndian, unicode.IgnoreBOM, text),
		"byte order mark": "\uFEFF\uFEFF" + text,
	}
}

func utf16(order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	encoded, _ := unicode.UTF16(order, mark).NewEncoder().String(text) // UTF-16 can encode any text
	return encoded
}
