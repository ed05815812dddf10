package putback

import (
	"encoding/json"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Counts classifies the selected keys. Each key is counted in one of the first five fields.
type Counts struct {
	Missing   int `json:"missing"`   // in the backup but not in the cluster
	Present   int `json:"present"`   // in both, but with another value or expiry
	Unchanged int `json:"unchanged"` // equal in both
	Newer     int `json:"newer"`     // only in the cluster
	Expired   int `json:"expired"`   // in the backup, but already expired

	Conflicts int `json:"conflicts"` // the Present keys that are conflicts, in KeepPresent mode
	Saved     int `json:"saved"`     // the Present keys that have a copy under Options.SaveOld
	Written   int `json:"written"`   // the keys whose old contents Put has stored under their own names
	// Gone is the number of Written or Unchanged keys that no longer existed at the end, although they
	// had not expired. They were evicted, or deleted by clients.
	Gone int `json:"gone"`
}

// A Stop says why Put did not write all the missing keys (see Options.StopOnConflict).
type Stop int

// The values of Result.Stop.
const (
	NotStopped    Stop = iota
	BeforeWriting      // nothing was changed
	AfterCounters      // only counters were written
)

// Result summarizes what Put found and did. The caller must close it.
type Result struct {
	Databases map[int]*Counts // by database number; see In
	Stop      Stop
	// Newer lists up to MaxNewer stored keys that exist only in the cluster.
	Newer []string

	names   nameTable
	emptied database.Set // the databases that have been flushed or swapped
	ended   int64        // when Put had checked its writes, in Unix ms, or 0 if it has not
}

// MaxNewer is the maximum length of Result.Newer.
const MaxNewer = 1000

// Close frees the memory behind Keys.
func (r *Result) Close() { r.names.table.Close() }

// Total returns the counts summed over all databases.
func (r *Result) Total() (sum Counts) {
	for _, c := range r.Databases {
		sum.Missing += c.Missing
		sum.Present += c.Present
		sum.Unchanged += c.Unchanged
		sum.Newer += c.Newer
		sum.Expired += c.Expired
		sum.Conflicts += c.Conflicts
		sum.Saved += c.Saved
		sum.Written += c.Written
		sum.Gone += c.Gone
	}
	return sum
}

// In returns the counts of database db, which it adds to r.Databases if necessary.
func (r *Result) In(db int) *Counts {
	if r.Databases[db] == nil {
		r.Databases[db] = new(Counts)
	}
	return r.Databases[db]
}

// A Key describes what Put has found out about a key of the backup.
type Key struct {
	Database int
	Name     string
	Expires  bool // the old key has an expiry
	Missing  bool
	Contrast *Contrast // nil unless the key is different

	Lost bool // the key was lost and then written again
	Late bool // a client wrote it after Put had found it missing
	// Uncertain is set for a Late key that Put may have restored, in a request with an unknown
	// outcome, before the client wrote it.
	Uncertain bool
	Written   bool // see Counts
	Saved     bool
	Gone      bool
}

// IsLower reports whether the key is a counter that is lower than it was. Most integers in hashes
// are not counters, so a field counts only if its key was lost.
func (k *Key) IsLower() bool {
	if k.Contrast == nil || k.Contrast.Counter == nil {
		return false
	}
	c := k.Contrast.Counter
	return c.New < c.Old && (c.Field == nil || k.Lost)
}

// IsConflict reports whether the key is a conflict, as the package comment defines it.
func (k *Key) IsConflict() bool { return k.Lost || k.IsLower() }

// Keys iterates over the selected, unexpired keys of the backup, in no particular order.
func (r *Result) Keys() iter.Seq[*Key] {
	return func(yield func(*Key) bool) {
		for n := range r.names.all() {
			if !yield(r.describe(n)) {
				return
			}
		}
	}
}

func (r *Result) describe(n name) *Key {
	f := n.facts
	// If Put finds its own value after an attempt with an unknown outcome, it has written the key.
	isOwn := f.has(uncertain) && !f.has(differs)
	db, key := database.Split(n.key)
	k := &Key{Database: db, Name: string(key), Expires: n.expireAt != 0}
	k.Missing = !f.has(exists) || isOwn
	k.Written = f.isWritten() || isOwn
	wasAsBefore := k.Written || !f.has(differs)
	hasExpired := k.Expires && n.expireAt <= r.ended
	k.Gone = wasAsBefore && r.ended != 0 && !f.has(remains) && !hasExpired
	if f.has(differs) {
		_ = json.Unmarshal(n.contrast, &k.Contrast) // written by setContrast
		k.Late = f.has(late)
		k.Lost = k.Late || f.has(lost) || r.emptied.Has(db)
		k.Uncertain = f.has(uncertain)
		k.Saved = f.has(saved)
	}
	return k
}

// count recomputes the counts that follow from r.names.
func (r *Result) count(mode Mode) {
	for _, c := range r.Databases {
		*c = Counts{Newer: c.Newer, Expired: c.Expired}
	}
	for k := range r.Keys() {
		c := r.In(k.Database)
		switch {
		case k.Missing:
			c.Missing++
		case k.Contrast == nil:
			c.Unchanged++
		default:
			c.Present++
		}
		if mode == KeepPresent && k.IsConflict() {
			c.Conflicts++
		}
		if k.Saved {
			c.Saved++
		}
		if k.Written {
			c.Written++
		}
		if k.Gone {
			c.Gone++
		}
	}
}
