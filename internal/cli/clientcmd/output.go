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

// toRecord converts an entry to the record type that is used for dump files and JSON output.
func toRecord(e *client.Entry) *loader.Record {
	expireAt := max(e.ExpiresAt.UnixMilli(), 0) // the zero time is negative in Unix milliseconds
	return &loader.Record{Key: []byte(e.Key), Value: e.Value, Version: e.Version, Typed: e.Typed, ExpireAt: expireAt}
}

// printDone prints the result of a write. On a terminal, it prints "OK" and message. In a pipe, it
// prints only the bare value, so that a script can capture it, as in v=$(vega-client cas …). With
// --json, it prints fields.
func (a *app) printDone(message, bare string, fields map[string]any) error {
	text := bare
	if a.OutTerminal {
		text = a.outStyle().green("OK") + " " + message
	}
	return a.printTextOrJSON(text+"\n", fields)
}

// keyFields returns a map of JSON fields that contains the key, base64-encoded if it is not valid
// UTF-8.
func keyFields(key string) map[string]any {
	if utf8.ValidString(key) {
		return map[string]any{"key": key}
	}
	return map[string]any{"key_base64": []byte(key)}
}

// appendEscaped appends b as a field of a tab-separated line. To keep text readable, it escapes
// only control characters and backslashes, plus all non-ASCII bytes if b is not valid UTF-8.
func appendEscaped(dst, b []byte) []byte {
	text := utf8.Valid(b)
	inC1 := false // the previous byte began a control character between U+0080 and U+009F
	for at, c := range b {
		beginsC1 := text && c == 0xC2 && b[at+1] <= 0x9F
		isControl := c < ' ' || c == 0x7F || beginsC1 || inC1
		inC1 = beginsC1
		// Tab, newline, carriage return and backslash have short escapes, whose letters are at the
		// same index in the string below.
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

// printResult is like printDone, but prints the same text on a terminal and in a pipe.
func (a *app) printResult(message string, fields map[string]any) error {
	return a.printDone(message, message, fields)
}

// printTextOrJSON prints value as JSON if --json is set, and text otherwise.
func (a *app) printTextOrJSON(text string, value any) error {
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

// printEach prints each item as one line of JSON.
func printEach[T any](a *app, items []T) error {
	for i := range items {
		if err := a.printJSON(&items[i]); err != nil {
			return err
		}
	}
	return nil
}

// createFile creates the named file and calls write to produce its contents.
func createFile(name string, write func(io.Writer) error) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// note writes its arguments as a line to standard error.
func (s *session) note(values ...any) { fmt.Fprintln(s.Err, values...) }

// informf is like notef, but prints nothing if --json is set.
func (a *app) informf(format string, args ...any) {
	if !a.json {
		a.notef(format, args...)
	}
}

// warnf prints a warning on standard error.
func (a *app) warnf(format string, args ...any) {
	a.note(a.errStyle().yellow("warning:"), fmt.Sprintf(format, args...))
}
