package jsonescape

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"
)

// NewEncoder returns an encoder whose output cannot control a terminal. It leaves <, > and & as
// they are, and escapes U+007F to U+009F, which JSON allows in strings.
func NewEncoder(w io.Writer) *json.Encoder {
	enc := json.NewEncoder(controlEscaper{w})
	enc.SetEscapeHTML(false)
	return enc
}

// A controlEscaper relies on receiving whole characters, as it does from an Encoder, which writes
// each value with one call.
type controlEscaper struct{ out io.Writer }

func (e controlEscaper) Write(text []byte) (int, error) {
	// The UTF-8 encoding of U+0080 to U+00BF is c1Lead followed by the character's number.
	const del, c1Lead, lastC1 = 0x7F, 0xC2, 0x9F
	if bytes.IndexByte(text, del) < 0 && bytes.IndexByte(text, c1Lead) < 0 {
		return e.out.Write(text)
	}
	escaped := make([]byte, 0, len(text))
	for _, r := range string(text) {
		if r >= del && r <= lastC1 {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	if _, err := e.out.Write(escaped); err != nil {
		return 0, err
	}
	return len(text), nil
}
