// Package clustertest starts clusters of real vega-server processes for tests, and injects faults
// into them.
//
//	func TestMain(m *testing.M) { os.Exit(clustertest.Main(m)) }
//
//	c := clustertest.Start(t, clustertest.Options{Nodes: 3})
//	c.Torment(t, lincheck.Workload{Seed: seed}, 10*time.Second, clustertest.Nemesis{Seed: seed, Faults: …})
//
// [Cluster.Torment] runs a workload while a [Nemesis] injects faults and heals them. Afterward it
// reads every key once more and uses package lincheck to check the recorded operations for
// consistency violations. Tests that need finer control can use the underlying methods: Kill,
// Terminate, Pause, Resume and Start on [Node], Client and Leader on [Cluster], and Block and
// Unblock on [Network].
//
// Code that is not a test calls [Open] and [Cluster.Close] instead of [Start]. [Daemon] runs other
// servers, such as Redis.
//
// # Processes
//
// The server is built from the current source tree, once per test binary. If the test was built
// with the assertions of package invariants, so is the server. Each node has its own ports, and its
// own data directory and log file under a temporary directory.
//
// Server processes do not outlive the test binary. On Linux this holds even if the test panics or
// is killed, thanks to PR_SET_PDEATHSIG. If a server exits unexpectedly, the test fails. A failed
// test prints a timeline of the faults and the last lines of each server's log.
//
// # Networks
//
// Options.Network selects how the nodes are connected:
//
//   - Direct: the nodes connect to each other directly, and network faults are not available.
//   - Proxied: each node advertises the address of a proxy to its peers. The proxy identifies the
//     calling node from the first bytes of a connection. It can then block, reset, delay or
//     throttle the traffic between two nodes. Each direction is controlled separately, which is
//     possible because a node sends messages only on connections that it opened. Blocked data is
//     delivered late, once the direction is unblocked, as it would be on a real network.
//   - Namespaces: each node runs in its own network namespace, and blocked packets are silently
//     dropped. This requires root and iproute2.
//
// Network faults never affect clients, which can reach every node, including a leader that is
// isolated from its peers.
//
// # Disks
//
// If Options.DiskBytes is set, each node has its own file system, backed by a file. A test can fill
// it to provoke ENOSPC, or freeze it so that every write and fsync blocks. This requires root and
// loop devices.
//
// If Options.Faulty is set, the server is built with package faultfs, which injects faults into its
// disk and wall clock. [Node.Order] can make the Nth disk operation fail, stall or terminate the
// process. [Node.CutPower] simulates a power failure by removing unsynced data from the data
// directory.
//
// # Environment variables
//
// A test is skipped if the machine does not meet its requirements. With VEGADB_TEST_REQUIRE=1 it
// fails instead, so that a make target can guarantee that the tests actually ran. With
// VEGADB_TEST_ARTIFACTS=DIR, histories that fail the check are written to DIR as JSON and HTML.
package clustertest
