package auth

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// ErrWrong is the error for a wrong password and also for an unknown user.
var ErrWrong = errors.New("wrong user name or password")

// maxRemembered is the maximum number of cached logins. Above it, a random one is removed; then that
// client's next login needs a full password check.
const maxRemembered = 4096

// Users is the set of users of one server. It is safe for concurrent use.
type Users struct {
	fs     vfs.FS
	path   string
	derive deriveFunc
	slots  chan struct{} // limits the number of simultaneous password checks
	macKey [32]byte      // random key of this process

	reload   sync.Mutex // only one Reload at a time
	document []byte     // guarded by reload; replaces the contents of the file; nil: none
	table    atomic.Pointer[table]

	mu       sync.Mutex
	attempts map[attemptKey]*attempt // guarded by mu; logins in progress
}

// attempt is a login in progress. user and err are set before done is closed.
type attempt struct {
	done chan struct{}
	user *User
	err  error
}

type attemptKey struct {
	network netip.Addr
	mac     [sha256.Size]byte
}

// table holds the contents of the file after one Load or Reload.
type table struct {
	generation uint64
	accounts   map[string]*account
	cost       int    // PBKDF2 iterations for every login: the highest number in the file
	nobody     stored // hash for comparing the passwords of unknown users

	mu         sync.Mutex
	remembered map[[sha256.Size]byte]*User // guarded by mu; key: MAC of name and password
}

// Load reads the users file at path.
func Load(fs vfs.FS, path string) (*Users, error) {
	s := &Users{
		fs: fs, path: path, derive: derive,
		slots:    make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		attempts: map[attemptKey]*attempt{},
	}
	if _, err := rand.Read(s.macKey[:]); err != nil {
		return nil, fmt.Errorf("no random key: %w", err)
	}
	if err := s.Reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// Reload reads the file again and replaces all users at once. If it returns an error, the old users stay.
func (s *Users) Reload() error { return s.load(false) }

// load replaces the users. With logOut, the logins of users whose passwords change end.
func (s *Users) load(logOut bool) error {
	s.reload.Lock()
	defer s.reload.Unlock()
	data := s.document
	source := "the cluster's users"
	err := error(nil)
	if data == nil {
		source = s.path
		if data, err = s.read(); err != nil {
			return fmt.Errorf("cannot read the users file: %w", err)
		}
	}
	accounts, err := parse(source, data)
	if err != nil {
		return err
	}
	t := &table{accounts: accounts, remembered: map[[sha256.Size]byte]*User{}}
	for _, a := range accounts {
		t.cost = max(t.cost, a.pass.iterations)
	}
	// It is impossible to find a password whose hash is all zeros.
	t.nobody = stored{iterations: t.cost, salt: make([]byte, saltBytes), hash: make([]byte, hashBytes)}
	old := s.table.Load()
	if old == nil {
		old = &table{}
	}
	t.generation = old.generation + 1
	for name, a := range accounts {
		a.user.generation, a.user.created = t.generation, t.generation
		if was := old.accounts[name]; was != nil && (!logOut || bytes.Equal(was.pass.hash, a.pass.hash)) {
			a.user.created = was.user.created
		}
	}
	s.table.Store(t)
	return nil
}

// SetDocument uses document instead of the users file; both have the same format. "" switches back to the
// file. If it returns an error, the users do not change.
func (s *Users) SetDocument(document string) error { return s.setDocument(document, false) }

// RestoreDocument is SetDocument for a document from before a restart. Until then the file was in
// use, so logins with a password that the document has replaced end.
func (s *Users) RestoreDocument(document string) error { return s.setDocument(document, true) }

func (s *Users) setDocument(document string, logOut bool) error {
	var data []byte
	if document != "" {
		if _, err := parse("the cluster's users", []byte(document)); err != nil {
			return err
		}
		data = []byte(document)
	}
	s.reload.Lock()
	s.document = data
	s.reload.Unlock()
	return s.load(logOut)
}

// Document returns what SetDocument has set.
func (s *Users) Document() string {
	s.reload.Lock()
	defer s.reload.Unlock()
	return string(s.document)
}

// List returns the users in a document with the format of the users file, sorted by name.
func List(document string) ([]User, error) {
	accounts, err := parse("users", []byte(document))
	if err != nil {
		return nil, err
	}
	return sorted(accounts), nil
}

// All returns the present users, sorted by name.
func (s *Users) All() []User { return sorted(s.table.Load().accounts) }

func sorted(accounts map[string]*account) []User {
	users := make([]User, 0, len(accounts))
	for _, name := range slices.Sorted(maps.Keys(accounts)) {
		users = append(users, accounts[name].user)
	}
	return users
}

func (s *Users) read() ([]byte, error) {
	f, err := s.fs.Open(s.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxFileBytes+1))
}

// Len returns the number of users.
func (s *Users) Len() int { return len(s.table.Load().accounts) }

// Current returns a user who has logged in earlier, with its present rights. It returns nil if the
// user was removed since, also if another one has its name now. Unless the users have changed, it
// costs one atomic read. It returns u itself if s is nil, or if u is not from Login or Current.
func (s *Users) Current(u *User) *User {
	if s == nil || u == nil || u.generation == 0 {
		return u
	}
	t := s.table.Load()
	if t.generation == u.generation {
		return u
	}
	if a := t.accounts[u.Name]; a != nil && a.user.created == u.created {
		return &a.user
	}
	return nil
}

// Has reports whether there is a user with this name.
func (s *Users) Has(name string) bool { return s.table.Load().accounts[name] != nil }

// Authenticate returns the user if the password is correct; otherwise ErrWrong. It blocks during the
// password check, unless the login is cached.
func (s *Users) Authenticate(name, password string) (*User, error) {
	return s.Login(nil, netip.Addr{}, name, password)
}

// Login is like Authenticate, but limits failures from addr. Every attempt counts as a failure until it
// succeeds, so simultaneous attempts cannot exceed the limit. Simultaneous attempts with the same address,
// name and password count as one, because a connection pool opens many connections at once. The error is
// ErrWrong or a *LimitedError. l may be nil.
func (s *Users) Login(l *Limiter, addr netip.Addr, name, password string) (*User, error) {
	if len(password) > maxPassword || len(name) > maxNameBytes {
		return nil, ErrWrong // no user has such a long name or password, so this reveals nothing
	}
	key := attemptKey{network(addr), s.mac(name, password)}
	s.mu.Lock()
	if other := s.attempts[key]; other != nil {
		s.mu.Unlock()
		<-other.done
		return other.user, other.err
	}
	a := &attempt{done: make(chan struct{})}
	s.attempts[key] = a
	s.mu.Unlock()

	a.user, a.err = nil, l.Take(addr)
	if a.err == nil {
		a.user, a.err = s.check(key.mac, name, password)
	}
	if a.err == nil {
		l.Refund(addr)
	}

	s.mu.Lock()
	delete(s.attempts, key)
	s.mu.Unlock()
	close(a.done)
	return a.user, a.err
}

// check compares the password with that of the user. For unknown users, it compares with a fixed hash.
func (s *Users) check(mac [sha256.Size]byte, name, password string) (*User, error) {
	t := s.table.Load()
	if u := t.recall(mac); u != nil {
		return u, nil
	}
	acc, known := t.accounts[name]
	pass := t.nobody
	if known {
		pass = acc.pass
	}
	s.slots <- struct{}{}
	right := pass.verify(password, t.cost, s.derive)
	<-s.slots
	if !right || !known {
		return nil, ErrWrong
	}
	t.remember(mac, &acc.user)
	return &acc.user, nil
}

// mac returns the cache key for a name and password. It contains neither of them.
func (s *Users) mac(name, password string) (out [sha256.Size]byte) {
	h := hmac.New(sha256.New, s.macKey[:])
	var n [8]byte
	binary.LittleEndian.PutUint64(n[:], uint64(len(name)))
	h.Write(n[:])
	io.WriteString(h, name)
	io.WriteString(h, password)
	h.Sum(out[:0])
	return out
}

func (t *table) recall(mac [sha256.Size]byte) *User {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.remembered[mac]
}

func (t *table) remember(mac [sha256.Size]byte, u *User) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.remembered) >= maxRemembered {
		for k := range t.remembered {
			delete(t.remembered, k)
			break
		}
	}
	t.remembered[mac] = u
}
