package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

// This file reports the results of the programs, which are the scripts that each exercise one Redis
// library. It prints the results, and maintains the table in RESULTS.md that later runs use to
// detect regressions.

// print prints one line with the program's result on each server, followed by the reason for each
// failure.
func (p *program) print() {
	fmt.Printf("%-22s %-12s", p.Name, p.Version)
	for _, r := range p.Results {
		status := "pass"
		if !r.Pass {
			status = "FAIL"
		}
		fmt.Printf("  %s: %s %4.1f s", r.Server, status, r.Seconds)
	}
	fmt.Println()
	for _, r := range p.Results {
		if !r.Pass {
			fmt.Printf("    %s: %s\n", r.Server, r.failureReason())
		}
	}
}

// printTotals prints how many programs passed on each server.
func printTotals(programs []program, servers []*server) {
	for i, s := range servers {
		ran, passed := 0, 0
		for _, p := range programs {
			// Only some programs run through the router, which is the last server.
			if i >= len(p.Results) {
				continue
			}
			ran++
			if p.Results[i].Pass {
				passed++
			}
		}
		fmt.Printf("%s: %d of %d programs passed\n", s.name, passed, ran)
	}
}

// The recorded results are a table in RESULTS.md, between these two markers.
const (
	resultsFile = "RESULTS.md"
	beginMarker = "<!-- programs:begin, written by make programs ARGS=--update-docs -->\n"
	endMarker   = "<!-- programs:end -->"
)

// failureMark returns the text that marks a program's row when it fails on a server.
func failureMark(server string) string { return " **Fails: " + server + ".**" }

// passedBefore reports whether the recorded results list the program without a failure on the
// server.
func passedBefore(record []byte, program, server string) bool {
	row := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(program) + ` \|.*`).Find(record)
	return row != nil && !strings.Contains(string(row), failureMark(server))
}

// writeRecord replaces the table in RESULTS.md.
func writeRecord(programs []program, version string) error {
	text, err := os.ReadFile(resultsFile)
	if err != nil {
		return err
	}
	before, rest, ok := strings.Cut(string(text), beginMarker)
	_, after, ok2 := strings.Cut(rest, endMarker)
	if !ok || !ok2 {
		return fmt.Errorf("%s is missing the markers for the table: %s%s", resultsFile, beginMarker, endMarker)
	}
	var table strings.Builder
	fmt.Fprintf(&table,
		"Run on %s with VegaDB %s. A program has passed on one node and in the cluster, unless its row says otherwise."+
			"\n\n| program | version | what it checks |\n| --- | --- | --- |\n",
		time.Now().UTC().Format(time.DateOnly), version)
	for _, p := range programs {
		checks := p.Checks
		for _, r := range p.Results {
			if !r.Pass {
				checks += failureMark(r.Server)
			}
		}
		fmt.Fprintf(&table, "| %s | %s | %s |\n", p.Name, p.Version, checks)
	}
	return os.WriteFile(resultsFile, []byte(before+beginMarker+table.String()+endMarker+after), 0o644)
}
