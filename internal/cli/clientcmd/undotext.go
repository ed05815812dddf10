package clientcmd

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

// This file formats an undoReport for a person. The bad news comes first, and the length is bounded
// however many keys there are.

// text returns the whole report. heading identifies the state that is restored.
func (r *undoReport) text(heading string) string {
	var out strings.Builder
	notRestored := r.tense("NOT RESTORED", "WOULD NOT BE RESTORED")
	listKeys(&out, "LOWER THAN BEFORE: %s, which may hand out the IDs of restored keys again", "counter",
		r.lower, counterText)
	listGroups(&out, notRestored+": %s, lost and then written again", &r.rewritten)
	listGroups(&out, notRestored+": %s, changed since that time", &r.changed)
	if r.mayHaveEvicted {
		listKeys(&out, notRestored+": %s, gone again, and possibly evicted at the memory limit", "key",
			r.gone, nil)
	}
	if r.job.mode() == putback.Overwrite && r.total.Newer > 0 {
		listKeys(&out, r.tense("SET BACK", "WOULD BE SET BACK")+": %s, which may hand out the IDs of keys "+
			"that were created later", "counter", r.setBack, func(k *putback.Key) string {
			return fmt.Sprintf("from %d to %d", k.Contrast.Counter.New, k.Contrast.Counter.Old)
		})
	}
	if r.job.dryRun {
		r.preview(&out)
	}
	out.WriteString(heading)
	r.summary(&out)
	return out.String()
}

// preview lists the keys that would change, beginning with the deleted ones.
func (r *undoReport) preview(out *strings.Builder) {
	title := "would restore %s"
	if r.result.Stop != putback.NotStopped {
		title += ", once you have chosen what to do with the keys above"
	}
	listKeys(out, title, "deleted key", r.missing, nil)
	listKeys(out, "would replace %s", "key", r.replaced, contrastText)
	if deleted := r.deleted(); len(deleted) > 0 {
		first := deleted[:min(len(deleted), putback.SampleSize)]
		listKeys(out, "would delete %s", "newer key", putback.Sample{Count: r.total.Newer, First: first}, nil)
	}
}

// listKeys writes a section that names the keys of s, unless there are none. title is a format for
// their number. describe may be nil.
func listKeys(out *strings.Builder, title, noun string, s putback.Sample, describe func(*putback.Key) string) {
	if s.Count == 0 {
		return
	}
	fmt.Fprintf(out, title+"\n", countOf(s.Count, noun))
	for _, k := range s.First {
		line := keyLabel(k.Name) + inDatabase(k.Database)
		if describe != nil {
			line += "  " + describe(k)
		}
		fmt.Fprintf(out, "  %s\n", line)
	}
	listRest(out, "  ", s.Count-len(s.First))
	out.WriteString("\n")
}

// listGroups is like listKeys for keys that are grouped by prefix.
func listGroups(out *strings.Builder, title string, keys *putback.Grouper) {
	const maxGroups, minKeysPerGroup = 10, 3
	if keys.Count == 0 {
		return
	}
	fmt.Fprintf(out, title+"\n", countOf(keys.Count, "key"))
	groups := keys.Groups()
	rest := keys.Count
	for _, g := range groups[:min(len(groups), maxGroups)] {
		rest -= g.Count
		label := "no common prefix"
		if g.Prefix != "" {
			label = keyLabel(g.Prefix) + "*"
		}
		fmt.Fprintf(out, "  %s%s  (%s, %s without expiry, %s lost)\n", label, inDatabase(g.Database),
			countOf(g.Count, "key"), status.Thousands(g.Lasting), status.ByteSize(g.LostBytes))
		shown := minKeysPerGroup
		if g.Lasting > 0 {
			shown = max(shown, putback.SampleSize/len(groups))
		}
		first := g.First[:min(len(g.First), shown)]
		for _, k := range first {
			fmt.Fprintf(out, "    %s  %s\n", keyLabel(k.Name), contrastText(k))
		}
		listRest(out, "    ", g.Count-len(first))
	}
	listRest(out, "  ", rest)
	out.WriteString("\n")
}

func listRest(out *strings.Builder, indent string, n int) {
	if n > 0 {
		fmt.Fprintf(out, "%sand %s more (see --json)\n", indent, status.Thousands(n))
	}
}

func keyLabel(name string) string { return shorten(quoteWord(name), 100) }

func inDatabase(db int) string {
	if db == 0 {
		return ""
	}
	return fmt.Sprint(" in database ", db)
}

func counterText(k *putback.Key) string {
	c := k.Contrast.Counter
	text := fmt.Sprintf("was %d, is now %d", c.Old, c.New)
	if c.Field != nil {
		return "field " + keyLabel(*c.Field) + " " + text
	}
	return text
}

// contrastText says how a key differs from its old contents.
func contrastText(k *putback.Key) (text string) {
	switch c := k.Contrast; {
	case c.OnlyExpiry:
		text = "same value, different expiry"
	case c.Counter != nil && c.Counter.Field == nil:
		text = counterText(k)
	case c.NewType == "":
		text = "was " + valueText(c.OldType, c.OldSize) + ", and is too large or too busy to compare"
	case c.NewType == c.OldType && c.NewSize == c.OldSize:
		text = "still " + valueText(c.OldType, c.OldSize) + ", but with other contents"
	default:
		text = "was " + valueText(c.OldType, c.OldSize) + ", is now " + valueText(c.NewType, c.NewSize)
		text += countClause(int64(c.LostElements), "%s lost")
	}
	switch {
	case k.Uncertain:
		text += " (outcome unknown: undo may have restored it before a client changed it)"
	case k.Late:
		text += " (written during this undo)"
	}
	return text
}

func valueText(kind string, size int) string {
	switch kind {
	case "none":
		return "deleted again"
	case "list", "set", "zset", "hash", "stream":
		return "a " + kind + " of " + countOf(size, "element")
	}
	return "a " + kind + " of " + status.ByteSize(int64(size))
}

// summary writes one line for each category of key, giving the count and the action taken, followed
// by one line for each database.
func (r *undoReport) summary(out *strings.Builder) {
	j := r.job
	total := r.total
	line := func(kind string, n int, action string) {
		fmt.Fprintf(out, "  %s: %s, %s\n", kind, countOf(n, "key"), action)
	}
	done := func(action string) string { return r.tense(action, "would be "+action) }
	switch r.result.Stop {
	case putback.BeforeWriting:
		line("missing now", total.Missing, r.tense("not written", "would not be written"))
	case putback.AfterCounters:
		line("missing now", total.Missing, status.Thousands(total.Written)+" of them written")
	default:
		line("missing now", total.Missing, done("written"))
	}
	switch {
	case j.mode() != putback.KeepPresent:
		line("different now", total.Present, done("replaced"))
	case j.saveOld == "":
		line("different now", total.Present, "kept")
	case j.dryRun || total.Saved == total.Present:
		line("different now", total.Present, "kept; old contents "+done("saved")+" under "+keyLabel(j.saveOld))
	default:
		line("different now", total.Present, fmt.Sprintf("kept; old contents of only %s saved under %s",
			status.Thousands(total.Saved), keyLabel(j.saveOld)))
	}
	switch {
	case j.mode() == putback.Exact:
		line("created later", total.Newer, done("deleted"))
	case j.revertsLast():
		line("created later", total.Newer, "kept (see --overwrite)")
	default:
		line("created later", total.Newer, "kept (see --exact)")
	}
	if total.Unchanged > 0 {
		line("already as before", total.Unchanged, "nothing to do")
	}
	if total.Expired > 0 {
		line("expired", total.Expired, "left out")
	}
	if total.Gone > 0 {
		line("but gone since then", total.Gone, "evicted or deleted")
	}
	if r.evicted > 0 {
		line("evicted meanwhile", int(r.evicted), "to stay within the memory limit")
	}
	for _, c := range r.byDatabase() {
		fmt.Fprintf(out, "database %d: %s missing now, %s different now, %s created later\n",
			c.Database, countOf(c.Missing, "key"), countOf(c.Present, "key"), countOf(c.Newer, "key"))
	}
	if j.selection.Key != nil && total.Missing+total.Present+total.Unchanged+total.Expired == 0 {
		out.WriteString("the key did not exist at that time\n")
		if j.to != "" {
			out.WriteString("--to includes a change made at exactly that time: to revert that change, use " +
				"--before instead\n")
		}
	}
}
