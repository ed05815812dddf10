package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/memscan"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

func (a *app) memoryCommand() *cobra.Command {
	var prefix, separators string
	var top int
	cmd := &cobra.Command{
		Use:   "memory",
		Short: "Show what is using the memory",
		Long: `Show the biggest keys, a breakdown of memory by prefix, type and expiry, and each node's other
uses of memory. The servers scan every key that you have permission to read, in all databases,
and yield to other clients while doing so. If the scan fails or you press Ctrl-C, the partial
result is printed and marked as incomplete.

When followed by a subcommand such as USAGE, memory runs the Redis command instead.`,
		Example: `  vega-client memory
  vega-client memory --prefix cache: --top 30
  vega-client memory --separators :
  vega-client --json memory | jq '.biggest[0]'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if top < 1 || top > keystats.MaxBiggest {
				return usagef("--top must be between 1 and %d", keystats.MaxBiggest)
			}
			return a.scanMemory(cmd.Context(), keystats.Request{Prefix: []byte(prefix), Separators: separators}, top)
		},
	}
	f := cmd.Flags()
	f.StringVar(&prefix, "prefix", "", "scan only keys that start with `PREFIX`")
	f.StringVar(&separators, "separators", keystats.DefaultSeparators, "`CHARACTERS` that mark the end of a prefix")
	f.IntVar(&top, "top", 10, "show the `N` biggest keys, and up to N prefixes under each prefix")
	return cmd
}

// scanMemory scans the keys and prints the report. If the scan stops early, it prints the partial
// report before returning the error.
func (a *app) scanMemory(ctx context.Context, request keystats.Request, top int) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	scan := memscan.New(db, request)
	line := a.statusLine()
	for began := a.Now(); scan.Next(ctx); {
		keys, share := scan.Progress()
		line.show(progressText("keys", keys, share, true, a.since(began)))
	}
	line.erase()
	report := scan.Report(top)
	if report.Scanned == 0 {
		return scan.Err()
	}
	report.Nodes, err = memscan.Nodes(ctx, db)
	if err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrPermission) {
		a.warnf("cannot get the nodes' memory usage: %s", plainMessage(err))
	}
	if err := a.printTextOrJSON(memoryText(a.layout(), report, a.Now()), report); err != nil {
		return err
	}
	return scan.Err()
}

func memoryText(l layout, r *memscan.Report, now time.Time) string {
	headline := l.style.bold(status.ByteSize(r.Bytes)+" in "+countOf(r.Keys, "key")) + "\n"
	if !r.Complete {
		headline += l.style.yellow(fmt.Sprintf("Incomplete: only %d %% of the key space was scanned.", int(r.Scanned*100)))
		headline += "\n"
	}
	sections := []string{headline}
	if r.Keys > 0 {
		sections = append(sections, usageTable(l, r), biggestTable(l, r, now))
	}
	if len(r.Nodes) > 0 {
		sections = append(sections, residentTable(l, r.Nodes))
	}
	return strings.Join(sections, "\n")
}

// usageTable formats the breakdown of memory by prefix, type and expiry. Prefixes form a tree under
// each database. A prefix is listed if it accounts for at least 0.1% of its parent, and is expanded
// if it accounts for at least 5% of the total. Everything else is summed up as "(other keys)".
func usageTable(l layout, r *memscan.Report) string {
	var rows [][]cell
	add := func(name, marker string, u keystats.Usage) {
		share := float64(u.Bytes) / float64(r.Bytes)
		row := plainCells(name, marker+status.Thousands(u.Keys), marker+status.ByteSize(u.Bytes),
			fmt.Sprintf("%.0f %%", share*100))
		rows = append(rows, append(row, cell{strings.TrimRight(bar(share), "░"), style.cyan}))
	}
	var addChildren func(parent memscan.Prefix, indent string)
	addChildren = func(parent memscan.Prefix, indent string) {
		rest := parent.Usage
		for _, p := range parent.Prefixes {
			if p.Bytes < parent.Bytes/1000 {
				break
			}
			if p.Keys == 1 && p.Bytes < r.Bytes/100 {
				continue // probably the start of an ID, such as the first group of a UUID
			}
			for p.Keys > 1 && len(p.Prefixes) == 1 && p.Prefixes[0].Keys == p.Keys {
				// Collapse a chain such as celery-, celery-task- and celery-task-meta- into one
				// row.
				p = p.Prefixes[0]
			}
			marker := ""
			if p.AtLeast {
				marker = "≥ "
			}
			add(indent+resp.OneLine(p.Raw()), marker, p.Usage)
			if p.Bytes >= r.Bytes/20 && p.Keys > 1 { // expanding small prefixes would flood the screen
				addChildren(p, indent+"  ")
			}
			rest.Add(keystats.Usage{Keys: -p.Keys, Bytes: -p.Bytes})
		}
		// If no prefix was listed, "(other keys)" would only repeat the parent's row.
		if rest.Keys > 0 && rest != parent.Usage {
			add(indent+"(other keys)", "", rest)
		}
	}
	for _, db := range r.Databases {
		add(fmt.Sprint("database ", db.Database), "", db.Usage)
		addChildren(db, "  ")
	}
	columns := []column{flexible("", 16), {head: "keys"}, {head: "memory"}, {head: "share"}, leftAligned("")}
	blank := make([]cell, len(columns))
	rows = append(rows, blank)
	for _, t := range r.Types {
		add(t.Type, "", t.Usage)
	}
	rows = append(rows, blank)
	add("with an expiry", "", r.WithExpiry)
	add("without an expiry", "", r.WithoutExpiry)
	return l.table(columns, rows)
}

func biggestTable(l layout, r *memscan.Report, now time.Time) string {
	var rows [][]cell
	for _, k := range r.Biggest {
		name := resp.OneLine(k.Raw())
		if k.Truncated {
			name = shorten(name, 60)
		}
		expires := "never"
		if k.ExpireAt != 0 {
			expires = "in " + formatDuration(max(time.UnixMilli(k.ExpireAt).Sub(now), 0).Round(time.Second))
		}
		rows = append(rows, plainCells(name, strconv.Itoa(k.Database), k.Type, status.ByteSize(k.Bytes), expires))
	}
	return l.table([]column{
		flexible("biggest keys", 16), {head: "database"}, leftAligned("type"), {head: "memory"}, leftAligned("expires"),
	}, rows)
}

// residentTable formats the breakdown of each node's resident memory.
func residentTable(l layout, nodes []memscan.Node) string {
	var rows [][]cell
	notes := l.style.dim("  data: all replicas on the node; retained: snapshots, deleted values, free space") + "\n"
	for _, n := range nodes {
		if n.PlainBytes > n.UsedBytes {
			notes += fmt.Sprintf("  %s compresses %s of data to %s\n",
				n.Name, status.ByteSize(n.PlainBytes), status.ByteSize(n.UsedBytes))
		}
		limit := "none"
		if n.LimitBytes > 0 {
			limit = status.ByteSize(n.LimitBytes)
		}
		m := n.Resident
		rows = append(rows, plainCells(n.Name, limit, status.ByteSize(m.Data), status.ByteSize(m.Indexes),
			status.ByteSize(m.Retained+m.Free), status.ByteSize(m.Buffers), status.ByteSize(m.Runtime+m.Code)))
	}
	return l.table([]column{
		flexible("node", 8), {head: "limit"}, {head: "data"}, {head: "indexes"}, {head: "retained"},
		{head: "clients"}, {head: "runtime"},
	}, rows) + notes
}
