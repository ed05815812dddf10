// Package vegadbtest starts VegaDB nodes for tests.
//
//	func TestCart(t *testing.T) {
//		node := vegadbtest.Start(t)
//		db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
//		…
//	}
//
// StartCluster does the same with several nodes, so that a test can stop, crash and restart them.
// The nodes have the same size limits as a server with default settings.
package vegadbtest
