package bubble

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/testnet"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

const (
	// hostIP is the address of the only host on the simulated network.
	hostIP = "127.0.0.1"
	// latency is the one-way network latency. It limits how many requests a looping client can send
	// per simulated second, and therefore how much CPU time a test uses.
	latency = time.Millisecond
)

// Test runs test in a new testing/synctest bubble, an isolated group of goroutines with a fake
// clock, and gives it its own simulated network. The test reaches that network through [Network],
// [Dial] and [Listen].
func Test(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// Create a network with a fixed random seed, and run the whole test as one process on its
		// only host.
		simulated := simnet.New(1)
		simulated.SetPath(hostIP, hostIP, simnet.Path{Latency: latency})
		process := simulated.Start(hostIP)
		// Register the process as this test's network, so that Network(t) returns it.
		testnet.Assign(t, process)
		t.Cleanup(func() {
			process.Kill()
			// The clock stops when the test returns, so give sleeping goroutines time to exit
			// first.
			time.Sleep(time.Minute)
			simulated.Close()
		})
		test(t)
	})
}

// Run runs test as a subtest in a new bubble.
func Run(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { Test(t, test) })
}

// Step replaces t.Run inside a bubble, where subtests are not allowed. It logs the name and calls
// step.
func Step(t *testing.T, name string, step func(t *testing.T)) {
	t.Helper()
	t.Log("step:", name)
	step(t)
}

// Network returns the simulated network if t is running in a bubble, and the operating system's
// network otherwise.
func Network(t testing.TB) network.Network { return testnet.Of(t) }

// Dialer returns the equivalent of net.Dialer.DialContext for the test's network.
func Dialer(t testing.TB) func(ctx context.Context, network, address string) (net.Conn, error) {
	if simulated, ok := Network(t).(*simnet.Process); ok {
		return simulated.DialContext
	}
	return new(net.Dialer).DialContext
}

// Dial connects to a TCP address on the test's network.
func Dial(t testing.TB, address string) (net.Conn, error) {
	return Dialer(t)(context.Background(), "tcp", address)
}

// Listen listens on a TCP address on the test's network.
func Listen(t testing.TB, address string) (net.Listener, error) {
	return Network(t).Listen(address, net.KeepAliveConfig{})
}
