package clientcmd

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

// An undoReport is the result of an undo, or of its dry run. The text (undotext.go), the JSON and the
// exit code all derive from it, so that they agree. See package putback for the terms.
type undoReport struct {
	job    *undoJob
	result *putback.Result
	total  putback.Counts

	// These are the different keys that the undo keeps: the ones that were lost and written again,
	// and the others. lower holds the counters among both that are lower than they were.
	rewritten, changed putback.Grouper
	lower              putback.Sample

	missing, replaced, gone putback.Sample
	setBack                 putback.Sample // the replaced counters that were higher

	evicted        int64 // the keys that the cluster has evicted during the undo, as far as is known
	mayHaveEvicted bool  // the gone keys may have been evicted rather than deleted
}

func newUndoReport(job *undoJob, result *putback.Result) *undoReport {
	r := &undoReport{job: job, result: result, total: result.Total()}
	for k := range result.Keys() {
		if k.Gone {
			r.gone.Add(k, putback.ByName)
		}
		switch {
		case k.Missing:
			r.missing.Add(k, putback.ByName)
		case k.Contrast == nil:
		case !r.keeps(k):
			r.replaced.Add(k, putback.ByName)
			if c := k.Contrast.Counter; c != nil && c.New > c.Old {
				r.setBack.Add(k, putback.ByLoss)
			}
		case k.Lost:
			r.rewritten.Add(k)
		default:
			r.changed.Add(k)
		}
		if r.keeps(k) && k.IsLower() {
			r.lower.Add(k, putback.ByLoss)
		}
	}
	return r
}

// keeps reports whether k is a different key that the undo leaves as it is.
func (r *undoReport) keeps(k *putback.Key) bool {
	return k.Contrast != nil && r.job.mode() == putback.KeepPresent
}

// unrestored returns the number of keys that a run which was not stopped has failed to restore.
func (r *undoReport) unrestored() int {
	n := r.rewritten.Count + r.changed.Count
	if r.mayHaveEvicted {
		n += r.gone.Count
	}
	return n
}

// outcome returns "complete", "partial" or "rejected".
func (r *undoReport) outcome() string {
	switch {
	case r.result.Stop == putback.BeforeWriting:
		return "rejected"
	case r.unrestored() > 0:
		return "partial"
	}
	return "complete"
}

const undoChoices = `stop the writers, and then run the command again with one of these options:
  --save-old PREFIX  restore the missing keys, and save the listed keys' old contents under PREFIX
  --keep-new         restore the missing keys only
  --overwrite        restore all keys, and discard the new contents of the listed keys`

// verdict returns the error that sets the exit code, or nil if the undo is complete.
func (r *undoReport) verdict() error {
	partial := &explanation{Exit: exitPartial, Status: "PARTIAL"}
	switch {
	case r.result.Stop == putback.BeforeWriting:
		return rejected(r.tense("nothing was changed", "this undo would change nothing")+", because "+r.obstacle(),
			undoChoices)
	case r.result.Stop == putback.AfterCounters:
		partial.Message = fmt.Sprintf("the undo is partial: a client recreated a lost counter while it ran, so it "+
			"stopped after restoring %s", countOf(r.total.Written, "other counter"))
		partial.Hint = undoChoices
		return partial
	case r.unrestored() == 0:
		return nil
	}
	partial.Message = r.tense("the undo is partial: it did not", "this undo would be partial: it would not") +
		" restore " + countOf(r.unrestored(), "key")
	unsaved := r.total.Present - r.total.Saved
	switch {
	case r.lower.Count > 0:
		partial.Hint = "before the application writes again, raise the listed counters above their old values"
	case r.mayHaveEvicted && r.gone.Count > 0:
		partial.Hint = "raise the memory limit or free some memory, and then run the command again"
	case r.job.saveOld == "":
		partial.Hint = "to get the old contents as well, run the command again with --save-old PREFIX"
	case unsaved > 0 && !r.job.dryRun:
		partial.Hint = "some old contents are not saved: run the command again with another prefix"
	}
	return partial
}

// obstacle says why the undo needs the user to choose.
func (r *undoReport) obstacle() string {
	switch {
	case r.rewritten.Count > 0:
		return "clients have written " + countOf(r.rewritten.Count, "lost key") + " again"
	case r.lower.Count > 0:
		return countOf(r.lower.Count, "counter") + " went backward"
	}
	return "no key is missing, and existing keys are replaced only on request"
}

// tense returns would in a dry run, and did otherwise.
func (r *undoReport) tense(did, would string) string {
	if r.job.dryRun {
		return would
	}
	return did
}

// databaseCounts holds the key counts for one database.
type databaseCounts struct {
	Database int `json:"database"`
	putback.Counts
}

// byDatabase returns the counts for every database that was named with --database or contains
// selected keys.
func (r *undoReport) byDatabase() []databaseCounts {
	all := []databaseCounts{}
	named := r.job.selection.Databases
	numbers := append(slices.Collect(maps.Keys(r.result.Databases)), named...)
	for _, db := range database.SetOf(numbers...).Numbers() {
		if c := *r.result.In(db); c != (putback.Counts{}) || slices.Contains(named, db) {
			all = append(all, databaseCounts{db, c})
		}
	}
	return all
}

// writeJSON writes the report as one line of JSON. The lists of keys can have millions of elements,
// so they are streamed.
func (r *undoReport) writeJSON(w io.Writer, moment time.Time) error {
	fields := map[string]any{
		"outcome": r.outcome(), "moment": moment, "keys": r.total, "databases": r.byDatabase(),
		"evicted": r.evicted, "dry_run": r.job.dryRun,
	}
	if r.job.event != nil {
		fields["event"] = r.job.event
	}
	if r.job.reverted != nil {
		fields["reverted"] = changesJSON(r.job.reverted)
	}
	out := &jsonLists{Writer: bufio.NewWriter(w)}
	out.open(fields)
	out.begin("kept")
	// The keys that the text would name come first, and in the same order.
	named := map[undo.Key]bool{}
	for _, g := range slices.Concat(r.rewritten.Groups(), r.changed.Groups()) {
		for _, k := range g.First {
			named[undo.Key{Database: k.Database, Name: k.Name}] = true
			out.add(keptJSON(k))
		}
	}
	r.list(out, r.rewritten.Count+r.changed.Count-len(named), keptJSON, func(k *putback.Key) bool {
		return r.keeps(k) && !named[undo.Key{Database: k.Database, Name: k.Name}]
	})
	out.begin("gone")
	r.list(out, r.gone.Count, nameJSON, func(k *putback.Key) bool { return k.Gone })
	if r.job.dryRun {
		out.begin("would_restore")
		r.list(out, r.missing.Count, nameJSON, func(k *putback.Key) bool { return k.Missing })
		out.begin("would_replace")
		r.list(out, r.replaced.Count, nameJSON, func(k *putback.Key) bool { return k.Contrast != nil && !r.keeps(k) })
		out.begin("would_delete")
		for _, k := range r.deleted() {
			out.add(nameJSON(k))
		}
	}
	return out.close()
}

// list adds the keys that satisfy wanted to the current list. count is their number.
func (r *undoReport) list(
	out *jsonLists, count int, encode func(*putback.Key) map[string]any, wanted func(*putback.Key) bool,
) {
	if count == 0 {
		return
	}
	for k := range r.result.Keys() {
		if wanted(k) {
			out.add(encode(k))
		}
	}
}

// deleted returns up to putback.MaxNewer of the keys that the undo deletes.
func (r *undoReport) deleted() (keys []*putback.Key) {
	if r.job.mode() != putback.Exact {
		return nil
	}
	for _, stored := range r.result.Newer {
		db, key := database.Split([]byte(stored))
		keys = append(keys, &putback.Key{Database: db, Name: string(key)})
	}
	slices.SortFunc(keys, putback.ByName)
	return keys
}

func nameJSON(k *putback.Key) map[string]any {
	fields := keyFields(k.Name)
	fields["database"] = k.Database
	return fields
}

func keptJSON(k *putback.Key) map[string]any {
	fields := nameJSON(k)
	switch {
	case k.Uncertain:
		fields["reason"] = "unknown_outcome"
	case k.Late:
		fields["reason"] = "written_during_undo"
	case k.Lost:
		fields["reason"] = "written_again"
	default:
		fields["reason"] = "changed"
	}
	fields["difference"] = k.Contrast
	fields["expires"] = k.Expires
	fields["lower"] = k.IsLower()
	fields["saved"] = k.Saved
	return fields
}

// jsonLists writes a JSON object that ends with one or more lists, without holding them in memory.
// The bufio.Writer retains the first error, which close returns.
type jsonLists struct {
	*bufio.Writer
	scratch        bytes.Buffer
	inList, isNext bool // a list is open, and has an element
}

// open writes the other fields of the object, of which there must be at least one.
func (l *jsonLists) open(fields map[string]any) { l.encode(fields, "}\n") }

func (l *jsonLists) begin(name string) {
	if l.inList {
		l.WriteByte(']')
	}
	fmt.Fprintf(l, `,%q:[`, name)
	l.inList = true
	l.isNext = false
}

func (l *jsonLists) add(element any) {
	if l.isNext {
		l.WriteByte(',')
	}
	l.isNext = true
	l.encode(element, "\n")
}

func (l *jsonLists) encode(v any, omittedSuffix string) {
	l.scratch.Reset()
	writeJSON(&l.scratch, v)
	l.Write(bytes.TrimSuffix(l.scratch.Bytes(), []byte(omittedSuffix)))
}

func (l *jsonLists) close() error {
	l.WriteString("]}\n")
	return l.Flush()
}
