package auth

import (
	"crypto/rand"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syncmap"
	"github.com/prakashpandey/vegadb/internal/command"
)

// The cluster stores its ACL users as one text document, with a revision number that increases on
// every change. This file holds the copy that a server (a node or a router) enforces.
//
// A server that has just started may hold an outdated document, so receiving users and enforcing
// them are separate steps. Learn (in revisions.go) records the newest document that the server has
// heard of. Nothing takes effect until Follow is called, after which each newer document is parsed
// into a table and replaces the previous one.

// Users is a server's in-memory copy of its cluster's users. Every login and every request is
// checked against it. The users are held in an immutable table that is replaced atomically on each
// change, so lookups do not lock. Users is safe for concurrent use.
type Users struct {
	commands *commandTable
	// protected prevents remote clients from connecting as the default user while it has no
	// password.
	protected bool
	// changed is the callback registered with OnChange.
	changed atomic.Pointer[func()]

	// derive hashes passwords. Tests can replace it.
	derive deriveFunc
	slots  chan struct{} // semaphore that limits concurrent password checks
	macKey [32]byte      // random per-process key for mac
	logins *loginCache

	learning         sync.Mutex           // held while replacing revisions or table
	following        bool                 // guarded by learning; whether table tracks the newest revision
	disabledAt       map[string]time.Time // guarded by learning; when Disable last named each command
	revisions        atomic.Pointer[revisions]
	epoch            atomic.Pointer[epoch]
	table            atomic.Pointer[table]
	operatorPassword atomic.Pointer[string] // nil if the operator cannot log in

	parsed      atomic.Pointer[parsedDocument] // see parseStored
	delegations delegations
}

// table holds one version of the users, along with the login attempts made against that version.
type table struct {
	generation uint64 // incremented for each table in this process
	revision   uint64 // cluster-wide revision; 0 if the users are not known yet
	cost       int    // PBKDF2 iterations per login: the maximum over all users

	stored userSet // the users as the cluster stores them
	// disabled holds the sorted names of the commands that this server denies to every user. They are
	// never stored in the cluster.
	disabled []string
	// users holds the users as this server enforces them. Unchanged users are shared with the
	// previous table, so they have no generation or revision until find copies them.
	users userSet
	found syncmap.Map // the results of find, by name

	mu       sync.Mutex
	attempts map[attemptKey]*attempt // guarded by mu
}

// find returns the named user, or nil if there is none. It always returns the same pointer for a
// name.
func (t *table) find(name string) *User {
	if u, ok := t.found.Load(name); ok {
		return u.(*User)
	}
	if t.users[name] == nil {
		return nil
	}
	u := *t.users[name]
	u.generation = t.generation
	u.revision = t.revision
	first, _ := t.found.LoadOrStore(u.Name, &u)
	return first.(*User)
}

// NewUsers returns an empty Users, which rejects all logins until Follow is called.
//
// If protected is set, remote clients can never connect as the default user without a password.
// This is a safeguard for a server that listens on a public address because its settings indicate
// that passwords are in use, since the cluster may turn out not to have any.
func NewUsers(commands *command.Table, protected bool) *Users {
	s := &Users{
		commands:   newCommandTable(commands),
		protected:  protected,
		derive:     derive,
		disabledAt: map[string]time.Time{},
		logins:     newLoginCache(),
		slots:      make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
	rand.Read(s.macKey[:]) // documented never to fail
	s.table.Store(&table{users: userSet{}, attempts: map[attemptKey]*attempt{}})
	s.revisions.Store(&revisions{updated: make(chan struct{})})
	s.epoch.Store(newEpoch())
	return s
}

// OnChange registers f to be called whenever the result of Revoked may have changed. f must not
// block.
func (s *Users) OnChange(f func()) { s.changed.Store(&f) }

// Known reports whether the server has loaded its cluster's users. Until it has, logins fail with
// ErrLoading.
func (s *Users) Known() bool { return s.table.Load().revision != 0 }

// Install replaces all users with the users in document, even if the server already knows of a
// higher revision. Revisions start at 1. Install implies Follow.
//
// If document cannot be parsed, the server is left with no users, because the previous users are
// known to be out of date.
func (s *Users) Install(document string, revision uint64) error {
	s.learning.Lock()
	defer s.learning.Unlock()
	// publish runs immediately. Only the close is deferred, so that waiters wake after the new
	// users are in effect.
	defer close(s.publish(revisions{newest: revision, document: document}))
	s.following = true
	return s.applyNewest()
}

// Follow puts the newest known users into effect, and causes later updates passed to Learn to take
// effect too. Call it once a majority has confirmed that the users are current.
func (s *Users) Follow() error {
	s.learning.Lock()
	defer s.learning.Unlock()
	if s.following {
		return nil
	}
	s.following = true
	return s.applyNewest()
}

// Clear removes all users until the next call to Follow, which causes their connections to be
// closed.
func (s *Users) Clear() {
	s.learning.Lock()
	defer s.learning.Unlock()
	s.following = false
	s.replace(nil, 0)
}

// applyNewest builds and publishes the table for the newest revision. The caller must hold
// s.learning.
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

// replace publishes a new table. The caller must hold s.learning.
func (s *Users) replace(stored userSet, revision uint64) {
	old := s.table.Load()
	t := &table{
		generation: old.generation + 1,
		revision:   revision,
		stored:     stored,
		disabled:   slices.Sorted(maps.Keys(s.disabledAt)),
		users:      maps.Clone(old.users),
		attempts:   map[attemptKey]*attempt{},
	}
	removed, added := old.stored.replacedBy(stored)
	if !slices.Equal(old.disabled, t.disabled) {
		added = stored
	}
	for name := range removed {
		delete(t.users, name)
	}
	// As in Redis, a connection survives a change to its user's password, but not the removal of
	// the user. If this server has skipped some revisions, a user may have been removed and
	// recreated in between. In that case, treat it as the same user only if its credentials overlap
	// with the old ones.
	consecutive := old.revision != 0 && revision == old.revision+1
	for name, u := range added {
		u = t.enforced(u)
		t.users[name] = u
		u.created = t.generation
		if prev := old.users[name]; prev != nil && (consecutive || u.sharesLogin(prev.credentials)) {
			u.created = prev.created
			u.permsChange = prev.permsChange
			if u.perms != prev.perms {
				u.permsChange = replacement{old.revision, time.Now()}
			}
		}
	}
	for _, u := range t.users {
		t.cost = max(t.cost, u.passwords.cost())
	}
	s.table.Store(t)
	s.notify()
}

// enforced returns a new copy of a stored user that lacks this server's disabled commands.
func (t *table) enforced(stored *User) *User {
	if len(t.disabled) > 0 {
		stored = stored.without(t.disabled)
	}
	return new(*stored)
}

// notify calls the OnChange callback, if there is one.
func (s *Users) notify() {
	if changed := s.changed.Load(); changed != nil {
		(*changed)()
	}
}

// admitGuests allows clients to connect until Follow or Clear is called, as a provisional default
// user without administrative commands. It is used while a node starts, if its cluster required no
// passwords before. See User.Guest.
func (s *Users) admitGuests() {
	guest := dialect{commands: s.commands}.newDefault("-@admin")
	guest.Guest = true
	s.learning.Lock()
	defer s.learning.Unlock()
	s.replace(userSet{DefaultName: guest}, 0)
}

// All returns the current users, sorted by name.
func (s *Users) All() []*User {
	t := s.table.Load()
	all := t.users.sorted()
	for i, u := range all {
		all[i] = t.find(u.Name)
	}
	return all
}

// Find returns the named user, or nil if there is no such user.
func (s *Users) Find(name string) *User { return s.table.Load().find(name) }

// Summary returns a short, human-readable list of the users who can log in. open is true if clients
// can connect without logging in.
func (s *Users) Summary() (text string, open bool) {
	t := s.table.Load()
	if t.revision == 0 {
		return "unknown until a majority of the nodes responds", false
	}
	return t.users.summary(), t.users.open()
}

// Current returns the latest version of u, a user who logged in earlier. It returns nil if the user
// has since been removed, even if a new user has been created with the same name. If the users have
// not changed, the call is a single atomic load. Current returns u itself if s is nil or u did not
// come from s.
func (s *Users) Current(u *User) *User {
	if s == nil || u == nil || u.generation == 0 {
		return u
	}
	t := s.table.Load()
	if t.generation == u.generation {
		return u
	}
	if current := t.find(u.Name); current != nil && current.created == u.created {
		return current
	}
	return nil
}
