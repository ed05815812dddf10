package console

import (
	"net/http"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// hotMost is the number of hot keys that a reply lists for a node.
const hotMost = 25

// HotKey is a key that clients use often.
type HotKey struct {
	Key    []byte  `json:"key"`
	Name   string  `json:"name"`
	Reads  float64 `json:"reads"` // per second
	Writes float64 `json:"writes"`
}

// slow returns the slow requests of all nodes, or null if the user may not see them.
func (c *Console) slow(w http.ResponseWriter, r *http.Request) {
	user := userOf(r)
	if !user.May(auth.SlowLog) {
		writeJSON(w, nil)
		return
	}
	all, err := c.opts.SlowRequests(r.Context(), user)
	if !c.rights(user).Read {
		for i := range all.Requests {
			all.Requests[i].Keys = nil
		}
	}
	respond(w, all, err)
}

// activity returns the hot keys of all nodes, as a Report for each node id.
func (c *Console) activity(w http.ResponseWriter, r *http.Request) {
	writeJSON(w, c.reports(r, &reportRequest{Activity: true}))
}

// addActivity adds the hot keys of this node.
func (c *Console) addActivity(out *Report) {
	for _, k := range c.opts.HotKeys() {
		hot := HotKey{Key: k.Key, Name: metrics.KeyName(k.Key), Reads: round(k.Reads), Writes: round(k.Writes)}
		out.Hot = append(out.Hot, hot)
	}
}
