package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// publish replaces the lines of a row in the docs. The page names the machine in its first sentence.
func (b *bench) publish(ctx context.Context, row string, results []result) error {
	version, err := output(ctx, b.server, "version")
	if err != nil {
		return err
	}
	origin := fmt.Sprintf("%s, %s, %d rounds", time.Now().UTC().Format(time.DateOnly), version, b.rounds)
	return updateDocs(repository, row, origin, results)
}

// updateDocs writes the lines of a row, with a note about their origin, and its headlines.
func updateDocs(root, row, origin string, results []result) error {
	table := root + "/docs/performance.md"
	readme := root + "/README.md"
	var lines string
	for i, r := range results {
		if i > 0 && r.work == results[i-1].work {
			r.work = "" // the line above names it
		}
		lines += r.tableLine(row)
		if r.headline != "" && r.metric == results[0].metric {
			if err := replaceLines(readme, "| "+r.headline+" |", r.readmeLine()); err != nil {
				return err
			}
		}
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

// replaceLines replaces the first run of lines that begin with a prefix.
func replaceLines(path, prefix, lines string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := regexp.MustCompile(`(?m)(^` + regexp.QuoteMeta(prefix) + `.*\n)+`).FindIndex(text)
	if at == nil {
		return fmt.Errorf("%s has no place for the result: add a line that begins with %q", path, prefix)
	}
	return os.WriteFile(path, slices.Replace(text, at[0], at[1], []byte(lines)...), 0o644)
}
