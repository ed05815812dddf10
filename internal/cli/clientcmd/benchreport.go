package clientcmd

import (
	"fmt"
	"math"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// reportText formats the results of "vega-client bench" for display. A benchmark has up to three
// phases: Load writes the initial records, Run sends the measured requests, and Verify reads every
// record back to detect lost writes. A phase that did not run is nil. The report has one line for
// each phase, followed by the latency table and the outcome of the verification. s colors the text
// on a terminal.
func reportText(r *workload.Report, s style) string {
	var out strings.Builder
	out.WriteString(describeSettings(&r.Settings))
	if r.Load != nil {
		fmt.Fprintf(&out, "load    %s records in %s: %s per second%s\n",
			status.Thousands(r.Load.Ops), inSeconds(r.Load.Seconds), perSecond(r.Load), errorSuffix(r.Load, s))
	}
	if r.Run != nil {
		fmt.Fprintf(&out, "run     %s requests in %s: %s per second%s\n",
			status.Thousands(r.Run.Ops), inSeconds(r.Run.Seconds), s.bold(perSecond(r.Run)), errorSuffix(r.Run, s))
		if r.Run.Misses > 0 {
			fmt.Fprintf(&out, "        %s reads found no record: were all %s records loaded?\n",
				status.Thousands(r.Run.Misses), status.Thousands(r.Settings.Records))
		}
	}
	if r.Verify != nil {
		fmt.Fprintf(&out, "verify  %s records read back in %s\n",
			status.Thousands(r.Verify.Ops), inSeconds(r.Verify.Seconds))
	}
	if r.Run != nil && r.Run.All.Count > 0 {
		out.WriteString("\n")
		latencyTable(&out, r.Run, s)
	}
	if r.Interrupted {
		out.WriteString(s.yellow("\ninterrupted: these results cover only the part that ran\n"))
	}
	switch {
	case r.Violations.Count > 0:
		fmt.Fprintf(&out, "\n%s\n",
			s.red(fmt.Sprintf("%s reads failed verification", status.Thousands(r.Violations.Count))))
		for _, v := range r.Violations.First {
			fmt.Fprintf(&out, "  %s\n", v)
		}
	case r.Verify != nil && !r.Interrupted:
		fmt.Fprintf(&out, "\n%s no acknowledged write was lost\n", s.green("verified:"))
	}
	return out.String()
}

// describeSettings returns a one-line summary of the benchmark's parameters.
func describeSettings(c *workload.Settings) string {
	var shares []string
	for _, kind := range []string{"read", "update", "insert", "scan", "read-modify-write"} {
		if share, ok := c.Shares[kind]; ok {
			shares = append(shares, fmt.Sprintf("%g %% %s", math.Round(share*1000)/10, kind))
		}
	}
	parts := []string{
		fmt.Sprintf("%s over %s records", c.Distribution, status.Thousands(c.Records)),
		fmt.Sprintf("keys of %d B, values of %s B", c.KeySize, c.ValueSize),
		fmt.Sprintf("%d callers", c.Callers),
	}
	if c.Batch > 1 {
		parts = append(parts, fmt.Sprintf("batches of %d", c.Batch))
	}
	if c.Pipeline > 1 {
		parts = append(parts, fmt.Sprintf("pipelines of %d", c.Pipeline))
	}
	if c.Rate > 0 {
		parts = append(parts, fmt.Sprintf("fixed rate of %s per second", status.Thousands(int64(c.Rate))))
	}
	return fmt.Sprintf("%s · %s · seed %d\n", strings.Join(shares, ", "), strings.Join(parts, " · "), c.Seed)
}

func perSecond(p *workload.PhaseReport) string { return status.Thousands(int64(p.PerSecond)) }

func inSeconds(s float64) string { return fmt.Sprintf("%.2f s", s) }

// errorSuffix returns a suffix that lists the errors of a phase by class, or "" if there were none.
func errorSuffix(p *workload.PhaseReport, s style) string {
	var parts []string
	for _, class := range p.ErrorClasses() {
		parts = append(parts, fmt.Sprintf("%s %s", status.Thousands(p.Errors[class]), class))
	}
	if len(parts) == 0 {
		return ""
	}
	return s.red("; errors: " + strings.Join(parts, ", "))
}

// latencyTable writes a table of latency percentiles with one row for each kind of request, and a
// total if there are several kinds.
func latencyTable(out *strings.Builder, p *workload.PhaseReport, s style) {
	columns := []column{leftAligned("latency")}
	for head := range strings.FieldsSeq("requests mean p50 p90 p99 p99.9 p99.99 max") {
		columns = append(columns, column{head: head})
	}
	list := p.Kinds
	if len(list) > 1 {
		// Limiting the capacity makes append copy, so that p.Kinds is not modified.
		list = append(list[:len(list):len(list)], p.All)
	}
	var rows [][]cell
	for _, l := range list {
		row := []string{l.Kind, status.Thousands(l.Ops)}
		for _, us := range []float64{l.Mean, l.P50, l.P90, l.P99, l.P999, l.P9999, l.Max} {
			row = append(row, milliseconds(us))
		}
		rows = append(rows, plainCells(row...))
	}
	out.WriteString(layout{style: s, width: math.MaxInt}.table(columns, rows))
}

// milliseconds formats a duration given in microseconds as milliseconds, with three significant
// digits.
func milliseconds(us float64) string {
	ms := us / 1000
	decimals := 3
	switch {
	case ms >= 100:
		decimals = 0
	case ms >= 10:
		decimals = 1
	case ms >= 1:
		decimals = 2
	}
	return fmt.Sprintf("%.*f ms", decimals, ms)
}
