package servercmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/types"
)

func newRecover(env *Env) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "recover DIR",
		Short: "restart from one node's data after a cluster has permanently lost its majority",
		Long: `For emergencies: most nodes of a cluster are permanently lost, and DIR is the data directory of a survivor.

Without --to, reports what this node has and what may be lost. With --to, also writes it to a new data
directory: a node that is alone in a new cluster. The old nodes cannot talk to it. DIR is not changed.

Stop all nodes of the old cluster first, and never start them again. If there are several directories, compare the
reports, and take the one with the most data.`,
		Example: "  vega-server recover /var/lib/vegadb\n" +
			"  vega-server recover /var/lib/vegadb --to /var/lib/vegadb-new",
		Args: oneDir,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := vfs.CheckLocal(to); err != nil {
				return fmt.Errorf("--to: %w", err)
			}
			dir := dataDirIn(env.FS, args[0], false)
			found, err := node.RecoverLastCopy(context.Background(),
				node.Options{Commands: types.Table(), Machine: node.Machine{FS: env.FS}, Dir: dir}, to)
			if err != nil {
				return err
			}
			writeLastCopy(env.Stdout, found, dir, to)
			return nil
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "write the data to a new data `directory`")
	return cmd
}

func writeLastCopy(w io.Writer, c *node.LastCopy, from, to string) {
	fmt.Fprintf(w, "%s: node %s of cluster %.8s\n", from, c.Node, c.Cluster)
	fmt.Fprintf(w, "  keys: %d, in %d of %d partitions\n", c.Keys, c.Partitions-len(c.Missing), c.Partitions)
	if len(c.Missing) > 0 {
		fmt.Fprintf(w, "  LOST: partitions %s have no copy here\n", strings.Join(status.AllRanges(c.Missing), ", "))
	}
	if len(c.Behind) > 0 {
		fmt.Fprintf(w,
			"  MAY BE LOST: the latest writes of partitions %s, "+
				"which the other nodes could acknowledge without this one\n",
			strings.Join(status.AllRanges(c.Behind), ", "))
	}
	if c.DroppedBatches > 0 {
		fmt.Fprintf(w, "  MAY BE LOST: batches of transactions across partitions with a part missing here: %d\n",
			c.DroppedBatches)
	}
	if c.CommittedBatches > 0 {
		fmt.Fprintf(w, "  batches of transactions across partitions that were pending, and are kept: %d\n",
			c.CommittedBatches)
	}
	if c.Unconfirmed > 0 {
		fmt.Fprintf(w, "  writes that are kept, although this node does not know whether they were committed: %d\n",
			c.Unconfirmed)
	}
	if users := auth.NewUsers(types.Table(), false); c.Users != "" && users.Install(c.Users, 1) == nil {
		summary, _ := users.Summary()
		fmt.Fprintf(w, "  users, with the passwords that this node last knew: %s\n", summary)
	} else {
		fmt.Fprintln(w, "  LOST: the users. Without --users-file or --requirepass, clients will need no password")
	}
	if c.MinReplicas > 1 {
		fmt.Fprintf(w, "  min-replicas is lowered from %d to 1: writes reach only ONE DISK until other nodes join. "+
			"It rises to 2 when every partition has three replicas\n", c.MinReplicas)
	}
	if to == "" {
		fmt.Fprintf(w, "Nothing was written. To go on from this copy: vega-server recover %s --to NEW_DIRECTORY\n",
			from)
		return
	}
	fmt.Fprintf(w,
		"OK %s: the only node of the new cluster %.8s. Start it with --data-dir %s; "+
			"other nodes join it with empty data directories\n",
		to, c.NewCluster, to)
}
