// Package bubble runs a test on a simulated clock and network: in a bubble of testing/synctest,
// with a network of package simnet. Time passes only while all goroutines wait. So an election
// timeout costs no time, and never ends because the machine is busy.
//
//	func TestIncr_CountsAtEveryNode(t *testing.T) {
//		bubble.Test(t, func(t *testing.T) {
//			cluster := vegadbtest.StartCluster(t, 3)
//			db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
//			…
//		})
//	}
//
// Packages vegadbtest, inprocess and realredis use the test's [Network]. Give other clients a
// [Dialer]. Outside a bubble these are the operating system's, so a helper serves both kinds of
// tests. Files are real, and take no simulated time.
//
// # Rules
//
//   - Call t.Parallel and t.Run outside the bubble. See [Run] and [Step].
//   - Every goroutine must have ended a minute after the test. Close all clients.
//   - A goroutine stops the clock while it computes, uses a real socket, or waits for a
//     sync.Mutex. So a mutex whose holder waits for time or the network must be a longlock.Mutex.
//     If a test hangs, look for "sync.Mutex.Lock" in the stacks that -timeout prints.
//   - Channels and timers must stay in their bubble. go-redis shares timers between clients that
//     wait for a free connection: give it a PoolSize that is large enough.
//
// # Left out
//
// Tests of event loops, of sockets, and of scripts that compute for some time need the real clock
// and network. Unlike the simulator (package world), a bubble does not decide the order of
// goroutines, so two runs differ.
package bubble
