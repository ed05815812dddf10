// Package inprocess adds to package vegadbtest what only this module's tests need: routers, and
// clients on the test's network (see package bubble). All of them stop when the test ends.
//
//	cluster := vegadbtest.StartCluster(t, 3)
//	router := inprocess.StartRouter(t, cluster.Addrs())
//	db := inprocess.Open(t, client.Options{Addresses: []string{router.Addr()}})
package inprocess
