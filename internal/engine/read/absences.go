package read

import (
	"hash/maphash"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// Together, the shards hold tokens for at most 65,536 keys, which use about 2 MiB.
	absenceShards    = 64
	absencesPerShard = 1024
	// absenceLifetime is how long tokens are retained after the most recent WATCH of an absent key.
	absenceLifetime = 10 * time.Minute
)

// Absences lets WATCH detect that an absent key was created and then deleted again (the ABA
// problem). Comparing versions is not enough, because the key's version is 0 both before and after.
//
// For an absent key, WATCH therefore receives an absence token instead of version 0, and the next
// write to the key revokes the token. Before EXEC runs, Resolve converts each token that is still
// valid back to 0. A revoked token is left in the check, where it matches no version and so aborts
// the transaction.
//
// Tokens are known only to the node that executed the WATCH. An unknown token, such as one issued
// before a failover, is also converted to 0. In that case the transaction is aborted only if the
// key currently exists.
type Absences struct {
	observation *store.Observation
	seed        maphash.Seed
	active      atomic.Bool // whether writes are being observed; written only while mu is held
	shards      [absenceShards]absenceShard

	mu     sync.Mutex // acquired before any shard's mutex
	expiry *time.Timer
}

// absenceShard tracks the tokens for a subset of the keys. Tokens are issued in increasing order. A
// token in the range (discarded, last] has been revoked if it is no longer in valid, and a token
// outside that range is unknown.
type absenceShard struct {
	mu        sync.Mutex
	valid     map[uint64]uint64 // maps the hash of a key to its token
	discarded uint64
	last      uint64
}

// init prepares a for use. Each shard starts at a random token, so that tokens issued by another
// node are almost certain to fall outside its range.
func (a *Absences) init(o *store.Observation) {
	a.observation = o
	a.seed = maphash.MakeSeed()
	for i := range a.shards {
		a.shards[i].last = request.FirstAbsenceToken + rand.Uint64N(request.FirstAbsenceToken/2)
		a.shards[i].discardAll()
	}
}

// lock locks the shard for key and returns it along with the key's hash.
func (a *Absences) lock(key []byte) (s *absenceShard, hash uint64) {
	hash = maphash.Bytes(a.seed, key)
	s = &a.shards[hash%absenceShards]
	s.mu.Lock()
	return s, hash
}

// discardAll discards the shard's tokens, which become unknown rather than revoked.
func (s *absenceShard) discardAll() {
	s.valid = nil
	s.discarded = s.last
}

// issue returns the token for an absent key, creating one if necessary. The caller must hold the
// key's stripe lock.
func (a *Absences) issue(key []byte) (token uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.active.Load() {
		a.expiry.Reset(absenceLifetime)
	} else {
		a.active.Store(true)
		a.observation.Interest(1)
		a.expiry = time.AfterFunc(absenceLifetime, a.Stop)
	}
	s, hash := a.lock(key)
	defer s.mu.Unlock()
	if token, ok := s.valid[hash]; ok {
		return token
	}
	// Bound the memory by starting afresh. For the discarded tokens, EXEC can check only that the
	// key is still absent.
	if len(s.valid) == absencesPerShard {
		s.discardAll()
	}
	if s.valid == nil {
		s.valid = map[uint64]uint64{}
	}
	s.last++
	s.valid[hash] = s.last
	return s.last
}

// Revoke invalidates the token of the changed key, if there is one. It must be called after every
// change, while the key's stripe is still locked.
func (a *Absences) Revoke(c *store.Change) {
	// Removals are ignored, because the key may have expired before the WATCH and only now be
	// removed from the table.
	if a.active.Load() && !c.Gone {
		s, hash := a.lock(c.Key)
		delete(s.valid, hash)
		s.mu.Unlock()
	}
}

// Resolve replaces each absence token in checks with version 0, unless the token has been revoked.
func (a *Absences) Resolve(checks []request.Check) {
	for i := range checks {
		token := checks[i].Version
		// Smaller values are real versions of existing keys.
		if token < request.FirstAbsenceToken {
			continue
		}
		s, hash := a.lock(checks[i].Key)
		known := s.discarded < token && token <= s.last
		if !known || s.valid[hash] == token {
			checks[i].Version = 0
		}
		s.mu.Unlock()
	}
}

// Stop discards all tokens and stops observing changes, so that writes no longer pay for reporting
// their keys.
func (a *Absences) Stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.active.Load() {
		return
	}
	for i := range a.shards {
		s := &a.shards[i]
		s.mu.Lock()
		s.discardAll()
		s.mu.Unlock()
	}
	a.expiry.Stop()
	a.active.Store(false)
	a.observation.Interest(-1)
}

// watch writes the reply to VEGA VERSION on behalf of WATCH, using absence tokens for the keys that
// do not exist. The caller must hold the keys' stripe locks. watch may release them briefly: the
// versions do not have to come from a single point in time, because EXEC compares each one again.
func (x *executor) watch(keys [][]byte) {
	w := x.out.W
	w.Array(len(keys))
	for i, key := range keys {
		if (i+1)%command.KeysPerLock == 0 {
			x.locks.Pause()
		}
		_, _, found := x.Find(key, &x.entry)
		version := x.call.VersionOffset.Version(x.version)
		if !found {
			version = x.service.Absences.issue(key)
		}
		w.BulkString(strconv.FormatUint(version, 10))
	}
}
