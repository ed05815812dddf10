package console

import (
	"net/http"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file serves the console's views of slow requests and hot keys. For hot keys, the node that
// receives the HTTP request asks every node for a Report (see reports in report.go). Each node
// fills in its own with addActivity, and the first node then removes the keys that the user may not
// read and truncates each list to maxHotKeys.

// maxHotKeys is the maximum number of hot keys that a reply lists per node.
const maxHotKeys = 25

// A HotKey is a frequently accessed key.
type HotKey struct {
	Key    []byte  `json:"key"`
	Name   string  `json:"name"`
	Reads  float64 `json:"reads"` // per second
	Writes float64 `json:"writes"`
}

// slow serves /console/slow. It responds with the slow requests from all nodes, or with null if the
// user is not allowed to see them.
func (c *Console) slow(w http.ResponseWriter, r *http.Request) {
	user := userOf(r)
	if !user.May(auth.SlowLog) {
		writeJSON(w, nil)
		return
	}
	all, err := c.opts.SlowRequests(r.Context(), user)
	// A console that is configured to show only statistics must not reveal key names.
	if !c.permissions(user).Read {
		for i := range all.Requests {
			all.Requests[i].Keys = nil
		}
	}
	respond(w, all, err)
}

// activity serves /console/activity. It responds with the hot keys of all nodes, as a map from node
// ID to Report.
func (c *Console) activity(w http.ResponseWriter, r *http.Request) {
	writeJSON(w, c.reports(r, &reportRequest{Activity: true}))
}

// addActivity adds this node's hot keys to out.
func (c *Console) addActivity(out *Report) {
	for _, k := range c.opts.HotKeys() {
		hot := HotKey{Key: k.Key, Name: metrics.KeyName(k.Key), Reads: round(k.Reads), Writes: round(k.Writes)}
		out.Hot = append(out.Hot, hot)
	}
}
