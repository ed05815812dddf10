package app

import (
	"context"
	"io"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/metadata"
)

// connectCluster returns a client with the rights of a node.
func (n *Node) connectCluster(ctx context.Context, name string) (*client.Client, error) {
	return client.Open(ctx, client.Options{
		Addresses:   []string{n.advertised()},
		Name:        name,
		Connections: 1,
		Dial:        n.dialNode,
	})
}

// backup writes a backup of the cluster as a tar archive.
func (n *Node) backup(ctx context.Context, w io.Writer) error {
	db, err := n.connectCluster(ctx, "console")
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = backup.Stream(ctx, db, w, backup.Options{Program: "vega-server " + version.Build()})
	return err
}

// writeRDB is server.Options.WriteRDB.
func (n *Node) writeRDB(ctx context.Context, w io.Writer, entries bool) error {
	db, err := n.connectCluster(ctx, "sync")
	if err != nil {
		return err
	}
	defer db.Close()
	if entries { // SYNC has no way to warn its client
		meta, _ := metadata.Read(ctx, db) // WriteRDB reports an unavailable cluster
		if skipped := meta.UnknownToRedis(); len(skipped) > 0 {
			n.logger.Warn("an RDB download contains metadata that only VegaDB loads: Redis and Valkey leave it out",
				"first", skipped[0], "count", len(skipped))
		}
	}
	return backup.WriteRDB(ctx, db, w, entries)
}
