package clientcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

func toRecord(e *client.Entry) *loader.Record {
	expireAt := max(e.ExpiresAt.UnixMilli(), 0) // the zero time is before 1970
	return &loader.Record{Key: []byte(e.Key), Value: e.Value, Version: e.Version, Typed: e.Typed, ExpireAt: expireAt}
}

// printDone prints the result of a write: a sentence on a terminal, and only the value in a pipe. So
// v=$(vega-client cas …) stores the version in v.
func (a *app) printDone(words, bare string, fields map[string]any) error {
	text := bare
	if a.OutTerminal {
		text = a.outStyle().green("OK") + " " + words
	}
	return a.printEither(text+"\n", fields)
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
		isControl := c < ' ' || c == 0x7F
		switch i := strings.IndexByte("\t\n\r\\", c); {
		case i >= 0:
			dst = append(dst, '\\', `tnr\`[i])
		case isControl, c >= utf8.RuneSelf && !text:
			dst = fmt.Appendf(dst, `\x%02x`, c)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// printResult is printDone with the same text for a terminal and a pipe.
func (a *app) printResult(words string, fields map[string]any) error {
	return a.printDone(words, words, fields)
}

// printEither prints the text, or with --json the value.
func (a *app) printEither(text string, value any) error {
	if a.json {
		return a.printJSON(value)
	}
	return a.print(text)
}

func (a *app) print(text string) error { return a.printf("%s", text) }

func (a *app) printf(format string, args ...any) error {
	_, err := fmt.Fprintf(a.Out, format, args...)
	return err
}

// notef writes a line to standard error.
func (s *session) notef(format string, args ...any) { fmt.Fprintf(s.Err, format+"\n", args...) }

func (a *app) printJSON(v any) error { return writeJSON(a.Out, v) }

// printEach prints a line of JSON for each item.
func printEach[T any](a *app, items []T) error {
	for i := range items {
		if err := a.printJSON(&items[i]); err != nil {
			return err
		}
	}
	return nil
}

// createFile creates a file with the content that write produces.
func createFile(name string, write func(io.Writer) error) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// note prints its values as a line on standard error.
func (s *session) note(values ...any) { fmt.Fprintln(s.Err, values...) }

// informf is notef for a line that is left out with --json.
func (a *app) informf(format string, args ...any) {
	if !a.json {
		a.notef(format, args...)
	}
}

// warnf prints a warning on standard error.
func (a *app) warnf(format string, args ...any) {
	a.note(a.errStyle().yellow("warning:"), fmt.Sprintf(format, args...))
}
