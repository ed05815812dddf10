// Package vegadb embeds a VegaDB node in a Go program.
//
// An embedded node is the same node that vega-server runs. It stores its data in a data directory,
// serves both the Redis protocol and VegaDB's native protocol on one port, and can optionally serve
// the admin HTTP API. To run one, adjust the result of [DefaultConfig] and pass it to [Start]:
//
//	cfg := vegadb.DefaultConfig()
//	cfg.DataDir = "/var/lib/app/vega"
//	cfg.AdminAddr = "" // disable the admin HTTP API
//	node, err := vegadb.Start(cfg)
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer node.Close(context.Background())
//
// The program then reads and writes data over the network, using package client or any Redis
// client:
//
//	db, err := client.Open(ctx, client.Options{Addresses: []string{node.Addr()}})
//
// An embedded node never changes the settings of the Go runtime. To keep the process within a
// container's memory limit, set [Config.MemoryBudget].
//
// [StartDevCluster] runs a whole cluster in one process. In tests, use package vegadbtest, which
// starts a node on a free port and cleans up afterward.
package vegadb
