package servercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/salvage"
	"github.com/prakashpandey/vegadb/internal/types"
)

// newRecover returns the recover subcommand, the last resort for a cluster that has permanently
// lost its majority. It merges the data directories of the surviving nodes into a new single-node
// cluster.
func newRecover(env *Env) *cobra.Command {
	var to string
	var prefer, drop []string
	cmd := &cobra.Command{
		Use:   "recover DIR...",
		Short: "restart from the remaining data after a lost majority or a log entry that crashes",
		Long: `Use this in an emergency, when a cluster has permanently lost too many nodes. Stop all surviving
nodes, never start them again, and copy their data directories to one machine. List all of the
directories, because each may contain data that the others are missing.

recover selects the newest copy of each slot and the newest users, settings and functions, and
reports what may have been lost. With --to, it also writes a new data directory. That directory
belongs to the only node of a new cluster, which needs enough memory for all the data. The old nodes
cannot connect to it. No DIR is modified.

If committed writes conflict, for example because a node was started from an old copy of its data,
recover stops. Use --prefer to choose which side wins.

If a log entry crashes every node that applies it, even a single node, use --drop with the
PARTITION:INDEX from the crash message. The report lists the commands and keys that are left out.`,
		Example: `  vega-server recover db1 db2 db3                          print a report only
  vega-server recover db1 db2 db3 --to new
  vega-server recover db1 db2 db3 --to new --prefer db2    resolve conflicts in favor of db2
  vega-server recover db1 db2 db3 --drop 3:1207            show what this entry contains
  vega-server recover db1 db2 db3 --drop 3:1207 --to new   recover everything else`,
		Args: func(_ *cobra.Command, args []string) (err error) {
			if len(args) == 0 {
				return errors.New("recover requires the data directories of all surviving nodes: " +
					"vega-server recover DIR DIR")
			}
			for _, path := range args {
				err = cmp.Or(err, vfs.CheckLocal(path))
			}
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := vfs.CheckLocal(to); err != nil {
				return fmt.Errorf("--to: %w", err)
			}
			paths := node.LastCopyPaths{From: dataDirsIn(env.FS, args), Prefer: dataDirsIn(env.FS, prefer), To: to}
			for _, text := range drop {
				id, err := node.ParseEntryID(text)
				if err != nil {
					return fmt.Errorf("--drop: %w", err)
				}
				paths.Drop = append(paths.Drop, id)
			}
			result, err := node.RecoverLastCopy(context.Background(),
				node.Options{Commands: types.Table(), Machine: node.Machine{FS: env.FS}}, paths)
			if errors.Is(err, salvage.ErrContradiction) {
				return fmt.Errorf("%w. Nothing was written. Add --prefer DIR to keep one side and discard "+
					"the other. To compare them first, recover each side into a separate directory", err)
			}
			if err != nil {
				return err
			}
			writeLastCopy(env.Stdout, result, paths)
			return nil
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "write the data to a new data `directory`")
	cmd.Flags().StringArrayVar(&prefer, "prefer", nil,
		"resolve conflicts in favor of this `directory`; the first one given wins")
	cmd.Flags().StringArrayVar(&drop, "drop", nil, "leave out this log `entry`, given as PARTITION:INDEX or meta:INDEX")
	return cmd
}

// dataDirsIn applies dataDirIn to each path.
func dataDirsIn(fs vfs.FS, paths []string) (dirs []string) {
	for _, path := range paths {
		dirs = append(dirs, dataDirIn(fs, filepath.Clean(path), false))
	}
	return dirs
}

// writeLastCopy prints the recovery report, which shows what each source directory contributed and
// which data is, or may be, lost. The report calls a cross-partition transaction "torn" if only
// some of its partitions kept its writes.
func writeLastCopy(w io.Writer, c *node.LastCopy, paths node.LastCopyPaths) {
	list := func(format string, partitions []int) {
		if len(partitions) > 0 {
			fmt.Fprintf(w, format, strings.Join(status.AllRanges(partitions), ", "))
		}
	}
	for _, source := range c.Sources {
		fmt.Fprintf(w, "%s: node %s of cluster %.8s\n", source.Path, source.Node, c.Cluster)
		list("  supplies partitions %s\n", source.Supplies)
		if source.Path == c.MetaFrom {
			fmt.Fprintln(w, "  supplies the users, settings and functions")
		}
		for _, corruption := range source.Corruption {
			fmt.Fprintf(w, "  CORRUPT: %v\n", corruption)
		}
	}
	fmt.Fprintf(w, "Result:\n  keys: %d, in %d of %d partitions\n", c.Keys, c.Partitions-len(c.Missing), c.Partitions)
	list("  LOST: none of these directories has a copy of partitions %s\n", c.Missing)
	for _, e := range c.Dropped {
		writeDropped(w, e)
		list("    MAY BE TORN: this is one part of cross-partition transactions in partitions %s\n", e.Participants)
	}
	if len(paths.Prefer) > 0 {
		fmt.Fprintf(w, "  LOST: any writes that conflict with %s\n", strings.Join(paths.Prefer, ", "))
	}
	list("  MAY BE LOST: the latest writes to partitions %s, which other nodes could have "+
		"acknowledged on their own\n", c.Behind)
	if c.MetaBehind {
		fmt.Fprintln(w, "  MAY BE LOST: the latest changes to users, settings and functions")
	}
	fmt.Fprintln(w, "  MAY BE LOST: writes made after a directory was copied, and the latest writes unless "+
		"fsync was set to always")
	fmt.Fprintln(w, "  MAY BE TORN: any cross-partition transaction whose write to one of its partitions is lost")
	list("  LIKELY TORN: partitions %s are missing their part of a transaction that others have committed\n", c.Torn)
	if c.DroppedBatches > 0 {
		fmt.Fprintf(w, "  MAY BE LOST: batches of cross-partition transactions with a missing part: %d\n",
			c.DroppedBatches)
	}
	if c.CommittedBatches > 0 {
		fmt.Fprintf(w, "  batches of cross-partition transactions that were pending and have been kept: %d\n",
			c.CommittedBatches)
	}
	if c.Unconfirmed > 0 {
		fmt.Fprintf(w, "  writes that were kept although no directory shows whether they were committed: %d\n",
			c.Unconfirmed)
	}
	// Parse the recovered users into a temporary table, only to summarize them. The revision (1) is
	// arbitrary.
	if users := auth.NewUsers(types.Table(), false); c.Users != "" && users.Install(c.Users, 1) == nil {
		summary, _ := users.Summary()
		fmt.Fprintf(w, "  users, with the last passwords known to these nodes: %s\n", summary)
	} else {
		fmt.Fprintln(w, "  LOST: the users. Without --users-file or --requirepass, clients will need no password")
	}
	if c.MinReplicas > 1 {
		fmt.Fprintf(w, "  min-replicas is lowered from %d to 1: writes reach only ONE DISK until other nodes join. "+
			"It rises to 2 when every partition has three replicas\n", c.MinReplicas)
	}
	if paths.To == "" {
		fmt.Fprintln(w, "Nothing was written. To continue with this data, add --to NEW_DIRECTORY")
		return
	}
	fmt.Fprintf(w,
		"OK %s: the only node of the new cluster %.8s. Start it with --data-dir %s; "+
			"other nodes join it with empty data directories\n",
		paths.To, c.NewCluster, paths.To)
}

// writeDropped lists the commands and keys of an entry that was left out, but not its values.
func writeDropped(w io.Writer, e node.DroppedEntry) {
	fmt.Fprintf(w, "  DROPPED: entry %v\n", e.EntryID)
	for _, c := range e.Commands {
		fmt.Fprint(w, "    ", c.Command)
		for _, stored := range c.Keys {
			db, key := database.Split([]byte(stored))
			fmt.Fprintf(w, " %q (database %d)", key, db)
		}
		fmt.Fprintln(w)
	}
	if e.Later > 0 {
		fmt.Fprintf(w, "    later entries that were applied without it, and may have had different results: %d\n",
			e.Later)
	}
}
