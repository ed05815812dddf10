package console

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// eventsOverlapMs is how long before the page's last sample the events of a report begin. An event
// may be stored a moment after its time. The page drops those that it has.
const eventsOverlapMs = 2000

// maxErrorTexts is the number of error messages in a node's report.
const maxErrorTexts = 20

// reportRequest is what a console asks of every node.
type reportRequest struct {
	Since    map[string]int64 `json:"since"`    // by node id: the time of the last known sample
	Activity bool             `json:"activity"` // hot keys, in place of the rest
}

// Report is one node's part of a page. The page adds up the reports of all nodes.
type Report struct {
	Now      int64               `json:"now"` // unix ms; the clocks of nodes may differ
	Samples  []Sample            `json:"samples,omitempty"`
	Commands []Command           `json:"commands,omitempty"`
	Events   []metrics.Event     `json:"events,omitempty"`
	Errors   []metrics.ErrorText `json:"errors,omitempty"` // the newest first
	Hot      []HotKey            `json:"hot,omitempty"`
}

// Report answers [Options.AskPeers] of another node. That node removes what its user may not see.
func (c *Console) Report(body []byte) ([]byte, error) {
	var request reportRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	return json.Marshal(c.report(&request))
}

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

// reports returns the reports of all nodes that answer, as the user of r may see them.
func (c *Console) reports(r *http.Request, request *reportRequest) map[string]*Report {
	all := map[string]*Report{}
	if c.opts.AskPeers != nil {
		body, _ := json.Marshal(request) // cannot fail with these field types
		for id, reply := range c.opts.AskPeers(r.Context(), body) {
			var report Report
			if json.Unmarshal(reply, &report) == nil {
				report.Events = slices.DeleteFunc(report.Events, seenByAll)
				all[id] = &report
			}
		}
	}
	all[c.recorder.lastFacts().Node.NodeID] = c.report(request)
	user := userOf(r)
	for _, report := range all {
		report.restrict(user, c.rights(user).Read)
	}
	return all
}

// errorCode matches the code at the start of an error message, such as WRONGTYPE.
var errorCode = regexp.MustCompile(`^[A-Z_]{1,32}\b`)

// restrict removes the keys that a user may not read, and what only administrators may know.
// showsData is false if the console shows statistics only.
func (r *Report) restrict(user *auth.User, showsData bool) {
	hidden := func(key []byte) bool { return !showsData || !user.SeesKey(key) }
	r.Hot = slices.DeleteFunc(r.Hot, func(k HotKey) bool { return hidden(k.Key) })
	r.Hot = r.Hot[:min(len(r.Hot), hotMost)]
	if user.MayAdmin() && showsData {
		return
	}
	for i, e := range r.Events {
		r.Events[i] = metrics.Event{At: e.At, Kind: e.Kind, Text: e.Text}
	}
	for i, e := range r.Errors { // a message may quote the keys and values of other users
		r.Errors[i].Text = errorCode.FindString(e.Text)
	}
}
