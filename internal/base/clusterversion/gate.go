package clusterversion

import (
	"fmt"
	"strings"
	"sync/atomic"
)

// Gate holds the cluster version as far as this process knows it, and refuses newer features. It is
// safe for concurrent use. A nil Gate is at Newest: it belongs to a node that can have no peers.
type Gate struct {
	// Behind returns the names of the members that are not known to support a version. Set it
	// before the Gate is used.
	Behind func(needed Version) []string

	current atomic.Uint32
}

// Current returns the version at which new log entries run. It never decreases.
func (g *Gate) Current() Version {
	if g == nil {
		return Newest
	}
	return max(Version(g.current.Load()), Oldest)
}

// Raise records that the cluster has reached a version.
func (g *Gate) Raise(v Version) {
	for old := g.current.Load(); uint32(min(v, Newest)) > old; old = g.current.Load() {
		g.current.CompareAndSwap(old, uint32(min(v, Newest)))
	}
}

// Check returns a Refusal unless the cluster has reached the version that a feature needs.
func (g *Gate) Check(feature string, needed Version) error {
	if needed <= g.Current() {
		return nil
	}
	return g.Refusal(feature, needed)
}

// Refusal returns the error for a feature that is too new. It names the nodes to upgrade.
func (g *Gate) Refusal(feature string, needed Version) error {
	var nodes []string
	if g != nil && g.Behind != nil {
		nodes = g.Behind(needed)
	}
	return fmt.Errorf("%s needs cluster version %d: %s", feature, needed, Advice(nodes))
}

// Advice returns what to do about the nodes that keep a cluster at an old version.
func Advice(nodes []string) string {
	switch len(nodes) {
	case 0:
		return "the cluster is about to switch to it, so try again shortly"
	case 1:
		return "upgrade node " + nodes[0]
	}
	return "upgrade nodes " + strings.Join(nodes, ", ")
}
