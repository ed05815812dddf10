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

// Omission is data of the old server that VegaDB does not have.
type Omission struct {
	Database int // of the key; noKey: Reason describes something else, such as a command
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

// omissionFormat is a line of the state.
const omissionFormat = "%d %q %.200q"

// omissions are what a Follower has left out. They are a part of its state, so the switch-over and
// the next Follower know them.
type omissions struct {
	keys   map[databaseKey]string // with the reason
	others map[string]bool
	text   string // for the state; empty: it must be built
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

// flush forgets the keys of a database, or of all (database.All).
func (o *omissions) flush(db int) {
	maps.DeleteFunc(o.keys, func(p databaseKey, _ string) bool { return db == database.All || db == p.db })
	o.text = ""
}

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

// lines returns the omissions for the state, each after a line break. If they need more than limit
// bytes, one more line counts the rest.
func (o *omissions) lines(limit int) string {
	if o.text != "" {
		return o.text
	}
	var lines []string
	add := func(one Omission) (fits bool) {
		line := "\n" + fmt.Sprintf(omissionFormat, one.Database, one.Key, one.Reason)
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
		one := Omission{p.db, p.key, reason}
		if !add(one) && !add(omissionf("%v", one)) { // the second form shortens the key
			break
		}
	}
	slices.Sort(lines)
	if rest := len(o.keys) + len(o.others) - len(lines); rest > 0 {
		reason := fmt.Sprintf("%d more, which follow has printed", rest)
		lines = append(lines, "\n"+fmt.Sprintf(omissionFormat, noKey, "", reason))
	}
	o.text = strings.Join(lines, "")
	return o.text
}

func parseOmission(line string) (o Omission, err error) {
	_, err = fmt.Sscanf(line, "%d %q %q", &o.Database, &o.Key, &o.Reason)
	if o.Database < noKey || o.Database >= database.Count {
		err = cmp.Or(err, fmt.Errorf("there is no database %d", o.Database))
	}
	return o, err
}

// omitKey records and reports a key that VegaDB cannot store.
func (f *Follower) omitKey(p databaseKey, err error) {
	reason := err.Error()
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Message != "" {
		reason = refusal.Message
	}
	f.omitted.keys[p] = reason
	f.omitted.text = ""
	f.o.Tell("not copied: %v", Omission{p.db, p.key, reason})
}

// omitOther records and reports an omission that is not a key. Only a new copy removes it, or the drop
// of an index.
func (f *Follower) omitOther(format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	if !f.omitted.others[reason] {
		f.omitted.others[reason] = true
		f.omitted.text = ""
		f.o.Tell("not copied: %s", reason)
	}
}
