package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

func (a *app) locateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "locate KEY...",
		Short: "Show the slot, partition, leader and replicas of each key",
		Long: `Show where each key is stored: its hash slot, the partition that owns the slot, and the nodes
that lead and replicate that partition. A key does not have to exist, and its location is the
same in every database. Keys with the same {hash tag} have the same slot.

A + marks a learner (a replica that cannot vote yet), and a ! marks a replica that is corrupt
or whose node is down. If a partition has no leader, the state column says why, and the exit
code is still 0.

You can connect to any node, or to a cluster's router. You must be an administrator.`,
		Example: `  vega-client locate user:1 user:2
  vega-client locate '{user:1}:cart' '{user:1}:orders'
  vega-client --json locate user:1 | jq -r .leader`,
		Args: func(_ *cobra.Command, keys []string) error {
			if len(keys) == 0 {
				return usagef("KEY is missing")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, keys []string) error { return a.locate(cmd.Context(), keys) },
	}
}

// locate prints the locations of keys, all of which are taken from a single cluster status.
func (a *app) locate(ctx context.Context, keys []string) error {
	v, err := a.clusterStatus(ctx)
	if errors.Is(err, client.ErrPermission) {
		return fmt.Errorf("only an administrator can locate keys: %w", err)
	}
	if err != nil {
		facts, err := a.nodeWithoutPeers(ctx, err)
		if err != nil {
			return err
		}
		v = &view{status.WithoutPeers(&facts.Node)}
	}
	var rows [][]cell
	var objects []map[string]any
	for _, key := range keys {
		l, err := v.Locate([]byte(key))
		if err != nil {
			return err
		}
		rows = append(rows, locationRow(key, &l))
		fields := keyFields(key)
		maps.Copy(fields, map[string]any{
			"slot": l.Slot, "partition": l.Partition, "leader": l.Leader, "replicas": l.Replicas, "state": l.State,
		})
		objects = append(objects, fields)
	}
	if a.json {
		return printEach(a, objects)
	}
	columns := []column{
		flexible("key", 12), {head: "slot"}, {head: "partition"},
		leftAligned("leader"), leftAligned("replicas"), leftAligned("state"),
	}
	return a.print(a.layout().table(columns, rows))
}

func locationRow(key string, l *status.Location) []cell {
	var replicas []string
	for _, r := range l.Replicas {
		replicas = append(replicas, markedName(r))
	}
	row := plainCells(resp.OneLine(key), strconv.Itoa(l.Slot), strconv.Itoa(l.Partition),
		cmp.Or(l.Leader, "none"), strings.Join(replicas, " "))
	return append(row, cell{l.State, func(s style, text string) string { return s.verdict(l.Verdict, text) }})
}
