package auth

import (
	"crypto/rand"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
)

// Users is one server's copy of the users of its cluster. Every login and every request is checked
// against it. It is safe for concurrent use.
type Users struct {
	commands *commandTable
	// protected keeps clients of other machines from the user default while it has no password.
	protected bool
	// removed has rules such as -flushall, which this server adds to every user. They are never stored.
	removed []string
	changed atomic.Pointer[func()]

	derive deriveFunc
	slots  chan struct{} // limits the number of simultaneous password checks
	macKey [32]byte      // random key of this process
	logins *loginCache

	learning         sync.Mutex // held while revisions or table is replaced
	following        bool       // guarded by learning; table follows the newest revision
	revisions        atomic.Pointer[revisions]
	epoch            atomic.Pointer[epoch]
	table            atomic.Pointer[table]
	operatorPassword atomic.Pointer[string] // nil: the operator cannot log in

	delegations delegations
}

// table holds the users between two changes.
type table struct {
	generation uint64 // counts the tables of this process
	revision   uint64 // counts the changes in the cluster; 0: the cluster's users are not known
	users      userSet
	cost       int // PBKDF2 iterations for every login: the most that a user needs

	mu       sync.Mutex
	attempts map[attemptKey]*attempt // guarded by mu
}

// NewUsers returns Users that accept no login until Follow is called. If protected is set, the user
// default never works without a password from another machine. A server needs that if it listens on a
// public address because its settings promise passwords: the cluster may have none after all.
func NewUsers(commands *command.Table, protected bool) *Users {
	s := &Users{
		commands:  newCommandTable(commands),
		protected: protected,
		derive:    derive,
		logins:    newLoginCache(),
		slots:     make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
	rand.Read(s.macKey[:]) // never fails: see its documentation
	s.table.Store(&table{attempts: map[attemptKey]*attempt{}})
	s.revisions.Store(&revisions{updated: make(chan struct{})})
	s.epoch.Store(newEpoch())
	return s
}

// OnChange registers a function that is called whenever a result of Revoked may have changed. It must not block.
func (s *Users) OnChange(f func()) { s.changed.Store(&f) }

// Known reports whether the server has the users of its cluster. Until then, logins get ErrLoading.
func (s *Users) Known() bool { return s.table.Load().revision != 0 }

// Install replaces all users by those that the cluster has stored in a revision, which counts from 1, even
// if the server knows a higher one. It includes Follow. After an error the server has no users, because the earlier
// ones are out of date.
func (s *Users) Install(document string, revision uint64) error {
	s.learning.Lock()
	defer s.learning.Unlock()
	defer close(s.publish(revisions{newest: revision, document: document}))
	s.following = true
	return s.applyNewest()
}

// Follow applies the newest users, and all that Learn gets later. Call it when a majority has confirmed them.
func (s *Users) Follow() error {
	s.learning.Lock()
	defer s.learning.Unlock()
	if s.following {
		return nil
	}
	s.following = true
	return s.applyNewest()
}

// Forget removes all users until the next Follow, and so ends their connections.
func (s *Users) Forget() {
	s.learning.Lock()
	defer s.learning.Unlock()
	s.following = false
	s.replace(nil, 0)
}

// applyNewest makes the table of the newest revision. The caller holds learning.
func (s *Users) applyNewest() error {
	r := s.revisions.Load()
	users, err := s.parseStored(r.document)
	if err != nil {
		s.replace(nil, 0)
		return err
	}
	s.replace(users, r.newest)
	return nil
}

// parseStored reads a result of userSet.String.
func (s *Users) parseStored(document string) (userSet, error) {
	users, err := dialect{commands: s.commands, anyName: true}.parse(document)
	if err != nil {
		return nil, fmt.Errorf("the cluster's users: %w", err)
	}
	return users, nil
}

// replace publishes a new table. It takes ownership of users. The caller holds learning.
func (s *Users) replace(users userSet, revision uint64) {
	old := s.table.Load()
	t := &table{
		generation: old.generation + 1,
		revision:   revision,
		users:      users,
		attempts:   map[attemptKey]*attempt{},
	}
	// As in Redis, a connection outlives a change of its user's password, but not the user's removal. If
	// this server has missed revisions, a user may have been removed and created again in them. Then
	// only the passwords show whether it is still the same user.
	missedNone := old.revision != 0 && revision == old.revision+1
	for name, u := range users {
		if len(s.removed) > 0 {
			u = u.without(s.removed)
			users[name] = u
		}
		t.cost = max(t.cost, u.passwords.cost())
		u.generation = t.generation
		u.created = t.generation
		u.revision = revision
		if was := old.users[name]; was != nil && (missedNone || u.sharesLogin(was.credentials)) {
			u.created = was.created
			u.rightsChange = was.rightsChange
			if u.rights != was.rights {
				u.rightsChange = replacement{old.revision, time.Now()}
			}
		}
	}
	s.table.Store(t)
	s.notify()
}

func (s *Users) notify() {
	if changed := s.changed.Load(); changed != nil {
		(*changed)()
	}
}

// admitGuests lets clients connect as guests until Follow or Forget: see User.Guest.
func (s *Users) admitGuests() {
	guest := dialect{commands: s.commands}.newDefault("-@admin")
	guest.Guest = true
	s.learning.Lock()
	defer s.learning.Unlock()
	s.replace(userSet{DefaultName: guest}, 0)
}

// All returns the current users, sorted by name.
func (s *Users) All() []*User { return s.table.Load().users.sorted() }

// Find returns the user with a name, or nil.
func (s *Users) Find(name string) *User { return s.table.Load().users[name] }

// Summary says in a few words who can log in, for people. open is set if a client needs no login.
func (s *Users) Summary() (text string, open bool) {
	t := s.table.Load()
	if t.revision == 0 {
		return "not known until a majority of the nodes answers", false
	}
	return t.users.summary(), t.users.open()
}

// Current returns a user who has logged in earlier, with its present rights. It returns nil if the
// user was removed since, also if another one has its name now. Unless the users have changed, it
// costs one atomic read. It returns u itself if s is nil, or if u is not from s.
func (s *Users) Current(u *User) *User {
	if s == nil || u == nil || u.generation == 0 {
		return u
	}
	t := s.table.Load()
	if t.generation == u.generation {
		return u
	}
	if now := t.users[u.Name]; now != nil && now.created == u.created {
		return now
	}
	return nil
}
