package follow

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
)

// An Omission describes data on the source, the Redis server being migrated, that could not be
// copied to VegaDB.
type Omission struct {
	// Database is the key's database, or noKey if Reason describes something other than a key, such
	// as a command.
	Database int
	Key      string
	Reason   string
}

const noKey = -1

func (o Omission) String() string {
	if o.Database == noKey {
		return o.Reason
	}
	return fmt.Sprintf("database %d, key %.100q: %s", o.Database, o.Key, o.Reason)
}

func omissionf(format string, args ...any) Omission {
	return Omission{Database: noKey, Reason: fmt.Sprintf(format, args...)}
}

// omissionFormat is the format of an omission's line in the saved state.
const omissionFormat = "%d %q %.200q"

// omissions tracks everything that a Follower, which replicates the source into VegaDB, could not
// copy. The list is saved in a VegaDB key along with the Follower's progress (the saved state).
// This lets a restarted Follower recover it, and lets the final switch-over to VegaDB abort if data
// is missing.
type omissions struct {
	keys map[databaseKey]string // maps each key to the reason
	// others holds the descriptions of omissions that are not keys.
	others map[string]bool
	text   string // cached result of lines; empty if invalidated
}

func newOmissions() omissions {
	return omissions{keys: map[databaseKey]string{}, others: map[string]bool{}}
}

func (o *omissions) has(p databaseKey) bool {
	_, has := o.keys[p]
	return has
}

func (o *omissions) remove(p databaseKey) {
	delete(o.keys, p)
	o.text = ""
}

// flush discards the omitted keys of one database, or of all of them if db is database.All.
func (o *omissions) flush(db int) {
	maps.DeleteFunc(o.keys, func(p databaseKey, _ string) bool { return db == database.All || db == p.db })
	o.text = ""
}

// swap exchanges the omitted keys of databases a and b, to mirror a SWAPDB.
func (o *omissions) swap(a, b int) {
	swapped := make(map[databaseKey]string, len(o.keys))
	for p, reason := range o.keys {
		switch p.db {
		case a:
			p.db = b
		case b:
			p.db = a
		}
		swapped[p] = reason
	}
	o.keys = swapped
	o.text = ""
}

// lines encodes the omissions for the saved state, with a newline before each. If they do not fit
// in limit bytes, a final line gives the number that did not fit.
func (o *omissions) lines(limit int) string {
	if o.text != "" {
		return o.text
	}
	var lines []string
	add := func(omission Omission) (fits bool) {
		line := "\n" + fmt.Sprintf(omissionFormat, omission.Database, omission.Key, omission.Reason)
		if len(line) > limit {
			return false
		}
		limit -= len(line)
		lines = append(lines, line)
		return true
	}
	for reason := range o.others {
		add(Omission{Database: noKey, Reason: reason})
	}
	for p, reason := range o.keys {
		omission := Omission{p.db, p.key, reason}
		// The second form truncates the key, so it may fit when the first does not.
		if !add(omission) && !add(omissionf("%v", omission)) {
			break
		}
	}
	slices.Sort(lines)
	if rest := len(o.keys) + len(o.others) - len(lines); rest > 0 {
		reason := fmt.Sprintf("%d more, which are listed in the output of follow", rest)
		lines = append(lines, "\n"+fmt.Sprintf(omissionFormat, noKey, "", reason))
	}
	o.text = strings.Join(lines, "")
	return o.text
}

func parseOmission(line string) (o Omission, err error) {
	_, err = fmt.Sscanf(line, "%d %q %q", &o.Database, &o.Key, &o.Reason)
	if o.Database < noKey || o.Database >= database.Max {
		err = cmp.Or(err, fmt.Errorf("there is no database %d", o.Database))
	}
	return o, err
}

// omitKey records and reports a key that VegaDB cannot store.
func (f *Follower) omitKey(p databaseKey, err error) {
	reason := err.Error()
	if rejection, ok := errors.AsType[*client.Error](err); ok && rejection.Message != "" {
		reason = rejection.Message
	}
	f.omitted.keys[p] = reason
	f.omitted.text = ""
	f.o.Logf("not copied: %v", Omission{p.db, p.key, reason})
}

// omitOther records and reports an omission that is not a key. Such an omission is cleared only by
// a new full copy or, for a search index, by dropping the index.
func (f *Follower) omitOther(format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	if !f.omitted.others[reason] {
		f.omitted.others[reason] = true
		f.omitted.text = ""
		f.o.Logf("not copied: %s", reason)
	}
}
