package clientcmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

func (a *app) scanCommand() *cobra.Command {
	var prefix, pattern string
	var limit, pageSize int
	var keysOnly, valuesOnly bool
	cmd := &cobra.Command{
		Use:   "scan",
		Short: "List entries",
		Long: `List entries in no particular order, printing them as they arrive.

In a pipe, each entry is one line with the key and the value, separated by a tab. Special bytes
are escaped as \t \n \r \\ and \xHH. Hashes, lists and other types are printed as the type name
followed by JSON. With --json, each entry is an object in the same format as a dump.

When followed by a cursor, scan runs the Redis command instead.`,
		Example: `  vega-client scan --prefix user: --limit 20
  vega-client scan --keys-only | wc -l
  vega-client scan --prefix user: --values-only
  vega-client --json scan --prefix user: | jq -r .key`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 || pageSize < 1 {
				return usagef("--limit must not be negative, and --page-size must be at least 1")
			}
			compiled, patternErr := glob.Compile([]byte(pattern))
			if patternErr != nil {
				return usagef("--pattern: %v", patternErr)
			}
			if prefix == "" {
				// The pattern is matched in the client. Its literal prefix lets the server skip
				// keys that cannot match.
				prefix = string(glob.LiteralPrefix([]byte(pattern)))
			}
			db, err := a.selectedDB(cmd.Context())
			if err != nil {
				return err
			}
			if limit > 0 {
				pageSize = min(pageSize, limit)
			}
			options := []client.Option{client.WithPageSize(pageSize), client.WithPrefix(prefix)}
			if keysOnly {
				options = append(options, client.WithKeysOnly())
			}
			w := &entryWriter{app: a, out: bufio.NewWriterSize(a.Out, 64<<10), keys: !valuesOnly, values: !keysOnly}
			w.jsonl, _ = loader.NewWriter(w.out, loader.JSONL) // JSONL is always supported
			err = w.writeAll(loader.Entries(cmd.Context(), db, options...), limit, compiled.Match)
			return cmp.Or(err, w.out.Flush())
		},
	}
	f := cmd.Flags()
	f.StringVar(&prefix, "prefix", "", "list only keys that start with `PREFIX`")
	f.StringVar(&pattern, "pattern", "*", "list only keys that match `PATTERN`, such as user:*:name")
	f.IntVar(&limit, "limit", 0, "stop after `N` entries")
	f.BoolVar(&keysOnly, "keys-only", false, "print only the keys, without fetching the values")
	f.BoolVar(&valuesOnly, "values-only", false, "print only the values")
	f.IntVar(&pageSize, "page-size", 1000, "fetch `N` entries at a time")
	exclusive(cmd, "keys-only", "values-only")
	return cmd
}

// entryWriter prints entries as they arrive.
type entryWriter struct {
	*app
	out          *bufio.Writer
	jsonl        loader.Writer // for --json
	keys, values bool
}

// writeAll writes the entries whose keys satisfy match. It stops after limit entries, unless limit
// is 0.
func (w *entryWriter) writeAll(entries iter.Seq2[client.Entry, error], limit int, match func([]byte) bool) error {
	written := 0
	for e, err := range entries {
		if err != nil {
			return err
		}
		if !match([]byte(e.Key)) {
			continue
		}
		err = w.write(&e)
		if err == nil && w.OutTerminal {
			err = w.out.Flush() // show each entry as soon as it arrives
		}
		written++
		if err != nil || written == limit {
			return err
		}
	}
	return nil
}

func (w *entryWriter) write(e *client.Entry) error {
	switch {
	case w.json && !w.values:
		return writeJSON(w.out, keyFields(e.Key))
	case w.json:
		return errors.Join(w.jsonl.Write(toRecord(e)), w.jsonl.Flush())
	case e.Typed:
		e.Value = []byte(loader.Describe(e.Value))
	}
	if w.OutTerminal {
		return w.writeShort(e)
	}
	return w.writeEscaped(e)
}

// writeShort writes an entry for display on a terminal, truncating the value to fit the line.
func (w *entryWriter) writeShort(e *client.Entry) error {
	var parts []string
	width := w.Width()
	if w.keys {
		key := resp.OneLine(e.Key)
		parts = append(parts, w.outStyle().cyan(key))
		width -= utf8.RuneCountInString(key) + 2
	}
	if w.values {
		parts = append(parts, shorten(resp.OneLine(e.Value), max(width, 20)))
	}
	_, err := fmt.Fprintln(w.out, strings.Join(parts, "  "))
	return err
}

// writeEscaped writes an entry in machine-readable form, with a tab between the key and the value.
func (w *entryWriter) writeEscaped(e *client.Entry) error {
	line := w.out.AvailableBuffer()
	if w.keys {
		line = appendEscaped(line, []byte(e.Key))
	}
	if w.keys && w.values {
		line = append(line, '\t')
	}
	if w.values {
		line = appendEscaped(line, e.Value)
	}
	_, err := w.out.Write(append(line, '\n'))
	return err
}

// shorten truncates s to maxLen characters, including a trailing ellipsis.
func shorten(s string, maxLen int) string {
	runes := []rune(s)
	if len(runes) <= maxLen {
		return s
	}
	return string(runes[:maxLen-1]) + "…"
}
