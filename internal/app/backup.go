package app

import (
	"context"
	"io"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/version"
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

// writeRDB writes the cluster's contents to w in Redis's RDB format, for clients that download it
// with SYNC and for the dump file. If withEntries is false, it writes only the function libraries.
// It implements server.Options.WriteRDB.
func (n *Node) writeRDB(ctx context.Context, w io.Writer, withEntries bool) error {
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

// newDumpFile returns the file that SAVE and BGSAVE refresh, or nil if there is none.
func (n *Node) newDumpFile() *dumpfile.File {
	if n.cfg.DumpFile == nil {
		return nil
	}
	return dumpfile.New(*n.cfg.DumpFile, dumpfile.Node{
		Snapshots: n.node.Snapshots(),
		Clustered: n.node.Clustered(),
		Export:    func(ctx context.Context, w io.Writer) error { return n.writeRDB(ctx, w, true) },
		Applied:   n.node.Snapshots().Applied,
		Logger:    n.logger,
	})
}
