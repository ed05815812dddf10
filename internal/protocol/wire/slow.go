package wire

// SlowRequests is the reply to AdminSlow.
type SlowRequests struct {
	Requests []SlowRequest `json:"requests"` // the newest first
	// Missing has the names of the nodes whose requests are not included, each with the reason.
	Missing map[string]string `json:"missing,omitempty"`
}

// SlowRequest is an entry of a node's slow log. It has no values and no passwords.
type SlowRequest struct {
	At       int64     `json:"time_ms"`           // unix ms at which it ended
	Node     string    `json:"node"`              // the name of the node that has received it
	Command  string    `json:"command"`           // its name, or the names of a pipelined batch
	Scripts  []string  `json:"scripts,omitempty"` // SHA-1 digests, or names of functions
	Keys     []SlowKey `json:"keys,omitempty"`
	MoreKeys bool      `json:"more_keys,omitempty"` // Keys may be incomplete

	Seconds float64 `json:"seconds"`
	// Attempts is how often the request has run, and Running the time of all these runs. Waiting is the rest of
	// Seconds. All three are absent if they are not known.
	Attempts int      `json:"attempts,omitempty"`
	Running  *float64 `json:"running_seconds,omitempty"`
	Waiting  *float64 `json:"waiting_seconds,omitempty"`

	RanAt     string `json:"ran_at,omitempty"`    // the node to which Node has forwarded it
	Forwarded bool   `json:"forwarded,omitempty"` // Node has received it from another node
	Remote    string `json:"client_addr,omitempty"`
	Name      string `json:"client_name,omitempty"`
}

// SetRuns sets Attempts, Running and Waiting. Seconds must be set.
func (r *SlowRequest) SetRuns(attempts int, runningSeconds float64) {
	r.Attempts = attempts
	r.Running = new(min(max(runningSeconds, 0), r.Seconds))
	r.Waiting = new(r.Seconds - *r.Running)
}

// SlowKey is a key of a SlowRequest.
type SlowKey struct {
	Name   string `json:"name"`          // for people: user:1 of database 3 is "3 › user:1"
	Stored []byte `json:"stored"`        // with the prefix of its database
	Cut    bool   `json:"cut,omitempty"` // the key is longer
}
