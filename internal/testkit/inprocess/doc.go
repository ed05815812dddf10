// Package inprocess extends package vegadbtest with helpers that only this module's tests need. It
// starts routers and opens clients on the test's network, which may be simulated (see package
// bubble). Everything that it starts is stopped when the test ends.
//
//	cluster := vegadbtest.StartCluster(t, 3)
//	router := inprocess.StartRouter(t, cluster.Addrs())
//	db := inprocess.Open(t, client.Options{Addresses: []string{router.Addr()}})
package inprocess
