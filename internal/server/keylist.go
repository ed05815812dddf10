package server

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// keyList collects the keys for a client's SCAN or KEYS. It copies keys while their table's stripe is
// locked, and compares them with the pattern after that. So a slow comparison does not block other clients.
type keyList struct {
	table   *command.Table // only needed with kind
	now     int64          // unix ms
	db      int
	user    *auth.User
	pattern *command.Pattern
	kind    []byte // nil: all

	found resp.Writer
	n     int
	// looked is the number of compared bytes.
	looked int

	buf  []byte // keys that were not compared yet
	ends []int  // end of each key in buf
}

// keyStep is how many entries are visited before their keys are compared.
const keyStep = 64

// visit copies the key of an entry that may match. The entry's stripe is locked.
func (l *keyList) visit(e *store.Entry) {
	db, key := database.Split(e.Key)
	if db != l.db || command.Expired(e.ExpireAt, l.now) || !l.user.AllowsKey(e.Key) || !l.pattern.MayMatch(key) ||
		l.kind != nil && !strings.EqualFold(string(l.kind), l.table.TypeName(e.Kind)) {
		return
	}
	l.buf = append(l.buf, key...)
	l.ends = append(l.ends, len(l.buf))
}

// key returns the i-th of the copied keys.
func (l *keyList) key(i int) []byte {
	from := 0
	if i > 0 {
		from = l.ends[i-1]
	}
	return l.buf[from:l.ends[i]]
}

// compare adds the copied keys that match to the list. No lock is held.
func (l *keyList) compare() {
	from := 0
	for _, end := range l.ends {
		if key := l.buf[from:end]; l.pattern.Match(key) {
			l.found.Bulk(key)
			l.n++
		}
		from = end
	}
	l.looked += len(l.buf)
	l.buf, l.ends = l.buf[:0], l.ends[:0]
}

// page collects the keys of one SCAN and returns the next cursor. COUNT is only a hint: a page with large keys ends earlier.
func (l *keyList) page(o scanArgs, scan scanFunc) uint64 {
	only := store.Filter{Database: l.db}
	for next, left := o.Cursor, o.Count; ; {
		next = scan(&only, next, min(left, keyStep), l.visit)
		l.compare()
		left -= keyStep
		if next == 0 || left <= 0 || l.looked > scanPageBytes || only.Skipped > maxSkippedInPage {
			return next
		}
	}
}

// scanFunc visits about limit entries from a cursor on, and returns the next cursor.
type scanFunc func(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)

// maxSkippedInPage limits the work that one SCAN spends on other databases.
const maxSkippedInPage = 4 * store.MaxSkipped
