// Package clustertest starts clusters of real vega-server processes for tests, and injects faults.
//
//	func TestMain(m *testing.M) { os.Exit(clustertest.Main(m)) }
//
//	c := clustertest.Start(t, clustertest.Options{Nodes: 3})
//	c.Torment(t, history.Workload{Seed: seed}, 10*time.Second, clustertest.Nemesis{Seed: seed, Faults: …})
//
// Torment runs a workload while faults begin and end. Then it ends all faults, reads every key once more,
// and checks the history with package history. There are also smaller functions: Node has Kill, Terminate,
// Pause, Resume and Start; Cluster has Client and Leader; Network has Block and Unblock.
//
// A program that is no test calls Open and Close instead of Start. Daemon starts other servers, such as Redis.
//
// # Processes
//
// The server is built once per test binary from the current source tree, with the assertions of package
// invariants if the test has them. Each node has its own data directory, ports and log file in a
// temporary directory. A server process ends with the test binary. On Linux this holds even if the test
// panics or is killed (PR_SET_PDEATHSIG). If a server ends without a request, the test fails. After a
// failure the test prints the end of the logs, and the faults with their times.
//
// # Networks
//
//   - Direct: the nodes connect to each other directly.
//   - Proxied: each node advertises the address of a proxy to its peers. The proxy finds out from the first
//     bytes of a connection which node is calling. It can hold back, cut, delay and slow down the data
//     between two nodes, separately for each direction. This works because a node sends messages only on
//     connections that it has opened. Held bytes arrive late, when the direction is opened again, as in a
//     real network.
//   - Namespaces: each node has its own network namespace, and routes drop the packets. This needs root and
//     iproute2.
//
// Clients can always reach all nodes, including a leader without a connection to its peers.
//
// # Disks
//
// With Options.DiskBytes each node has its own file system in a file. A test can fill it (ENOSPC) or freeze
// it, so that every write and fsync waits. This needs root and loop devices.
//
// With Options.Faulty the server is built with package faultfs, which injects faults into its disk and wall
// clock. Node.Order makes the Nth operation fail, be delayed or end the process. Node.CutPower removes unsynced
// data from the data directory, like a power cut.
//
// # Requirements
//
// A test is skipped if the machine does not support it. With VEGADB_TEST_REQUIRE=1 it fails instead, so
// that a make target can guarantee that these tests have run. With VEGADB_TEST_ARTIFACTS=DIR, illegal
// histories are written to DIR as JSON and HTML.
package clustertest
