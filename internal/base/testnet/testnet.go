// Package testnet lets a test choose the network used by the nodes that package vegadbtest starts
// for it. VegaDB's own tests assign a simulated network (see internal/testkit/bubble), while all
// other tests use the operating system's network. This indirection keeps vegadbtest, which users
// import, from depending on the simulator. The package is not linked into any of VegaDB's binaries.
package testnet

import (
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/network"
)

// assigned maps the name of each running test to its network.
var assigned sync.Map

// Assign makes n the network for t until the test finishes.
func Assign(t testing.TB, n network.Network) {
	assigned.Store(t.Name(), n)
	t.Cleanup(func() { assigned.Delete(t.Name()) })
}

// IsAssigned reports whether a network was assigned to t.
func IsAssigned(t testing.TB) bool {
	_, ok := assigned.Load(t.Name())
	return ok
}

// Of returns the network assigned to t, or the operating system's network if none was assigned.
func Of(t testing.TB) network.Network {
	if n, ok := assigned.Load(t.Name()); ok {
		return n.(network.Network)
	}
	return network.OS()
}
