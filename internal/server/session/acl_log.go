package session

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// ACLLog holds the most recent rejected logins and commands, for the ACL LOG command. It is safe
// for concurrent use.
type ACLLog struct {
	// Denied counts all rejected commands, indexed by auth.Reason. Reset does not clear it.
	Denied [auth.NoChannel + 1]atomic.Uint64

	mu      sync.Mutex
	nextID  int64         // guarded by mu
	entries []ACLLogEntry // guarded by mu; newest first
}

// ACLLogEntry is one entry in ACL LOG. Identical rejections that occur at most a minute apart are
// merged into a single entry.
type ACLLogEntry struct {
	ID, Count      int64
	Reason, Object string // Reason is "auth" or an auth.Reason
	Context        string
	User           string
	Client         string // the most recent client, as a CLIENT LIST line
	First, Latest  int64  // in Unix milliseconds
}

// The values of ACLLogEntry.Context.
const (
	AtTopLevel    = "toplevel"
	InTransaction = "multi"
	InScript      = "lua"
)

// NoteDenial records in the ACL log that the user was not permitted to run a command. It is safe
// for concurrent use.
func (l *Login) NoteDenial(d *auth.Denial, context string) {
	l.session.Shared.Access.ACLLog.Denied[d.Reason].Add(1)
	l.addToACLLog(ACLLogEntry{Reason: d.Reason.String(), Context: context, Object: d.Object, User: d.User})
}

// addToACLLog fills in the client and the time of r, and adds it to the server's ACL log.
func (l *Login) addToACLLog(r ACLLogEntry) {
	s := l.session.Shared
	r.Object = strings.Clone(r.Object[:min(len(r.Object), AuditBytes)]) // a key or name can be very long
	r.User = strings.Clone(r.User[:min(len(r.User), AuditBytes)])
	r.Client = s.DescribeClient(l.session)
	r.Latest = s.NowMs()
	s.Access.ACLLog.add(r, s.Live.Current().ACLLogMaxLen)
}

// add inserts r at the front of the log, merging it with a recent identical entry if there is one,
// and then truncates the log to maxLen entries.
func (l *ACLLog) add(r ACLLogEntry, maxLen int) {
	const mergeWindowMs = 60_000
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.entries, func(old ACLLogEntry) bool {
		same := old.Reason == r.Reason && old.Context == r.Context && old.Object == r.Object && old.User == r.User
		return same && r.Latest-old.Latest <= mergeWindowMs
	})
	r.ID = l.nextID
	r.First = r.Latest
	r.Count = 1
	if i >= 0 {
		r.ID = l.entries[i].ID
		r.First = l.entries[i].First
		r.Count += l.entries[i].Count
		l.entries = slices.Delete(l.entries, i, i+1)
	} else {
		l.nextID++
	}
	l.entries = slices.Insert(l.entries, 0, r)
	l.entries = slices.Delete(l.entries, min(len(l.entries), maxLen), len(l.entries))
}

// Newest returns up to n entries, newest first.
func (l *ACLLog) Newest(n int64) []ACLLogEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries[:min(int64(len(l.entries)), n)])
}

// Reset removes all entries.
func (l *ACLLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}
