package console

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// statusTTL is how long the cluster status is cached and shared between open pages. Fetching it
	// is expensive, because the node has to query all other nodes.
	statusTTL = time.Second
	// maxPartitions and maxMoves limit the number of partitions and moves listed in a reply. If
	// there are too many partitions, the ones with problems are listed first.
	maxPartitions = 4096
	maxMoves      = 100
)

// Cluster is the reply to /console/cluster. It describes the cluster's health, its nodes, the
// placement of its partitions, and the replicas that are being moved between nodes.
type Cluster struct {
	Alone         bool                `json:"alone"` // no peers; only Now, Findings and RefusesWrites are set
	Now           int64               `json:"now"`   // Unix time in milliseconds
	Verdict       string              `json:"verdict"`
	Caveat        string              `json:"caveat,omitempty"` // shown after the verdict in the headline
	Findings      []health.Finding    `json:"findings"`
	RefusesWrites bool                `json:"refuses_writes"`
	Standby       bool                `json:"standby"`
	Notes         []string            `json:"notes"`
	ID            string              `json:"id"`
	Epoch         uint64              `json:"epoch"`
	Paused        bool                `json:"paused"`
	Replicas      int                 `json:"replicas"` // desired replicas per partition
	Nodes         []Node              `json:"nodes"`
	Total         int                 `json:"total"` // number of partitions
	Keys          int64               `json:"keys"`  // in partitions with a responsive leader, counted once
	Partitions    []Partition         `json:"partitions"`
	Moves         []wire.MoveStatus   `json:"moves"`
	MovesMore     int                 `json:"moves_more"` // moves that are not listed or have not started
	Differences   []status.Difference `json:"differences"`

	Transactions     *wire.TransactionStatus `json:"transactions"`
	TransactionLines []string                `json:"transaction_lines"` // Transactions as human-readable text
}

// Node describes a member of the cluster.
type Node struct {
	wire.NodeStatus
	Self  bool   `json:"self"`           // this is the node serving the request
	Leads bool   `json:"leads_meta"`     // this node leads the meta group
	Link  string `json:"link,omitempty"` // URL of its console, if reachable from other machines
}

// Partition describes where a partition's replicas are. Nodes are identified by their index in
// Cluster.Nodes.
type Partition struct {
	Number   int    `json:"n"`
	Leader   int    `json:"l"` // -1 if there is no leader
	Replicas []int  `json:"r"` // includes the leader
	Learners []int  `json:"x,omitempty"`
	Text     string `json:"s,omitempty"` // empty if the partition is OK
	Verdict  int    `json:"v,omitempty"` // status.Verdict
}

// statusCache caches the most recent cluster status for statusTTL.
type statusCache struct {
	mu   longlock.Mutex // held while fetching, so that only one fetch runs at a time
	last *status.View
	at   time.Time
}

// status returns the cluster status. Unless fresh is true, the result may be up to statusTTL old.
func (c *Console) status(ctx context.Context, fresh bool) (*status.View, error) {
	cache := &c.cache
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if now := c.opts.Clock(); !fresh && cache.last != nil && now.Sub(cache.at) < statusTTL {
		return cache.last, nil
	}
	request := wire.AdminRequest{Op: wire.AdminStatus}
	body, err := c.opts.Admin(ctx, nil, request.Append(nil))
	if err != nil {
		return nil, err
	}
	var st wire.ClusterStatus
	if err := json.Unmarshal(body, &st); err != nil {
		return nil, err
	}
	cache.last = status.New(&st)
	cache.at = c.opts.Clock()
	return cache.last, nil
}

// cluster serves /console/cluster. It responds with the state of the cluster.
func (c *Console) cluster(w http.ResponseWriter, r *http.Request) {
	if facts := c.opts.Source.Facts(); facts.Cluster == nil {
		h := status.EvaluateAlone(&facts)
		writeJSON(w, Cluster{
			Alone: true, Findings: h.Findings, Now: c.opts.Clock().UnixMilli(), RefusesWrites: h.RejectsWrites,
		})
		return
	}
	v, err := c.status(r.Context(), false)
	if err != nil {
		fail(w, err)
		return
	}
	out := describe(v)
	// The transaction status contains key names, so show them only to a user who may list every key
	// (the empty prefix).
	if !userOf(r).MayOnPrefix(auth.Scan, nil) {
		out.Transactions = out.Transactions.WithoutKeys()
	}
	writeJSON(w, out)
}

// describe converts the cluster status to the compact form that the page displays.
func describe(v *status.View) *Cluster {
	st := v.Status
	h := status.Evaluate(v.Status)
	out := &Cluster{
		Verdict:       h.Verdict.String(),
		Caveat:        h.Caveat(),
		Findings:      h.Findings,
		RefusesWrites: h.RejectsWrites,
		Standby:       st.Standby != nil,
		Notes:         h.Notes,
		Now:           st.TimeMs,
		ID:            st.ClusterID,
		Epoch:         st.Epoch,
		Paused:        st.Paused,
		Replicas:      st.Replicas,
		Total:         len(st.Partitions),
		Partitions:    []Partition{},
		Moves:         st.Moves[:min(len(st.Moves), maxMoves)],
		MovesMore:     max(0, len(st.Moves)-maxMoves) + st.MovesWaiting,
		Differences:   v.Differences(),

		Transactions: st.Transactions,
	}
	if len(st.Partitions) > 1 {
		out.TransactionLines = v.Transactions()
	}
	nodeIndex := map[string]int{}
	for _, n := range st.Nodes {
		if n.State == wire.NodeRemoved {
			continue
		}
		nodeIndex[n.ID] = len(out.Nodes)
		out.Nodes = append(out.Nodes, Node{
			NodeStatus: n,
			Self:       n.ID == st.Node,
			Leads:      n.ID == st.Meta.Leader,
			Link:       consoleURL(&n),
		})
	}
	healthy := []Partition{} // listed last if the list must be truncated
	for _, partition := range st.Partitions {
		out.Keys += partition.Keys
		p := partitionOf(v, &partition, nodeIndex)
		if len(st.Partitions) > maxPartitions && p.Text == "" {
			healthy = append(healthy, p)
		} else if len(out.Partitions) < maxPartitions {
			out.Partitions = append(out.Partitions, p)
		}
	}
	out.Partitions = append(out.Partitions, healthy[:min(len(healthy), maxPartitions-len(out.Partitions))]...)
	return out
}

// partitionOf converts a partition's status for the page. nodeIndex maps node IDs to indexes in
// Cluster.Nodes. Replicas on removed nodes are omitted.
func partitionOf(v *status.View, p *wire.PartitionStatus, nodeIndex map[string]int) Partition {
	text, verdict := v.PartitionState(p)
	if text == "ok" {
		text = ""
	}
	out := Partition{Number: p.Number, Leader: -1, Replicas: []int{}, Text: text, Verdict: int(verdict)}
	if i, ok := nodeIndex[p.Leader]; ok {
		out.Leader = i
	}
	for _, replica := range p.Replicas {
		i, ok := nodeIndex[replica.Node]
		switch {
		case !ok:
		case replica.Role == wire.ReplicaLearner:
			out.Learners = append(out.Learners, i)
		default:
			out.Replicas = append(out.Replicas, i)
		}
	}
	return out
}

// consoleURL returns the URL of a node's console, or "" if the node's admin address is not usable
// from other machines.
func consoleURL(n *wire.NodeStatus) string {
	host, _, err := net.SplitHostPort(n.AdminAddr)
	if err != nil || net.ParseIP(host).IsUnspecified() {
		return ""
	}
	// The URL has no scheme, so that the browser uses the same one as for the current page.
	return "//" + n.AdminAddr + "/"
}

// respond writes result as a JSON response, or writes an error response if err is not nil.
func respond(w http.ResponseWriter, result any, err error) {
	if err != nil {
		fail(w, err)
		return
	}
	writeJSON(w, result)
}

// fail writes an error response, choosing the HTTP status code based on err.
func fail(w http.ResponseWriter, err error) {
	code := http.StatusBadGateway
	switch {
	case errors.Is(err, errBusy):
		code = http.StatusTooManyRequests
	case wire.StatusOf(err) == wire.InvalidArgument:
		code = http.StatusBadRequest
	}
	http.Error(w, err.Error(), code)
}
