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
	"github.com/prakashpandey/vegadb/internal/tools/undo"
)

func (a *app) historyCommand() *cobra.Command {
	var place string
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List the flushes and swaps that undo can take back",
		Long: `Print how far back undo reaches, and list each FLUSHALL, FLUSHDB and SWAPDB with
its time and user. The user is missing if the node that had the request does not answer.

The state before a flush in a script or transaction is the state before all its writes.

With --archive, no server is needed, and the gaps of the archive are listed, too.`,
		Example: `  vega-client history
  vega-client history --archive s3://my-bucket/vegadb`,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.listHistory(cmd.Context(), place) },
	}
	cmd.Flags().StringVar(&place, "archive", "", archiveFlagHelp)
	a.addTimelineFlag(cmd)
	return cmd
}

func reachOf(past *undo.Past) *wire.ChangeLogStatus {
	since, lacking := changelog.Reach(len(past.Ends), past.Spans)
	return &wire.ChangeLogStatus{SinceMs: since, Lacking: lacking}
}

func (a *app) listHistory(ctx context.Context, place string) error {
	past, archived, err := a.openPast(ctx, place)
	if err != nil {
		return err
	}
	events, err := past.Events(ctx)
	if err != nil {
		return err
	}
	fields := map[string]any{"history": reachOf(past), "events": slices.Concat([]undo.Event{}, events)}
	lines := []string{status.ChangeLogReach(reachOf(past), a.Now())}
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
		return a.printEither(head+"  no flushes or swaps\n", fields)
	}
	return a.printEither(head+a.layout().table([]column{
		{head: "id"}, leftAligned("time"), leftAligned("command"), leftAligned("user"),
		flexible("client", 15),
	}, rows), fields)
}
