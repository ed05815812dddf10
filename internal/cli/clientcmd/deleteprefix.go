package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// previewKeys is the number of keys that delete-prefix lists when it is run without --yes.
	previewKeys = 10
	// A batch of deletions is sent once it has deleteBatchKeys keys or deleteBatchBytes bytes.
	deleteBatchKeys  = 1000
	deleteBatchBytes = 256 << 10
)

func (a *app) deletePrefixCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "delete-prefix PREFIX",
		Short: "Delete all keys that start with a prefix",
		Long: `Delete the keys of the selected database that start with PREFIX, which is not a pattern.

Without --yes, the command only counts the keys, lists some of them, and fails. With --yes, it
deletes them in small batches while other clients keep working. Keys that are created meanwhile
may remain. If the command is interrupted, run it again. To restore the keys, use undo --prefix.`,
		Example: `  vega-client delete-prefix cache:
  vega-client delete-prefix cache: --yes
  vega-client -n 3 delete-prefix session: --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			prefix := args[0]
			if prefix == "" {
				return usagef("the prefix must not be empty; to delete all keys, use FLUSHDB")
			}
			db, err := a.selectedDB(ctx)
			if err != nil {
				return err
			}
			keys := db.Scan(ctx, client.WithPrefix(prefix), client.WithKeysOnly(), client.WithAllTypes())
			if !yes {
				return a.previewDeletion(keys, prefix)
			}
			line := a.statusLine()
			deleted, err := deleteKeys(ctx, db, keys, func(n int64) { line.show("deleted " + countOf(n, "key")) })
			line.erase()
			if err != nil {
				return fmt.Errorf("stopped after deleting at least %s: %w", countOf(deleted, "key"), err)
			}
			return a.printResult("deleted "+a.describePrefix(deleted, prefix), map[string]any{"deleted": deleted})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "delete the keys instead of only showing them")
	return cmd
}

func (a *app) describePrefix(keys int64, prefix string) string {
	text := fmt.Sprintf("%s with the prefix %s in database %d",
		countOf(keys, "key"), resp.Quote([]byte(prefix)), a.conn.database)
	if keys == 0 && strings.HasSuffix(prefix, "*") {
		text += " (a prefix is not a pattern, so omit the *)"
	}
	return text
}

// previewDeletion prints the number of keys and the first few of them. It then returns an error, so
// that a script that lacks --yes does not appear to have deleted anything.
func (a *app) previewDeletion(keys iter.Seq2[client.Entry, error], prefix string) error {
	var count int64
	var listed strings.Builder
	examples := []map[string]any{}
	line := a.statusLine()
	for e, err := range keys {
		if err != nil {
			line.erase()
			return err
		}
		count++
		if count <= previewKeys {
			fmt.Fprintf(&listed, "  %s\n", shorten(resp.OneLine(e.Key), 200))
			examples = append(examples, keyFields(e.Key))
		}
		if count%deleteBatchKeys == 0 {
			line.show("found " + countOf(count, "key"))
		}
	}
	line.erase()
	if count > previewKeys {
		listed.WriteString("  …\n")
	}
	text := fmt.Sprintf("would delete %s\n%s", a.describePrefix(count, prefix), &listed)
	if err := a.printTextOrJSON(text, map[string]any{"keys": count, "examples": examples}); err != nil {
		return err
	}
	if count == 0 {
		return rejected("nothing was deleted", "check the prefix, and select the database with -n")
	}
	return rejected("nothing was deleted", "to delete the keys, run the command again with --yes")
}

// deleteKeys deletes the keys in batches, and calls progress after each batch. It returns the number
// of keys that are known to have been deleted, even if it fails.
func deleteKeys(ctx context.Context, db *client.Client, keys iter.Seq2[client.Entry, error],
	progress func(deleted int64)) (deleted int64, err error) {
	var batch client.Batch
	bytes := 0
	send := func() error {
		if batch.Len() == 0 {
			return nil
		}
		results, err := db.Batch(ctx, &batch)
		for _, r := range results {
			if r.Found() {
				deleted++
			} else if err == nil && !errors.Is(r.Err(), client.ErrNotFound) {
				err = r.Err()
			}
		}
		batch.Reset()
		bytes = 0
		progress(deleted)
		return err
	}
	for e, err := range keys {
		if err != nil {
			return deleted, err
		}
		batch.Delete(e.Key)
		bytes += len(e.Key)
		if batch.Len() == deleteBatchKeys || bytes >= deleteBatchBytes {
			if err := send(); err != nil {
				return deleted, err
			}
		}
	}
	err = send()
	return deleted, err
}
