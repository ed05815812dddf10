package clientcmd

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

// This file formats the result of the undo command. The selected keys fall into three main
// categories: keys that existed at the target time and are missing now, keys that existed then and
// still exist, and keys that were created later. An event is a flush or a swap of databases.

// heading returns the first lines of undo's output, which identify the state being restored.
func (j *undoJob) heading(plan *undo.Plan) string {
	switch {
	case len(j.reverted) > 1:
		return "the state before these changes, which were committed together:\n" + j.revertedLines()
	case j.reverted != nil:
		return "the state before this change:\n" + j.revertedLines()
	case j.limitedToEvent:
		return j.eventLine() + plan.Describe() + "\nonly the databases that this event affected (see " +
			"--all-databases)\n"
	}
	return j.eventLine() + plan.Describe() + "\n"
}

// maxAuditBytes is the length at which nodes and routers truncate the subject of an audit line.
const maxAuditBytes = 256

// auditSubject describes the undo for the audit log, as a command line in which the target time and
// the selection are resolved:
//
//	undo --overwrite --before 2030-01-31T04:00:02.117Z (event 4711) --database 3 --prefix cart:
//
// It omits the locations given to --into and --archive, because a URL may contain a secret. Names
// come last, so that they are the only part that can be truncated.
func (j *undoJob) auditSubject(plan *undo.Plan) string {
	text := "undo"
	switch {
	case j.into != "":
		text += " --into"
	case j.exact:
		text += " --exact"
	case j.overwrite:
		text += " --overwrite"
	}
	if j.archive != "" {
		text += " --archive"
	}
	// An archive may end before the target.
	moment, limited := plan.Complete()
	at := archive.FormatTime(moment.UnixMilli())
	switch {
	case j.event != nil && !limited:
		text += fmt.Sprintf(" --before %s (event %d)", at, j.event.ID)
	case j.reverted != nil:
		text += " --before " + at
	default:
		text += " --to " + at
	}
	text += selectionFlags(j.selection)
	if len(text) <= maxAuditBytes {
		return text
	}
	ending := "…"
	if n := len(j.selection.Prefixes); n > 1 {
		ending += fmt.Sprintf(" (%d prefixes in total)", n)
	}
	return strings.ToValidUTF8(text[:maxAuditBytes-len(ending)], "") + ending
}

// selectionFlags returns the flags that select the same keys as s, each preceded by a space.
func selectionFlags(s undo.Selection) string {
	if s.Key != nil {
		return fmt.Sprintf(" --database %d --key %s", s.Key.Database, quoteWord(s.Key.Name))
	}
	var numbers []string
	for _, db := range database.SetOf(s.Databases...).Numbers() {
		numbers = append(numbers, strconv.Itoa(db))
	}
	flags := " --all-databases"
	if len(numbers) > 0 {
		flags = " --database " + strings.Join(numbers, ",")
	}
	for _, prefix := range s.Prefixes {
		flags += " --prefix " + quoteWord(prefix)
	}
	return flags
}

// eventLine returns a line that describes the event being undone, or "" if there is none.
func (j *undoJob) eventLine() string {
	e := j.event
	if e == nil {
		return ""
	}
	affected := "all databases"
	if !e.AllDatabases {
		var names []string
		for _, number := range e.Databases {
			names = append(names, fmt.Sprint("database ", number))
		}
		affected = strings.Join(names, ", ")
	}
	return fmt.Sprintf("event %d at %s: %s, in %s\n", e.ID, archive.FormatTime(e.Time.UnixMilli()), e.Command, affected)
}

// revertedLines lists the reverted changes in the format of the history command.
func (j *undoJob) revertedLines() (lines string) {
	for _, c := range j.reverted {
		lines += fmt.Sprintf("  %s  %s\n", archive.FormatTime(c.Time), changeText(&c, *j.selection.Key))
	}
	return lines
}

// databaseCounts holds the key counts for one database.
type databaseCounts struct {
	Database int `json:"database"`
	putback.Counts
}

// byDatabase returns the counts for every database that was named with --database or contains
// selected keys.
func (j *undoJob) byDatabase(r *putback.Result) []databaseCounts {
	all := []databaseCounts{}
	numbers := append(slices.Collect(maps.Keys(r.Databases)), j.selection.Databases...)
	for _, db := range database.SetOf(numbers...).Numbers() {
		if c := *r.In(db); c != (putback.Counts{}) || slices.Contains(j.selection.Databases, db) {
			all = append(all, databaseCounts{db, c})
		}
	}
	return all
}

func (j *undoJob) resultJSON(moment time.Time, r *putback.Result) map[string]any {
	kept := []map[string]any{}
	for _, stored := range r.Kept {
		db, key := database.Split([]byte(stored))
		kept = append(kept, map[string]any{"database": db, "key": string(key)})
	}
	fields := map[string]any{
		"moment": moment, "keys": r.Total(), "databases": j.byDatabase(r), "kept": kept, "dry_run": j.dryRun,
	}
	if j.event != nil {
		fields["event"] = j.event
	}
	if j.reverted != nil {
		fields["reverted"] = changesJSON(j.reverted)
	}
	return fields
}

// summary formats the result of an undo. It has one line for each category of key, giving the count
// and the action taken, followed by one line for each database.
func (j *undoJob) summary(r *putback.Result) string {
	var out strings.Builder
	// add prints the line for one category. The action is change if the undo modifies those keys,
	// and otherwise if it leaves them alone.
	add := func(n int, kind string, changed bool, change, otherwise string) {
		if changed && j.dryRun {
			otherwise = "would be " + change
		} else if changed {
			otherwise = change
		}
		fmt.Fprintf(&out, "  %s: %s, %s\n", kind, countOf(n, "key"), otherwise)
	}
	deleteFlag := "--exact"
	if j.revertsLast() {
		deleteFlag = "--overwrite"
	}
	total := r.Total()
	add(total.Missing, "missing now", true, "written", "")
	add(total.Present, "still there", j.mode() != putback.KeepPresent, "replaced", "kept (see --overwrite)")
	out.WriteString(keptKeys(r))
	add(total.Newer, "created later", j.mode() == putback.Exact, "deleted", "kept (see "+deleteFlag+")")
	if total.Expired > 0 {
		add(total.Expired, "expired", false, "", "left out")
	}
	if total.Gone > 0 {
		add(total.Gone, "but gone since then", false, "", "evicted at the memory limit, expired or deleted")
	}
	for _, c := range j.byDatabase(r) {
		fmt.Fprintf(&out, "database %d: %s missing now, %s still there, %s created later\n",
			c.Database, countOf(c.Missing, "key"), countOf(c.Present, "key"), countOf(c.Newer, "key"))
	}
	if j.selection.Key != nil && total.Missing+total.Present+total.Expired == 0 {
		out.WriteString("the key did not exist at that time\n")
		if j.to != "" {
			out.WriteString("--to includes a change made at exactly that time: to revert that change, use " +
				"--before instead\n")
		}
	}
	return out.String()
}

// keptKeys lists the first few existing keys that were not reset to their old values, one per line.
func keptKeys(r *putback.Result) (lines string) {
	const maxShown = 20
	for _, stored := range r.Kept[:min(len(r.Kept), maxShown)] {
		db, key := database.Split([]byte(stored))
		lines += fmt.Sprintf("    %.100q", key)
		if db != 0 {
			lines += fmt.Sprintf(" in database %d", db)
		}
		lines += "\n"
	}
	if len(r.Kept) > maxShown {
		lines += fmt.Sprintf("    and %d more; --json lists up to %d\n", r.Total().Present-maxShown, putback.MaxKept)
	}
	return lines
}
