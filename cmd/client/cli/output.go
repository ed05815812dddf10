package cli

import (
	"fmt"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

func toRecord(e *client.Entry) *loader.Record {
	r := &loader.Record{Key: []byte(e.Key), Value: e.Value, Version: e.Version, Typed: e.Typed}
	if !e.ExpiresAt.IsZero() {
		r.ExpireAt = e.ExpiresAt.UnixMilli()
	}
	return r
}

// printDone prints the result of a write: a sentence on a terminal, and only the value in a pipe. So
// v=$(vega-client cas …) stores the version in v.
func (a *app) printDone(words, bare string, fields map[string]any) error {
	if a.json {
		writeJSON(a.env.Out, fields)
		return nil
	}
	text := bare
	if a.env.OutTerminal {
		text = a.outStyle().green("OK") + " " + words
	}
	_, err := fmt.Fprintln(a.env.Out, text)
	return err
}

// keyFields returns JSON fields with the key, in base64 if necessary.
func keyFields(key string) map[string]any {
	if utf8.ValidString(key) {
		return map[string]any{"key": key}
	}
	return map[string]any{"key_base64": []byte(key)}
}

// appendEscaped appends b as a field of a line with tabs. It escapes only control characters, backslashes and
// bytes that are not UTF-8, so that text stays readable.
func appendEscaped(dst, b []byte) []byte {
	text := utf8.Valid(b)
	for _, c := range b {
		switch {
		case c == '\t':
			dst = append(dst, '\\', 't')
		case c == '\n':
			dst = append(dst, '\\', 'n')
		case c == '\r':
			dst = append(dst, '\\', 'r')
		case c == '\\':
			dst = append(dst, '\\', '\\')
		case c < ' ' || c == 0x7F || (c >= utf8.RuneSelf && !text):
			dst = fmt.Appendf(dst, `\x%02x`, c)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}
