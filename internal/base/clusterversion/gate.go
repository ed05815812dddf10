package clusterversion

import (
	"fmt"
	"strings"
	"sync/atomic"
)

// Gate tracks the cluster version known to this process and rejects features that require a newer
// version. The cluster version is the highest version that all members support, so during a rolling
// upgrade a new feature stays disabled until the last node has been upgraded.
//
// A Gate is safe for concurrent use. A nil Gate represents a node that cannot have peers, and
// always reports Newest.
type Gate struct {
	// Behind returns the names of the members that are not known to support the needed version. It
	// must be set before the Gate is used.
	Behind func(needed Version) []string

	current atomic.Uint32
}

// Current returns the version to use for new log entries. It never decreases.
func (g *Gate) Current() Version {
	if g == nil {
		return Newest
	}
	return max(Version(g.current.Load()), Oldest)
}

// Raise records that the cluster has reached version v. It never lowers the version or raises it
// beyond Newest.
func (g *Gate) Raise(v Version) {
	// Retry until this call or a concurrent one has raised the version far enough.
	for old := g.current.Load(); uint32(min(v, Newest)) > old; old = g.current.Load() {
		g.current.CompareAndSwap(old, uint32(min(v, Newest)))
	}
}

// Check returns nil if the cluster has reached the version needed by feature. Otherwise it returns
// the result of UpgradeError.
func (g *Gate) Check(feature string, needed Version) error {
	if needed <= g.Current() {
		return nil
	}
	return g.UpgradeError(feature, needed)
}

// UpgradeError returns the error for a feature that the cluster does not support yet. The message
// names the nodes that must be upgraded.
func (g *Gate) UpgradeError(feature string, needed Version) error {
	var nodes []string
	if g != nil && g.Behind != nil {
		nodes = g.Behind(needed)
	}
	return fmt.Errorf("%s needs cluster version %d: %s", feature, needed, Advice(nodes))
}

// Advice returns a phrase for error messages that tells the user which nodes to upgrade. If nodes
// is empty, the cluster is about to raise its version, and the advice is to retry.
func Advice(nodes []string) string {
	switch len(nodes) {
	case 0:
		return "the cluster is about to switch to it, so try again shortly"
	case 1:
		return "upgrade node " + nodes[0]
	}
	return "upgrade nodes " + strings.Join(nodes, ", ")
}
