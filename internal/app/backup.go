package app

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
)

// This file lets a node export the data of its whole cluster, as a backup for the web console or as
// an RDB file for Redis tools. A node may hold only part of the data, so it reads the data by
// connecting to the cluster as a client.

// connectCluster opens a client to the node's own cluster, with name as its client name. The client
// does not log in as a user. Its connections are made by dialNode, over the nodes' own
// authenticated port, and so have full permissions.
func (n *Node) connectCluster(ctx context.Context, name string) (*client.Client, error) {
	return client.Open(ctx, client.Options{
		Addresses:   []string{n.advertised()},
		Name:        name,
		Connections: 1,
		Dial:        n.dialNode,
	})
}

// backup writes a backup of the cluster to w as a tar archive.
func (n *Node) backup(ctx context.Context, w io.Writer) error {
	db, err := n.connectCluster(ctx, "console")
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = backup.Stream(ctx, db, w, backup.Options{Program: "vega-server " + version.Build()})
	return err
}

// writeRDB writes the cluster's contents to w, for clients that download an RDB file with SYNC and
// for the dump file. If withEntries is false, it writes only the function libraries.
func (n *Node) writeRDB(ctx context.Context, w *rdb.Writer, withEntries bool) error {
	db, err := n.connectCluster(ctx, "sync")
	if err != nil {
		return err
	}
	defer db.Close()
	// Neither SYNC nor SAVE can return a warning to its client, so log the warning instead.
	if withEntries {
		// If the cluster is unavailable, WriteRDB reports the error below.
		meta, _ := metadata.Read(ctx, db)
		if skipped := meta.UnknownToRedis(); len(skipped) > 0 {
			n.logger.Warn("an RDB export contains metadata that only VegaDB can load; Redis and "+
				"Valkey will skip it",
				"first", skipped[0], "count", len(skipped))
		}
	}
	return backup.WriteRDB(ctx, db, w, withEntries)
}

// sendRDB implements server.Options.WriteRDB.
func (n *Node) sendRDB(ctx context.Context, w io.Writer, withEntries bool) error {
	out := rdb.NewWriter(w)
	_, cluster := n.node.Identity()
	out.AddOrigin(rdb.Origin{Cluster: cluster, UnixMs: time.Now().UnixMilli()})
	return n.writeRDB(ctx, out, withEntries)
}

// newDumpFile returns Redis's snapshot file, or nil if the node does not keep one.
func (n *Node) newDumpFile() *dumpfile.File {
	if n.cfg.DumpFile == nil {
		return nil
	}
	id, cluster := n.node.Identity()
	return dumpfile.New(*n.cfg.DumpFile, dumpfile.Node{
		ID:        id,
		Cluster:   cluster,
		Store:     func(last dumpfile.LastSave) error { return n.node.StoreLastSave(last) },
		Snapshots: n.node.Snapshots(),
		Clustered: n.node.Clustered(),
		Export:    func(ctx context.Context, w *rdb.Writer) error { return n.writeRDB(ctx, w, true) },
		Writes:    n.countWrites,
		Schedule:  func() []config.SavePoint { return n.live.Current().SavePoints() },
		Patience:  n.exportPatience,
		HoldWrites: func(ctx context.Context, own int64) (resume func(), drained bool) {
			return n.server.HoldWrites(ctx, own) // n.server is set before this runs
		},
		Logger: n.logger,
	})
}

// countWrites implements dumpfile.Node.Writes.
func (n *Node) countWrites() dumpfile.Writes {
	writes := dumpfile.Writes{Entries: n.node.Snapshots().Applied()}
	writes.LibraryChanges, writes.LibraryRevision = n.node.Catalog().Libraries.Changes()
	if writes.Entries > 0 { // the partitions are not accessible during recovery
		for _, p := range n.node.PartitionSet().Present() {
			writes.Extra += p.Table.ExtraChanges()
			writes.Flushes += p.Table.FlushAlls()
		}
	}
	return writes
}

// exportPatience implements dumpfile.Node.Patience. An export produces no output until the node has
// written a temporary snapshot, which takes longer for more data.
func (n *Node) exportPatience() time.Duration {
	const slowDisk = 10 << 20 // bytes per second
	c := n.live.Current()
	rate := min(slowDisk, cmp.Or(c.SnapshotRate, slowDisk))
	return c.ShutdownTimeout + time.Duration(n.node.Status().Stats().Memory.PlainBytes/rate)*time.Second
}

var errNoDumpFile = errors.New("unsupported value: only a standalone server in Redis's place writes " +
	"dump.rdb; the log has every write")

// checkSchedule returns an error if c has a save schedule, but the node does not write Redis's
// snapshot file.
func (n *Node) checkSchedule(c *config.Server) error {
	switch {
	case c.Save == "", n.cfg.DumpFile != nil && !n.node.Clustered():
		return nil
	case c.InMemory:
		return &config.ValueError{Setting: "save", Err: config.ErrInMemory}
	}
	return &config.ValueError{Setting: "save", Err: errNoDumpFile}
}
