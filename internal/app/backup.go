package app

import (
	"context"
	"io"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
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
	return backup.WriteRDB(ctx, db, w, entries)
}
