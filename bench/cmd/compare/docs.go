package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file implements --update-docs, which edits the generated parts of the Markdown pages in
// place. A row is a named group of benchmarks, and occupies several lines of the results table in
// bench/README.md.

func today() string { return time.Now().UTC().Format(time.DateOnly) }

// publish writes a row's results to bench/README.md. If the row is part of the performance guide,
// it also saves the results in guideFile.
func (b *bench) publish(r row, results []result) error {
	if r.inGuide() {
		if err := b.guide.save(repository, r.name, results); err != nil {
			return err
		}
	}
	note := fmt.Sprintf("%s, %s, %d rounds", today(), b.guide.Origin.Version, b.roundsOf(r))
	return updateDocs(repository, r.name, note, results)
}

// updateDocs replaces a row's table lines in bench/README.md, along with the note that records when
// and with which build the row was measured. It then recounts the targets that were met and missed.
func updateDocs(root, row, origin string, results []result) error {
	table := root + "/bench/README.md"
	var lines string
	for i, r := range results {
		if i > 0 && r.desc == results[i-1].desc {
			r.desc = "" // do not repeat the description of the previous line
		}
		lines += r.tableLine(row)
	}
	note := "- `" + row + "`: "
	err := errors.Join(replaceLines(table, "| `"+row+"` |", lines), replaceLines(table, note, note+origin+"\n"))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(table)
	if err != nil {
		return err
	}
	return replaceLines(table, "Of all our targets", fmt.Sprintf("Of all our targets, %d were met and %d missed.\n",
		strings.Count(string(text), met), strings.Count(string(text), missed)))
}

// replaceLines replaces the first run of consecutive lines that start with prefix.
func replaceLines(path, prefix, lines string) error {
	return replace(path, `(?m)((?:^`+regexp.QuoteMeta(prefix)+`.*\n)+)`, lines)
}

// replaceBlock replaces the text between the HTML comments bench-NAME:begin and bench-NAME:end.
func replaceBlock(path, name, lines string) error {
	return replace(path, `(?s)<!-- bench-`+name+`:begin.*?\n(.*?)<!-- bench-`+name+`:end`, "\n"+lines+"\n")
}

// replace finds the first match of pattern in a file, and replaces the text of its first capture
// group with lines.
func replace(path, pattern, lines string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := regexp.MustCompile(pattern).FindSubmatchIndex(text)
	if at == nil {
		return fmt.Errorf("cannot find where to insert the result in %s; add lines that match %s", path, pattern)
	}
	// at[2] and at[3] are the start and end offsets of the first capture group.
	return os.WriteFile(path, slices.Replace(text, at[2], at[3], []byte(lines)...), 0o644)
}
