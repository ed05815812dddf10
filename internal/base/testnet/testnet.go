// Package testnet lets a test choose the network of the nodes that package vegadbtest starts for it.
// VegaDB's own tests assign a simulated network (see internal/testkit/bubble). All other tests get the operating
// system's. So vegadbtest, which users import, does not depend on the simulation. No program links this
// package.
package testnet

import (
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/network"
)

// assigned has the networks of the running tests, by the name of the test.
var assigned sync.Map

// Assign makes n the network of t until the test ends.
func Assign(t testing.TB, n network.Network) {
	assigned.Store(t.Name(), n)
	t.Cleanup(func() { assigned.Delete(t.Name()) })
}

// IsAssigned reports whether a network was assigned to t.
func IsAssigned(t testing.TB) bool {
	_, ok := assigned.Load(t.Name())
	return ok
}

// Of returns the network that was assigned to t, or else that of the operating system.
func Of(t testing.TB) network.Network {
	if n, ok := assigned.Load(t.Name()); ok {
		return n.(network.Network)
	}
	return network.OS()
}
