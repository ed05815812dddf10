package health

import (
	"cmp"
	"slices"
)

// A Finding is one occurrence of the problem that a check describes. It repeats the check's texts,
// so that a client can display a check that is newer than the client.
type Finding struct {
	Code     Code     `json:"code"`
	Severity Severity `json:"severity"`
	// Server is the name of the node or router that has the problem. It is empty if the problem
	// concerns partitions or the whole cluster.
	Server string `json:"server,omitempty"`
	// Subject distinguishes several findings of one check on one server, such as two certificates.
	Subject string `json:"subject,omitempty"`
	// Summary is one line that names the server and the cause, including the measurement.
	Summary string `json:"summary"`
	// Value is the measurement, if Unit is set.
	Value float64 `json:"value,omitempty"`
	Unit  string  `json:"unit,omitempty"`
	// SinceMs is when the problem was first seen, in Unix ms, or 0 if that is unknown.
	SinceMs int64 `json:"since_ms,omitempty"`
	// MutedUntilMs is set while an administrator has muted the check.
	MutedUntilMs int64 `json:"muted_until_ms,omitempty"`

	Effect  string `json:"effect"`
	Remedy  string `json:"remedy"`
	Runbook string `json:"runbook"`
}

// NewFinding returns a finding of the given check.
func NewFinding(code Code, server, summary string) Finding {
	c, _ := Lookup(code)
	return Finding{
		Code: code, Severity: cmp.Or(c.Severity, Warning), Server: server, Summary: summary,
		Effect: c.Effect, Remedy: c.Remedy, Runbook: code.Runbook(),
	}
}

// Measured records the measurement, such as 0.3 "seconds", and returns f.
func (f *Finding) Measured(value float64, unit string) *Finding {
	f.Value = value
	f.Unit = unit
	return f
}

// Check returns the finding's row of the table, or the zero Check if the code is unknown.
func (f *Finding) Check() Check {
	c, _ := Lookup(f.Code)
	return c
}

// Same reports whether f and other describe the same problem, possibly at different times.
func (f *Finding) Same(other Finding) bool {
	return f.Code == other.Code && f.Server == other.Server && f.Subject == other.Subject
}

// Urgency returns the finding's severity, or Notice while its check is muted.
func (f *Finding) Urgency() Severity {
	if f.MutedUntilMs != 0 {
		return Notice
	}
	return f.Severity
}

// Worst returns the highest urgency among the findings, or "" if there are none.
func Worst(findings []Finding) (worst Severity) {
	for _, f := range findings {
		if f.Urgency().Rank() > worst.Rank() {
			worst = f.Urgency()
		}
	}
	return worst
}

// Sort puts the most urgent findings first, and otherwise keeps their order.
func Sort(findings []Finding) {
	slices.SortStableFunc(findings, func(a, b Finding) int { return b.Urgency().Rank() - a.Urgency().Rank() })
}

// A Report is what a node or router says about its own health.
type Report struct {
	Findings []Finding `json:"findings,omitempty"`
}
