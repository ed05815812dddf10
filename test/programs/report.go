package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

func (p *program) print() {
	fmt.Printf("%-22s %-12s", p.Name, p.Version)
	for _, r := range p.Results {
		word := "pass"
		if !r.Pass {
			word = "FAIL"
		}
		fmt.Printf("  %s: %s %4.1f s", r.Server, word, r.Seconds)
	}
	fmt.Println()
	for _, r := range p.Results {
		if !r.Pass {
			fmt.Printf("    %s: %s\n", r.Server, r.why())
		}
	}
}

func printSums(programs []program) {
	passed := map[string]int{}
	for _, p := range programs {
		for _, r := range p.Results {
			if r.Pass {
				passed[r.Server]++
			}
		}
	}
	for _, r := range programs[0].Results {
		fmt.Printf("%s: %d of %d programs pass\n", r.Server, passed[r.Server], len(programs))
	}
}

// The record of what passes is a table in this folder.
const (
	docs  = "RESULTS.md"
	begin = "<!-- programs:begin, written by make programs ARGS=--update-docs -->\n"
	end   = "<!-- programs:end -->"
)

var row = regexp.MustCompile(`(?m)^\| ([a-z0-9-]+) \|.*`)

// failureMark is the note in the row of a program that fails on a server.
func failureMark(server string) string { return " **Fails: " + server + ".**" }

// readRecord returns the servers on which each program passes according to the docs.
func readRecord() (map[string][]string, error) {
	text, err := os.ReadFile(docs)
	if err != nil {
		return nil, err
	}
	record := map[string][]string{}
	for _, cells := range row.FindAllStringSubmatch(string(text), -1) {
		for _, server := range []string{oneNode, cluster} {
			if !strings.Contains(cells[0], failureMark(server)) {
				record[cells[1]] = append(record[cells[1]], server)
			}
		}
	}
	return record, nil
}

// writeRecord replaces the table in the docs.
func writeRecord(programs []program, version string) error {
	text, err := os.ReadFile(docs)
	if err != nil {
		return err
	}
	before, rest, ok := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		return fmt.Errorf("%s has no place for the table: %s%s", docs, begin, end)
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
	return os.WriteFile(docs, []byte(before+begin+table.String()+end+after), 0o644)
}
