package main

import (
	"fmt"
	"os"
	"path"
	"strings"
)

// page is the file with the table, which is between these two lines.
const (
	page      = "docs/reliability.md"
	tableFrom = "<!-- mutants:begin, written by make mutants ARGS=-update-docs -->"
	tableTo   = "<!-- mutants:end -->"
)

func writeDocs(rows []row) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	changed, err := updateTable(string(text), rows)
	if err != nil {
		return fmt.Errorf("%s: %w", page, err)
	}
	return os.WriteFile(page, []byte(changed), 0o644)
}

// updateTable replaces or adds the lines of rows. The result has the order of the catalogue, and no line
// of a mutant that no longer exists.
func updateTable(text string, rows []row) (string, error) {
	before, rest, begins := strings.Cut(text, tableFrom+"\n")
	old, after, ends := strings.Cut(rest, tableTo)
	if !begins || !ends {
		return "", fmt.Errorf("it has no lines %q and %q", tableFrom, tableTo)
	}
	lines := linesByMutant(old)
	for _, r := range rows {
		lines[r.bug.String()] = r.markdown()
	}
	var table strings.Builder
	table.WriteString("| mutant | the bug | where | clusters | groups | test | s |\n" +
		"| --- | --- | --- | --: | --: | --- | --: |\n")
	for _, e := range catalogue {
		table.WriteString(lines[e.bug.String()])
	}
	return before + tableFrom + "\n" + table.String() + tableTo + after, nil
}

// linesByMutant returns the lines of Markdown tables by their first cells.
func linesByMutant(text string) map[string]string {
	lines := map[string]string{}
	for line := range strings.Lines(text) {
		if cells := strings.Split(line, "|"); len(cells) > 2 {
			lines[strings.TrimSpace(cells[1])] = line
		}
	}
	return lines
}

// markdown returns the row as a line of the table.
func (r row) markdown() string {
	test := "–"
	if r.byTest {
		test = fmt.Sprintf("%s `%s`", path.Base(r.pkg), r.test)
	}
	return fmt.Sprintf("| %v | %s | %s | %v | %v | %s | %.1f |\n",
		r.bug, r.what, r.where, r.clusters, r.groups, test, r.took.Seconds())
}
