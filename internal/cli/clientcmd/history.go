package clientcmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// historyJob holds the flags of the history command.
type historyJob struct {
	archive, at, since string
	databases          []int
	limit              int
}

// historyCommand returns the history command, which reads the change log, the stored record of all
// recent writes. The log comes from the cluster's nodes or from an archive, a copy in external
// storage. Without a key, the command lists flushes and swaps of databases (listHistory). With a
// key, it lists the changes to that key or prints its past value (see keyhistory.go).
func (a *app) historyCommand() *cobra.Command {
	var job historyJob
	cmd := &cobra.Command{
		Use:   "history [KEY]",
		Short: "List the changes to a key, or all flushes and swaps",
		Long: `With a KEY, list the changes to that key as the change feed records them, along with the flushes
and swaps of its database. An eviction appears as DEL. Expiration itself is not listed, but the
command that set the expiry is. Each change is truncated to 1 KiB, or to 64 KiB with --json. You
can pass the listed times to --at, and to undo --to and --before.

With --at, print the complete value that the key had at that time, as GET, HGETALL and similar
commands would. Only that key, and the keys that it was derived from, are loaded.

Without a KEY, show how far back undo can go, and list every FLUSHALL, FLUSHDB and SWAPDB with its
time and user. The user is unknown if the node that received the request is not responding. For a
flush inside a script or transaction, the state before the flush means the state before all the
writes of that script or transaction.

With --archive, no server is needed, and any gaps in the archive are listed as well. To look up a
key in an archive, you must use --at.`,
		Example: `  vega-client history price
  vega-client history price --at 5m
  vega-client history
  vega-client history --archive s3://my-bucket/vegadb`,
		Args: rangeArgs(0, "KEY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				if slices.ContainsFunc([]string{"at", "since", "limit", "database"}, cmd.Flags().Changed) {
					return usagef("KEY is missing")
				}
				return a.listHistory(cmd.Context(), job.archive)
			}
			key, err := keyInDatabase(args[0], job.databases, a.conn.database)
			switch {
			case err != nil:
				return err
			case job.limit < 0:
				return usagef("--limit must not be negative")
			case cmd.Flags().Changed("at"):
				return a.printValueAt(cmd.Context(), &job, key)
			}
			return a.listChanges(cmd.Context(), &job, key)
		},
	}
	f := cmd.Flags()
	f.StringVar(&job.at, "at", "", "print the value at "+timeFlagHelp)
	f.StringVar(&job.since, "since", "", "list only the changes since `TIME`")
	f.IntVar(&job.limit, "limit", 1000, "list only the latest `N` changes; 0 lists all")
	f.IntSliceVar(&job.databases, "database", nil, "look up the key in database `N`, like -n")
	f.StringVar(&job.archive, "archive", "", archiveFlagHelp)
	a.addTimelineFlag(cmd)
	exclusive(cmd, "at", "since")
	exclusive(cmd, "at", "limit")
	return cmd
}

// restorableRange reports the earliest time to which the data can be restored. Restoring a
// partition requires a base snapshot and an unbroken range of the change log after it, and past
// lists the ranges (Spans) that are available. The result also names the partitions that have no
// such snapshot.
func restorableRange(past *undo.Past) *wire.ChangeLogStatus {
	// Roots is the number of partitions that the cluster was created with. Splits may have added
	// more.
	partitions := max(len(past.Ends), past.Roots)
	for _, span := range past.Spans {
		partitions = max(partitions, span.Partition+1)
	}
	since, missing := changelog.Reach(partitions, past.Spans, past.Stalls)
	return &wire.ChangeLogStatus{SinceMs: since, WithoutBase: missing}
}

// listHistory implements the history command without a key. It prints how far back the change log
// goes, followed by its flushes and swaps.
func (a *app) listHistory(ctx context.Context, archiveLocation string) error {
	past, archived, err := a.openPast(ctx, archiveLocation, nil)
	if err != nil {
		return err
	}
	events, err := past.Events(ctx)
	if err != nil {
		return err
	}
	// Events are appended to an empty slice so that JSON shows [] instead of null when there are
	// none.
	fields := map[string]any{"history": restorableRange(past), "events": slices.Concat([]undo.Event{}, events)}
	lines := []string{status.ChangeLogReach(restorableRange(past), a.Now())}
	if archived != nil {
		for _, gap := range archived.Gaps() {
			lines = append(lines, gap.Error())
		}
		fields["gaps"] = lines[1:]
	}
	head := strings.Join(lines, "\n") + "\n\n"
	var rows [][]cell
	for _, e := range events {
		user := resp.OneLine(cmp.Or(e.User, "–"))
		from := resp.OneLine(cmp.Or(e.Client, "–"))
		rows = append(rows, plainCells(strconv.FormatUint(e.ID, 10), preciseTime(e.Time), e.Command, user, from))
	}
	if len(rows) == 0 {
		return a.printTextOrJSON(head+"  no flushes or swaps\n", fields)
	}
	return a.printTextOrJSON(head+a.layout().table([]column{
		{head: "id"}, leftAligned("time"), leftAligned("command"), leftAligned("user"),
		flexible("client", 15),
	}, rows), fields)
}
