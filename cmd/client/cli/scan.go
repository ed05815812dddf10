package cli

import (
	"bufio"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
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
		Long: `List entries in no particular order, as they arrive. In a pipe, each entry is one line: key,
tab, value. Special bytes are written as \t \n \r \\ and \xHH. Hashes, lists and other types
are written as their type and JSON. With --json, each entry is an
object as in a dump. With a cursor as its argument, scan is the Redis command.`,
		Example: `  vega-client scan --prefix user: --limit 20
  vega-client scan --keys-only | wc -l
  vega-client scan --prefix user: --values-only
  vega-client --json scan --prefix user: | jq -r .key`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 || pageSize < 1 {
				return usagef("--limit and --page-size must be above zero")
			}
			compiled, invalid := glob.Compile([]byte(pattern))
			if invalid != nil {
				return usagef("--pattern: %v", invalid)
			}
			if prefix == "" {
				prefix = string(glob.LiteralPrefix([]byte(pattern)))
			}
			db, err := a.selectedDB(cmd.Context())
			if err != nil {
				return err
			}
			if limit > 0 {
				pageSize = min(pageSize, limit)
			}
			options := []client.Option{client.WithPageSize(pageSize)}
			if prefix != "" {
				options = append(options, client.WithPrefix(prefix))
			}
			if keysOnly {
				options = append(options, client.WithKeysOnly())
			}
			w := newEntryWriter(a, keysOnly, valuesOnly)
			n := 0
			for e, err := range loader.Entries(cmd.Context(), db, options...) {
				key := []byte(e.Key)
				inOtherDatabase := a.session.conn.database == 0 && !database.Plain(key)
				if err == nil && (inOtherDatabase || !compiled.Match(key)) {
					continue
				}
				if err == nil {
					err = w.write(&e)
				}
				if err != nil {
					return errors.Join(err, w.out.Flush())
				}
				n++
				if n == limit {
					break
				}
			}
			return w.out.Flush()
		},
	}
	f := cmd.Flags()
	f.StringVar(&prefix, "prefix", "", "only keys that start with `PREFIX`")
	f.StringVar(&pattern, "pattern", "*", "only keys that match `PATTERN`, such as user:*:name")
	f.IntVar(&limit, "limit", 0, "stop after `N` entries")
	f.BoolVar(&keysOnly, "keys-only", false, "only the keys; values are not fetched")
	f.BoolVar(&valuesOnly, "values-only", false, "only the values")
	f.IntVar(&pageSize, "page-size", 1000, "fetch `N` entries at a time")
	exclusive(cmd, "keys-only", "values-only")
	return cmd
}

// entryWriter prints entries as they arrive.
type entryWriter struct {
	out          *bufio.Writer
	json         loader.Writer // nil: no JSON
	keys, values bool
	terminal     bool // print each entry at once, in one line
	width        func() int
	style        style
	escaped      []byte
}

func newEntryWriter(a *app, keysOnly, valuesOnly bool) *entryWriter {
	w := &entryWriter{
		out: bufio.NewWriterSize(a.env.Out, 64<<10), keys: !valuesOnly, values: !keysOnly,
		terminal: a.env.OutTerminal, width: a.env.Width, style: a.outStyle(),
	}
	if a.json {
		w.json, _ = loader.NewWriter(w.out, loader.JSONL) // JSONL is always supported
	}
	return w
}

func (w *entryWriter) write(e *client.Entry) error {
	if err := w.writeOne(e); err != nil {
		return err
	}
	if w.terminal {
		return w.out.Flush()
	}
	return nil
}

func (w *entryWriter) writeOne(e *client.Entry) error {
	value := e.Value
	if e.Typed && w.json == nil {
		value = []byte(loader.Describe(e.Value))
	}
	switch {
	case w.json != nil && !w.values:
		writeJSON(w.out, keyFields(e.Key))
		return nil
	case w.json != nil:
		return errors.Join(w.json.Write(toRecord(e)), w.json.Flush())
	case w.terminal:
		var parts []string
		used := 0
		if w.keys {
			key := resp.OneLine([]byte(e.Key))
			parts = append(parts, w.style.cyan(key))
			used = utf8.RuneCountInString(key) + 2
		}
		if w.values {
			parts = append(parts, shorten(resp.OneLine(value), max(w.width()-used, 20)))
		}
		_, err := fmt.Fprintln(w.out, strings.Join(parts, "  "))
		return err
	}
	w.escaped = w.escaped[:0]
	if w.keys {
		w.escaped = appendEscaped(w.escaped, []byte(e.Key))
	}
	if w.keys && w.values {
		w.escaped = append(w.escaped, '\t')
	}
	if w.values {
		w.escaped = appendEscaped(w.escaped, value)
	}
	w.escaped = append(w.escaped, '\n')
	_, err := w.out.Write(w.escaped)
	return err
}

// shorten cuts s to most characters, so that an entry fits into one line.
func shorten(s string, most int) string {
	runes := []rune(s)
	if len(runes) <= most {
		return s
	}
	return string(runes[:most-1]) + "…"
}
