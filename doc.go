// Package vegadb runs a VegaDB node inside a Go program: the same node that vega-server runs, with its data
// directory, both protocols on one port and, optionally, the admin API.
//
//	cfg := vegadb.DefaultConfig()
//	cfg.DataDir = "/var/lib/app/vega"
//	cfg.AdminAddr = "" // no HTTP
//	node, err := vegadb.Start(cfg)
//	if err != nil { … }
//	defer node.Close(context.Background())
//	db, err := client.Open(ctx, client.Options{Addresses: []string{node.Addr()}})
//
// The node never changes the settings of Go's runtime. To keep the process within a container's
// memory limit, set Config.MemoryBudget.
//
// For tests, package vegadbtest starts a node on a free port in a temporary directory.
package vegadb
