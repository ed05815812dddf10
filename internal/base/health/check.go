package health

import (
	"slices"
	"time"
)

// A Code identifies a check. Scripts and alerts depend on it, so it never changes.
type Code string

// Runbook returns the location of the instructions for a check, relative to the repository.
func (c Code) Runbook() string { return "docs/runbook.md#" + string(c) }

// Severity says how urgently a finding needs attention.
type Severity string

// These are the severities, from least to most urgent.
const (
	// Notice means that something unusual has happened, which may need no action.
	Notice Severity = "notice"
	// Warning means that the servers work, but are slow or will fail unless someone intervenes.
	Warning Severity = "warning"
	// Error means that redundancy or a feature is missing, although reads and writes work.
	Error Severity = "error"
	// Critical means that requests are failing, or that data is at risk.
	Critical Severity = "critical"
)

// Rank orders the severities, starting at 1 for Notice. It returns 0 for the empty severity.
func (s Severity) Rank() int {
	return slices.Index([]Severity{Notice, Warning, Error, Critical}, s) + 1
}

// Verdict describes the state of a cluster's replicas. Rolling restarts wait for Healthy, so a
// problem that a restart cannot make worse, such as full memory, does not affect the verdict.
type Verdict int

// These are the possible verdicts, from best to worst.
const (
	// Healthy means that every partition is available and has all of its replicas.
	Healthy Verdict = iota
	// Degraded means that every partition is available, but replicas or nodes are missing, or
	// replicas have diverged.
	Degraded
	// Unavailable means that at least one partition cannot serve requests.
	Unavailable
)

func (v Verdict) String() string { return [...]string{"healthy", "degraded", "unavailable"}[v] }

// Scope says who evaluates a check.
type Scope int

const (
	// OnServer checks are evaluated by each node or router for itself.
	OnServer Scope = iota
	// OnCluster checks are evaluated from the reports of all nodes.
	OnCluster
	// OnPrometheus checks are evaluated only by the alerting rules, using Check.Query.
	OnPrometheus
)

// A Check is a row of the table.
type Check struct {
	Code     Code
	Severity Severity
	Scope    Scope
	// Verdict is the best verdict that a cluster can have while the check fails.
	Verdict Verdict
	// WriteCause is set if the check means that a node rejects writes. It is the key under which
	// the finding appears in wire.NodeStatus.RejectsWrites.
	WriteCause string
	// Delay is how long the condition must last before a Monitor reports it.
	Delay time.Duration
	// AlertAfter is how much longer it must last before the alert fires.
	AlertAfter time.Duration
	// Query is the PromQL expression of an OnPrometheus check.
	Query string

	// Condition, Effect and Remedy are complete sentences. Effect describes what clients notice.
	Condition, Effect, Remedy string
}

// Checks returns the table.
func Checks() []Check {
	return slices.Concat(clusterChecks, serverChecks, resourceChecks, prometheusChecks)
}

// Lookup returns the check with the given code. A newer release may report codes that are unknown.
func Lookup(code Code) (c Check, known bool) {
	for _, part := range [][]Check{clusterChecks, serverChecks, resourceChecks, prometheusChecks} {
		if i := slices.IndexFunc(part, func(c Check) bool { return c.Code == code }); i >= 0 {
			return part[i], true
		}
	}
	return Check{}, false
}
