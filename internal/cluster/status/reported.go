package status

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file adds the findings that the nodes and routers report about themselves.

// EvaluateAlone determines the health of a node that cannot have peers, and therefore has no
// ClusterStatus.
func EvaluateAlone(facts *stats.Facts) (h Health) {
	h.addReported(&wire.ClusterStatus{
		Nodes:   []wire.NodeStatus{{Name: facts.Node.Name, Health: facts.Health}},
		Routers: facts.Routers,
	})
	health.Sort(h.Findings)
	return h
}

// addReported adds the servers' own findings, except for those that another finding explains better.
func (h *Health) addReported(st *wire.ClusterStatus) {
	var reported []health.Finding
	for _, n := range st.Nodes {
		if n.Health != nil {
			reported = append(reported, n.Health.Findings...)
		}
	}
	for _, r := range st.Routers {
		if r.Health != nil {
			reported = append(reported, r.Health.Findings...)
		}
	}

	full := map[string]bool{} // by server
	for _, f := range reported {
		if f.Code == health.MemoryFull {
			full[f.Server] = true
		}
	}
	for _, f := range reported {
		switch {
		case f.Check().Scope == health.OnCluster:
			h.backdate(f)
		// One full node makes its peers reject writes too. Report only the node that is full.
		case f.Code == health.PeerMemoryFull && len(full) > 0:
		case f.Code == health.MemoryLow && full[f.Server]:
		// The findings behind the verdict already explain a missing quorum, and an isolated server.
		case f.Code == health.NoQuorum && h.Verdict != Healthy:
		case f.Code == health.ServerIsolated && h.Verdict == Unavailable:
		default:
			h.add(f)
		}
	}
}

// backdate takes the start of a problem from a node that has been watching the cluster. The rest of
// that node's finding is a few seconds old, so it is not used.
func (h *Health) backdate(watched health.Finding) {
	if i := slices.IndexFunc(h.Findings, watched.Same); i >= 0 {
		if f := &h.Findings[i]; f.SinceMs == 0 || watched.SinceMs < f.SinceMs {
			f.SinceMs = watched.SinceMs
		}
	}
}
