package clientcmd

import (
	"errors"
	"fmt"
	"iter"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// changesCommand returns the changes command, which has two sources. The change feed (see feed.go)
// delivers every transaction in the cluster as Redis commands and can start in the past. A watch
// delivers only the changes to one key or prefix, and is used whenever it can serve the request.
func (a *app) changesCommand() *cobra.Command {
	var prefix, from, since string
	var limit int
	cmd := &cobra.Command{
		Use:   "changes [KEY]",
		Short: "Stream changes to all keys, one key or a prefix",
		Long: `Print changes as they happen. Every change is printed exactly once, even if nodes fail. With
--json, each line includes a position, and --from POSITION resumes after it.

Without a key, the transactions of all databases are printed as Redis commands. In a pipe, each
command is one line of tab-separated fields: the transaction number, the database and the
arguments. With --json, each transaction is one line. By default, the nodes retain these changes
for an hour, and you can start in the past with --since. Combined with --since, a key or prefix
selects the commands that modify it, as in the history command.

Otherwise, a key or prefix is watched. In a pipe, each change is one line of tab-separated fields:
the type (created, modified, deleted, expired or cleared), the key and the value. The cluster
retains these changes for 10 minutes after the last request.`,
		Example: `  vega-client changes --json
  vega-client changes --since 5m
  vega-client changes --prefix job:
  vega-client changes config --json --from 17`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("prefix") {
				return exactArgs()(cmd, args)
			}
			return rangeArgs(0, "KEY")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if limit < 0 {
				return usagef("--limit must not be negative")
			}
			if len(args) == 0 && !cmd.Flags().Changed("prefix") {
				return a.printFeed(ctx, from, since, nil, limit)
			}
			key := prefix
			if len(args) > 0 {
				key = args[0]
			}
			// A watch cannot start at a past time or at a feed position, so filter the change feed
			// instead.
			if _, _, err := changelog.ParsePosition(from); err == nil || since != "" {
				filter := &undo.Filter{Key: undo.Key{Database: a.conn.database, Name: key}, IsPrefix: len(args) == 0}
				return a.printFeed(ctx, from, since, filter, limit)
			}
			db, err := a.selectedDB(ctx)
			if err != nil {
				return err
			}
			var options []client.Option
			if from != "" {
				options = append(options, client.After(from))
			}
			watch := db.WatchPrefix
			if len(args) > 0 {
				watch = db.Watch
			}
			w, err := watch(ctx, key, options...)
			if err != nil {
				return err
			}
			return printStream(w.Changes(ctx), limit, func(c *client.Change, _ int) error {
				return a.printChange(c, w)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&prefix, "prefix", "", "follow all keys that start with `PREFIX` instead of a single key")
	f.StringVar(&from, "from", "", "resume after `POSITION` or, for a single key, after a version")
	f.StringVar(&since, "since", "", "start at "+timeFlagHelp)
	f.IntVar(&limit, "limit", 0, "stop after `N` changes or transactions")
	exclusive(cmd, "from", "since")
	return cmd
}

// printStream calls print for each change or transaction as it arrives, along with its sequence
// number starting at 1. It stops after limit items, unless limit is 0.
func printStream[T any](stream iter.Seq2[T, error], limit int, print func(item *T, n int) error) error {
	n := 0
	for item, err := range stream {
		if err != nil {
			return err
		}
		n++
		if err := print(&item, n); err != nil {
			return errors.Join(errCannotPrint, err)
		}
		if n == limit {
			break
		}
	}
	return nil
}

var errCannotPrint = errors.New("cannot print the changes")

// omissionReason returns the reason why a change's value was omitted, or "" if it was not.
func omissionReason(c *client.Change) string {
	switch {
	case c.Typed:
		return "not a byte string"
	case c.LeftOut:
		return "more than 1 MiB"
	}
	return ""
}

func changeJSON(c *client.Change, position string) map[string]any {
	fields := keyFields(c.Key)
	fields["type"] = c.Type.String()
	fields["version"] = c.Version
	fields["position"] = position
	switch why := omissionReason(c); {
	case why != "":
		fields["value_left_out"] = why
	case c.Value == nil:
	case utf8.Valid(c.Value):
		fields["value"] = string(c.Value)
	default:
		fields["value_base64"] = c.Value // encoding/json encodes []byte as base64
	}
	return fields
}

// printChange prints one change from watcher w as JSON, as a line that fits the terminal, or as
// tab-separated fields.
func (a *app) printChange(c *client.Change, w *client.Watcher) error {
	if a.json {
		return a.printJSON(changeJSON(c, w.Position()))
	}
	value := c.Value
	if why := omissionReason(c); why != "" {
		value = []byte("(" + why + ")")
	}
	if a.OutTerminal {
		s := a.outStyle()
		// The type column and the separators occupy 12 characters. The value gets the rest of the
		// line, but at least 20.
		return a.printf("%s  %s  %s\n",
			s.dim(fmt.Sprintf("%-8s", c.Type)), s.cyan(resp.OneLine(c.Key)),
			shorten(resp.OneLine(value), max(a.Width()-len(c.Key)-12, 20)))
	}
	return a.printf("%s\t%s\t%s\n", c.Type, appendEscaped(nil, []byte(c.Key)), appendEscaped(nil, value))
}
