package clientcmd

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// slowCommand returns the slow command, the cluster-wide counterpart of Redis's SLOWLOG GET. A
// single administrative request returns the slow requests of all nodes.
func (a *app) slowCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "slow",
		Short: "List recent slow requests on all nodes",
		Long: `List the recent requests on all nodes that took longer than slowlog-log-slower-than (100 ms by
default), newest first. Scripts are shown as the start of their SHA-1 digests, and values are never
shown. Long cells are truncated, and --json prints them in full.

  running   time spent executing the request, summed over all attempts
  waiting   time spent waiting for the disk, for other nodes, or behind other requests
  attempts  more than 1 if the request was retried, usually because another client changed its keys

You must be an administrator.`,
		Example: `  vega-client slow
  vega-client --json slow | jq '.requests[] | select(.attempts > 1)'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all wire.SlowRequests
			_, err := a.admin(cmd.Context(), wire.AdminRequest{Op: wire.AdminSlow}, &all)
			if err != nil {
				return err
			}
			return a.printTextOrJSON(slowText(a.layout(), &all), all)
		},
	}
}

// maxSlowWidth limits the width of the table even in a pipe or on a wide terminal, because one
// request with many scripts or long keys would otherwise widen every line.
const maxSlowWidth = 160

// shortDigest matches a SHA-1 digest, and captures the part of it that the table shows.
var shortDigest = regexp.MustCompile(`\b([0-9a-f]{8})[0-9a-f]{32}\b`)

// slowText formats the slow requests as a table, followed by a line for each node that did not
// respond.
func slowText(l layout, all *wire.SlowRequests) string {
	// Numeric columns are right-aligned. A flexible column may be truncated to the given width on a
	// narrow terminal.
	columns := []column{
		leftAligned("time"), {head: "took"}, {head: "running"}, {head: "waiting"}, {head: "attempts"},
		flexible("node", 5), flexible("command", 7), flexible("script", 8), flexible("keys", 12), flexible("client", 6),
	}
	l.width = min(l.width, maxSlowWidth)
	var rows [][]cell
	for i := range all.Requests {
		rows = append(rows, slowRow(&all.Requests[i]))
	}
	text := "no slow requests\n"
	if len(rows) > 0 {
		text = l.table(columns, rows)
	}
	for _, node := range slices.Sorted(maps.Keys(all.Missing)) {
		text += fmt.Sprintf("%s no data from node %s: %s\n", l.yellow("!"), node, all.Missing[node])
	}
	return text
}

// slowRow formats one request. If it was executed on another node, the node column shows both, as
// in "db1 → db2".
func slowRow(r *wire.SlowRequest) []cell {
	const unknown = "–"
	duration := func(seconds *float64) string {
		if seconds == nil {
			return unknown
		}
		return fmt.Sprintf("%.1f ms", *seconds*1000)
	}
	attempts := unknown
	if r.Attempts > 0 {
		attempts = strconv.Itoa(r.Attempts)
	}
	node := r.Node
	if r.RanAt != "" {
		node += " → " + r.RanAt
	}
	var keys []string
	for _, key := range r.Keys {
		keys = append(keys, key.Name)
	}
	if r.MoreKeys {
		keys = append(keys, "…")
	}
	from := r.Remote
	if r.Forwarded {
		from = "another node"
	}
	scripts := shortDigest.ReplaceAllString(strings.Join(r.Scripts, " "), "$1")
	return plainCells(time.UnixMilli(r.At).Format(time.Stamp),
		duration(&r.Seconds), duration(r.Running), duration(r.Waiting), attempts,
		node, r.Command, scripts, strings.Join(keys, " "), from)
}
