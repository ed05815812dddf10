// Package vegadbtest runs VegaDB inside a Go test, so that you can test your application against a
// real server without installing one.
//
// [Start] runs a single in-memory node, which is stopped automatically when the test ends:
//
//	func TestCart(t *testing.T) {
//		node := vegadbtest.Start(t)
//		db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
//		…
//	}
//
// [StartCluster] runs a cluster of several nodes, which the test can stop, crash and restart. In
// both cases, the nodes enforce the same size limits as a server with default settings.
package vegadbtest
