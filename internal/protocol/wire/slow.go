package wire

// SlowRequests is the JSON reply to the administrative operation AdminSlow. It combines the slow
// logs of a cluster's nodes, which, like Redis's SLOWLOG, list recent requests that took unusually
// long.
type SlowRequests struct {
	Requests []SlowRequest `json:"requests"` // newest first
	// Missing maps the name of each node whose slow log is not included to the reason.
	Missing map[string]string `json:"missing,omitempty"`
}

// SlowRequest is an entry in a node's slow log. It never contains values or passwords.
type SlowRequest struct {
	At       int64     `json:"time_ms"`           // when the request finished, in Unix ms
	Node     string    `json:"node"`              // name of the node that received the request
	Command  string    `json:"command"`           // command name, or several names for a pipeline
	Scripts  []string  `json:"scripts,omitempty"` // SHA-1 digests of scripts, or function names
	Keys     []SlowKey `json:"keys,omitempty"`
	MoreKeys bool      `json:"more_keys,omitempty"` // whether Keys may be incomplete

	Seconds float64 `json:"seconds"`
	// Attempts is the number of times that the request ran, and Running is the total duration of
	// those runs. Waiting is the remainder of Seconds. All three are omitted if they are unknown.
	Attempts int      `json:"attempts,omitempty"`
	Running  *float64 `json:"running_seconds,omitempty"`
	Waiting  *float64 `json:"waiting_seconds,omitempty"`

	RanAt     string `json:"ran_at,omitempty"`    // node to which Node forwarded the request
	Forwarded bool   `json:"forwarded,omitempty"` // whether Node received it from another node
	Remote    string `json:"client_addr,omitempty"`
	Name      string `json:"client_name,omitempty"`
}

// SetRuns sets Attempts, Running and Waiting. The caller must set Seconds first. runningSeconds is
// clamped to the range from 0 to Seconds, so that Waiting is never negative.
func (r *SlowRequest) SetRuns(attempts int, runningSeconds float64) {
	r.Attempts = attempts
	r.Running = new(min(max(runningSeconds, 0), r.Seconds))
	r.Waiting = new(r.Seconds - *r.Running)
}

// SlowKey is one of the keys used by a SlowRequest.
type SlowKey struct {
	Name   string `json:"name"`          // display name, such as "3 › user:1" for user:1 in database 3
	Stored []byte `json:"stored"`        // stored key, including its database prefix
	Cut    bool   `json:"cut,omitempty"` // whether the key was truncated
}
