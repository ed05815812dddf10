package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file maintains the table in the documentation that records, for each mutant (a known bug),
// the first simulator seed that finds it. Mutants with the same date and seed share a row.

// page is the document that contains the table of simulator search results.
const page = "sim/mutants/RESULTS.md"

var (
	// table matches the results table. It captures the header and the rows.
	table = regexp.MustCompile(`(\| searched on \| first failing seed \| mutants \|\n.*\n)((?:\|.*\n)*)`)
	// row matches one table row. It captures the search result (the first two cells) and the names
	// of the mutants with that result.
	row = regexp.MustCompile(`\| (.+ \| .+) \| (.+) \|`)
)

// writeDocs records the first failing seed for a mutant in the results table, with today's date.
func writeDocs(name, seed string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	changed, err := updateTable(string(text), name, time.Now().Format(time.DateOnly)+" | "+seed)
	if err != nil {
		return err
	}
	return os.WriteFile(page, []byte(changed), 0o644)
}

// updateTable returns text with the named mutant moved to the table row for result. All other
// mutants keep their results and dates.
func updateTable(text, name, result string) (string, error) {
	match := table.FindStringSubmatch(text) // the whole table, the header, and the rows
	if match == nil {
		return "", fmt.Errorf("cannot find the table of search results in %s", page)
	}
	names := map[string][]string{result: {name}}
	for _, cells := range row.FindAllStringSubmatch(match[2], -1) {
		for other := range strings.SplitSeq(cells[2], ", ") {
			if other != name {
				names[cells[1]] = append(names[cells[1]], other)
			}
		}
	}
	updated := match[1]
	for _, result := range slices.SortedFunc(maps.Keys(names), byDateAndSeed) {
		slices.Sort(names[result])
		updated += fmt.Sprintf("| %s | %s |\n", result, strings.Join(names[result], ", "))
	}
	return strings.Replace(text, match[0], updated, 1), nil
}

// byDateAndSeed compares results of the form "2026-01-31 | 9". It sorts the newest date first, and
// orders seeds numerically within a date.
func byDateAndSeed(a, b string) int {
	const dateLen = len(time.DateOnly)
	// Comparing lengths before text sorts seed 9 before seed 10.
	return cmp.Or(cmp.Compare(b[:dateLen], a[:dateLen]), len(a)-len(b), cmp.Compare(a, b))
}
