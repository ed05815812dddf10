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
	// The engine has tokens for at most 65,536 keys, which take about 2 MiB.
	absenceShards    = 64
	absencesPerShard = 1024
	// absenceLifetime is how long the tokens stay after the last WATCH of an absent key.
	absenceLifetime = 10 * time.Minute
)

// Absences lets WATCH notice an absent key that is created and deleted again (the ABA problem). The version
// cannot show that, because it is 0 before and after.
//
// So WATCH gets an absence token instead of the version 0, and the next change of the key revokes the token.
// Before EXEC runs, a token that was not revoked becomes 0 again. A revoked token stays in the check, where it
// matches no version.
//
// Only the node that has executed WATCH knows its tokens. An unknown token, for example after a failover, also
// becomes 0. The transaction then still fails if the key exists.
type Absences struct {
	observation *store.Observation
	seed        maphash.Seed
	active      atomic.Bool // changes only while mu is held
	shards      [absenceShards]absenceShard

	mu     sync.Mutex // is taken before the mutex of a shard
	expiry *time.Timer
}

// absenceShard knows the tokens that it has issued in the range (forgotten, last].
type absenceShard struct {
	mu        sync.Mutex
	valid     map[uint64]uint64 // the token for the hash of each key
	forgotten uint64
	last      uint64
}

func (a *Absences) init(o *store.Observation) {
	a.observation = o
	a.seed = maphash.MakeSeed()
	for i := range a.shards {
		a.shards[i].last = request.FirstAbsenceToken + rand.Uint64N(request.FirstAbsenceToken/2)
		a.shards[i].forget()
	}
}

// lock returns the locked shard of a key.
func (a *Absences) lock(key []byte) (s *absenceShard, hash uint64) {
	hash = maphash.Bytes(a.seed, key)
	s = &a.shards[hash%absenceShards]
	s.mu.Lock()
	return s, hash
}

func (s *absenceShard) forget() {
	s.valid = nil
	s.forgotten = s.last
}

// issue returns the token of an absent key. The caller has locked the key's stripe.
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
	if len(s.valid) == absencesPerShard {
		s.forget()
	}
	if s.valid == nil {
		s.valid = map[uint64]uint64{}
	}
	s.last++
	s.valid[hash] = s.last
	return s.last
}

// Revoke is called after each change of a key, with its stripe locked.
func (a *Absences) Revoke(c *store.Change) {
	// A removal revokes nothing: the key may have expired before WATCH, and be removed only now.
	if a.active.Load() && !c.Gone {
		s, hash := a.lock(c.Key)
		delete(s.valid, hash)
		s.mu.Unlock()
	}
}

// Resolve replaces the tokens in checks by the version 0, unless they were revoked.
func (a *Absences) Resolve(checks []request.Check) {
	for i := range checks {
		token := checks[i].Version
		if token < request.FirstAbsenceToken {
			continue
		}
		s, hash := a.lock(checks[i].Key)
		known := s.forgotten < token && token <= s.last
		if !known || s.valid[hash] == token {
			checks[i].Version = 0
		}
		s.mu.Unlock()
	}
}

// Stop forgets all tokens, so that writes no longer have to report their keys.
func (a *Absences) Stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.active.Load() {
		return
	}
	for i := range a.shards {
		s := &a.shards[i]
		s.mu.Lock()
		s.forget()
		s.mu.Unlock()
	}
	a.expiry.Stop()
	a.active.Store(false)
	a.observation.Interest(-1)
}

// watch answers VEGA VERSION, with tokens for the absent keys. The caller has locked their stripes. The
// versions need not show one moment, because EXEC compares each of them again.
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
