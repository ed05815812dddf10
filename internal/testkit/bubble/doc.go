// Package bubble runs a test with a simulated clock and network. It combines a testing/synctest
// bubble, which is an isolated group of goroutines with a fake clock, and a network from package
// simnet. Time advances only while every goroutine in the bubble is blocked. As a result, waiting
// for an election timeout does not take real time, and a timeout never expires just because the
// machine is busy.
//
//	func TestIncr_CountsAtEveryNode(t *testing.T) {
//		bubble.Test(t, func(t *testing.T) {
//			cluster := vegadbtest.StartCluster(t, 3)
//			db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
//			…
//		})
//	}
//
// Packages vegadbtest, inprocess and realredis use the test's [Network] automatically. Other
// clients need to be given a [Dialer]. Outside a bubble, both functions fall back to the operating
// system's network, so the same helper works in both kinds of test. Files are real, and file I/O
// does not consume simulated time.
//
// # Rules
//
//   - Call t.Parallel and t.Run outside the bubble. See [Run] and [Step].
//   - Every goroutine must exit within one simulated minute after the test finishes, so close all
//     clients.
//   - The clock cannot advance while a goroutine is computing, using a real socket, or waiting for
//     a sync.Mutex. A mutex that is held while waiting for time or the network must therefore be a
//     longlock.Mutex. If a test hangs, look for "sync.Mutex.Lock" in the stack traces that -timeout
//     prints.
//   - Channels and timers must not be used outside the bubble that created them. go-redis shares
//     timers between clients that are waiting for a free connection, so set its PoolSize high
//     enough that clients never wait.
//
// # Limitations
//
// Tests of event loops, sockets and long-running scripts need the real clock and network. Unlike
// the simulator (package world), a bubble does not control goroutine scheduling, so runs are not
// deterministic.
package bubble
