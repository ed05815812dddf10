package console

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// eventsOverlapMs is how far a report's events reach back before the page's last sample. The
// overlap is needed because an event may be stored slightly later than its timestamp. The page
// discards the duplicates.
const eventsOverlapMs = 2000

// maxErrorTexts is the maximum number of error messages in a node's report.
const maxErrorTexts = 20

// reportRequest is the request that the console sends to every node.
type reportRequest struct {
	Since    map[string]int64 `json:"since"`    // time of the page's last sample, keyed by node ID
	Activity bool             `json:"activity"` // return hot keys instead of the other data
}

// A Report holds one node's contribution to the console. The page combines the reports from all
// nodes.
type Report struct {
	Now      int64               `json:"now"` // Unix time in milliseconds; node clocks may differ
	Samples  []Sample            `json:"samples,omitempty"`
	Commands []Command           `json:"commands,omitempty"`
	Events   []metrics.Event     `json:"events,omitempty"`
	Errors   []metrics.ErrorText `json:"errors,omitempty"` // newest first
	Hot      []HotKey            `json:"hot,omitempty"`
}

// Report handles a request that another node sent through [Options.QueryPeers]. The reply is
// unfiltered, and the requesting node removes anything that its user is not allowed to see.
func (c *Console) Report(body []byte) ([]byte, error) {
	var request reportRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	return json.Marshal(c.report(&request))
}

// report builds this node's unfiltered report. A request for samples also tells the recorder that a
// page is open, so that it samples more often.
func (c *Console) report(request *reportRequest) *Report {
	out := &Report{Now: c.opts.Clock().UnixMilli()}
	if request.Activity {
		c.addActivity(out)
		return out
	}
	c.recorder.watch()
	since := request.Since[c.recorder.lastFacts().Node.NodeID]
	out.Samples, out.Commands = c.recorder.since(since)
	out.Events = append(c.recorder.events.Since(since-eventsOverlapMs), c.opts.Audited(since-eventsOverlapMs)...)
	texts := c.opts.ErrorTexts()
	out.Errors = texts[:min(len(texts), maxErrorTexts)]
	return out
}

// reports collects the reports from all nodes that respond, and restricts them to the data that the
// request's user may see.
func (c *Console) reports(r *http.Request, request *reportRequest) map[string]*Report {
	all := map[string]*Report{}
	if c.opts.QueryPeers != nil {
		body, _ := json.Marshal(request) // cannot fail with these field types
		for id, reply := range c.opts.QueryPeers(r.Context(), body) {
			var report Report
			if json.Unmarshal(reply, &report) == nil {
				// This node's own report already includes the events that every node records.
				report.Events = slices.DeleteFunc(report.Events, seenByAll)
				all[id] = &report
			}
		}
	}
	all[c.recorder.lastFacts().Node.NodeID] = c.report(request)
	user := userOf(r)
	for _, report := range all {
		report.restrict(user, c.permissions(user).Read)
	}
	return all
}

// errorCode matches the code at the start of an error message, such as WRONGTYPE.
var errorCode = regexp.MustCompile(`^[A-Z_]{1,32}\b`)

// restrict removes the keys that user may not read, and any details that are reserved for
// administrators. showsData is false if the console is configured to show statistics only.
func (r *Report) restrict(user *auth.User, showsData bool) {
	hidden := func(key []byte) bool { return !showsData || !user.SeesKey(key) }
	r.Hot = slices.DeleteFunc(r.Hot, func(k HotKey) bool { return hidden(k.Key) })
	r.Hot = r.Hot[:min(len(r.Hot), maxHotKeys)]
	if user.MayAdmin() && showsData {
		return
	}
	// Omit each event's subject, user name and client address.
	for i, e := range r.Events {
		r.Events[i] = metrics.Event{At: e.At, Kind: e.Kind, Text: e.Text}
	}
	// Keep only the error code, because the message may quote other users' keys and values.
	for i, e := range r.Errors {
		r.Errors[i].Text = errorCode.FindString(e.Text)
	}
}
