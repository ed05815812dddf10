package wire

// Fitness explains why a node should not lead. If the node does not respond to the status request,
// only Cause, Fault and Held are known.
type Fitness struct {
	// Cause is one of "disk", "network", "cpu", "stalls", "crashes", "clock" and "distance".
	Cause string `json:"cause"`
	Fault bool   `json:"fault"` // false if the node is merely far from the other zones
	// Held is set if the node gives up its leaderships. It is false if too many other nodes do.
	Held    bool  `json:"held"`
	SinceMs int64 `json:"since_ms,omitempty"` // Unix time
	// RemainingMs is how much longer a node that is held has to stay well.
	RemainingMs int64 `json:"remaining_ms,omitempty"`

	// MeasuredMs is the last measurement that counted against the node: its delay per write, the length
	// of a stall, or how far its clock is ahead. UsualMs is the delay per write of its fastest peer.
	MeasuredMs float64 `json:"measured_ms,omitempty"`
	UsualMs    float64 `json:"usual_ms,omitempty"`
	Crashes    int     `json:"crashes,omitempty"` // number of consecutive crashes
}
