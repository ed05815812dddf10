package clientcmd

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// This file describes what an undo restores, for its output and for the audit log. An event is a
// flush or a swap of databases.

// heading returns the lines of undo's output that identify the state being restored.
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
	case j.saveOld != "":
		text += " --save-old"
	case j.keepNew:
		text += " --keep-new"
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
