package clientcmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
)

// finding formats the first line of a finding, which names the server and the cause.
func (s style) finding(f *health.Finding) string {
	switch f.Urgency() {
	case health.Critical:
		return s.red("!") + " " + f.Summary
	case health.Notice:
		return s.cyan("·") + " " + f.Summary
	}
	return s.yellow("!") + " " + f.Summary
}

// findings formats the findings for the status. now is the time on the servers.
func (s style) findings(findings []health.Finding, now time.Time) string {
	var out strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&out, "  %s\n", s.finding(&f))
		facts := string(f.Code) + ": " + string(f.Severity)
		if f.SinceMs != 0 {
			facts += " for " + formatDuration(max(now.Sub(time.UnixMilli(f.SinceMs)), 0).Truncate(time.Second))
		}
		if f.MutedUntilMs != 0 {
			facts += ", muted for another " + formatDuration(time.UnixMilli(f.MutedUntilMs).Sub(now).Round(time.Second))
		} else {
			fmt.Fprintf(&out, "      %s\n      %s\n", f.Effect, f.Remedy)
		}
		fmt.Fprintf(&out, "      %s\n", s.dim(facts+"; see "+f.Runbook))
	}
	return out.String()
}

// checkResult returns the error with which "cluster status --check" exits.
func checkResult(findings []health.Finding) error {
	switch health.Worst(findings) {
	case health.Warning:
		return &silentError{exitWarning}
	case health.Error, health.Critical:
		return &silentError{exitNotYet}
	}
	return nil
}
