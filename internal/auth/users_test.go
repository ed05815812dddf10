package auth

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover password logins. Passwords are stored as PBKDF2 hashes, which are deliberately
// slow to compute, so the server caches the outcome of recent logins. The tests observe that work
// by wrapping derive, the function that computes a hash.
//
// Authenticate checks a name and password. Login also applies a Limiter, which gives each client
// address a bucket of tokens: a failed login consumes one, and an address with none left is locked
// out. Current returns the latest version of a logged-in user, or nil if the session has been
// revoked. Among the helpers from other files, hash returns a password's stored form at the minimum
// cost (minIterations), and everybody is an unrestricted user on whose behalf the tests make
// changes.

// newAliceAndBob returns a Manager with two users: alice (password "wonder"), who may run every
// command, and bob (password "build"), who may only read and whose hash uses twice as many
// iterations. It also returns the file system that holds the users file, and a counter of the
// PBKDF2 iterations that the Manager performs.
func newAliceAndBob(t *testing.T) (s *Manager, fs vfs.FS, spent *atomic.Int64) {
	t.Helper()
	fs = vfs.NewMem()
	slow, err := HashIterations("build", 2*minIterations)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, fs, "users.acl", fmt.Sprintf("user default off\nuser alice on #%s ~* +@all\nuser bob on #%s ~* +@read\n",
		hash(t, "wonder"), slow))
	s = newTestManager(t, fs, func(c *config.Server) { c.UsersFile = "users.acl" })
	spent = new(atomic.Int64)
	s.derive = func(password string, salt []byte, n int) ([]byte, error) {
		spent.Add(int64(n))
		return derive(password, salt, n)
	}
	return s, fs, spent
}

func writeFile(t *testing.T, fs vfs.FS, name, text string) {
	t.Helper()
	f, err := fs.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

func TestLogin_RequiresKnownUserAndCorrectPassword(t *testing.T) {
	s, _, _ := newAliceAndBob(t)
	for _, tc := range []struct {
		name, password string
		want           bool
	}{
		{"alice", "wonder", true}, {"bob", "build", true}, {"alice", "build", false}, {"bob", "wonder", false},
		{"carol", "wonder", false}, {"alice", "", false}, {"", "", false}, {"", "wonder", false}, {"default", "wonder", false},
		// Names are case-sensitive. "alicew" with "onder" concatenates to the same bytes as alice's
		// cached login, and must not match it.
		{"ALICE", "wonder", false}, {"alicew", "onder", false}, {"alice", string(make([]byte, 20<<10)), false},
	} {
		for range 2 { // the second attempt may hit the cache
			u, err := s.Authenticate(tc.name, tc.password)
			if (err == nil) != tc.want || (u != nil) != tc.want {
				t.Errorf("Authenticate(%q, %.10q) = %v, %v, want success: %t",
					tc.name, tc.password, u, err, tc.want)
			}
			if !tc.want && !errors.Is(err, ErrWrong) {
				t.Errorf("Authenticate(%s, %.10q) = %v, want ErrWrong, which reveals nothing about the user",
					tc.name, tc.password, err)
			}
			if u != nil && u.Name != tc.name {
				t.Errorf("Authenticate(%s) returned user %s", tc.name, u.Name)
			}
		}
	}
}

// Login time must not reveal whether a user exists. Timing measurements would be noisy, so the test
// counts PBKDF2 iterations, which determine the time.
func TestLogin_UnknownUserCostsAsMuchAsAWrongPassword(t *testing.T) {
	s, _, spent := newAliceAndBob(t)
	for _, tc := range [][2]string{{"alice", "bad"}, {"bob", "bad"}, {"nobody", "bad"}, {"alice", "wonder"}, {"bob", "build"}} {
		spent.Store(0)
		s.Authenticate(tc[0], tc[1])
		// Every login must cost as much as the most expensive hash, which is bob's.
		if got := spent.Load(); got != 2*minIterations {
			t.Errorf("Authenticate(%s, %s) cost %d iterations, want %d", tc[0], tc[1], got, 2*minIterations)
		}
	}
}

func TestLogin_RepeatedLoginIsCachedButNewGuessIsNot(t *testing.T) {
	s, _, spent := newAliceAndBob(t)
	for i := range 3 {
		spent.Store(0)
		if _, err := s.Authenticate("alice", "wonder"); err != nil {
			t.Fatal(err)
		}
		if (spent.Load() == 0) != (i > 0) {
			t.Errorf("login %d cost %d iterations, want only the first login to compute a hash", i, spent.Load())
		}
		spent.Store(0)
		s.Authenticate("alice", fmt.Sprint("bad", i))
		if spent.Load() == 0 {
			t.Error("a new wrong password cost no iterations, which would allow fast guessing")
		}
	}
}

func TestLogin_CachesAreBounded(t *testing.T) {
	s := NewUsers(types.Table(), false)
	must(t, s.Install("user ann on >right", 1))
	tab := s.table.Load()
	// Overfill both caches, with distinct fake successful logins and with wrong passwords.
	for i := range 2 * maxCachedLogins {
		s.logins.add([32]byte{byte(i), byte(i >> 8), byte(i >> 16)}, pwHash{})
		s.Authenticate("ann", fmt.Sprint(i))
	}
	if len(s.logins.verified) != maxCachedLogins || len(tab.attempts) != maxCachedLogins {
		t.Errorf("the caches hold %d successful and %d failed logins, want %d of each",
			len(s.logins.verified), len(tab.attempts), maxCachedLogins)
	}
}

// sharedAddr is the address of a load balancer, from which many different clients appear to
// connect.
var sharedAddr = netip.MustParseAddr("192.0.2.1")

// frozenLimiter returns a Limiter whose clock never advances, so its tokens never refill.
func frozenLimiter(perMinute int) *Limiter {
	return NewLimiter(perMinute, func() time.Time { return time.Unix(1000, 0) }, nil)
}

// Each failed login normally consumes one of its address's tokens in the Limiter. A client that
// keeps retrying the same outdated password must be charged only once, so that it does not lock out
// other clients at the same address.
func TestLogin_OneStalePasswordCostsOneTokenAndOneHash(t *testing.T) {
	// The cost must be the same whether or not the user exists.
	for _, name := range []string{"alice", "nobody"} {
		s, _, spent := newAliceAndBob(t)
		l := frozenLimiter(2)
		// Simulate a connection pool that repeatedly reopens all of its connections.
		for range 3 {
			var pool sync.WaitGroup
			for range 50 {
				pool.Go(func() {
					if _, err := s.Login(l, sharedAddr, name, "stale"); err != ErrWrong {
						t.Errorf("Login(%s) with the stale password = %v, want ErrWrong", name, err)
					}
				})
			}
			pool.Wait()
		}
		if got := spent.Swap(0); got != 2*minIterations {
			t.Errorf("150 login attempts as %s cost %d iterations, want %d", name, got, 2*minIterations)
		}
		if _, err := s.Login(l, sharedAddr, "bob", "build"); err != nil {
			t.Errorf("Login by another client at the same address = %v, want success", err)
		}
		spent.Store(0)
		if s.Login(l, netip.MustParseAddr("192.0.2.2"), name, "stale"); spent.Load() == 0 {
			t.Error("a login from another address hit the cache, which reveals that the password was tried before")
		}
	}
}

func TestLogin_LockedOutAddressLearnsNothingAboutAnyPassword(t *testing.T) {
	s, _, _ := newAliceAndBob(t)
	now := time.Unix(1000, 0)
	l := NewLimiter(2, func() time.Time { return now }, nil)
	// Cache one successful login, and then use up both tokens with wrong guesses.
	for _, password := range []string{"wonder", "first guess", "second guess"} {
		s.Login(l, sharedAddr, "alice", password)
	}
	// Correct, wrong, cached and new passwords must all produce the same error.
	for _, login := range [][2]string{
		{"alice", "wonder"}, {"alice", "first guess"}, {"alice", "third guess"}, {"bob", "build"},
	} {
		_, err := s.Login(l, sharedAddr, login[0], login[1])
		if _, limited := errors.AsType[*LimitedError](err); !limited {
			t.Errorf("during the lockout, Login(%q) = %v, want a LimitedError", login, err)
		}
	}
	// At two tokens per minute, one token is refilled after 30 seconds.
	now = now.Add(30 * time.Second)
	if _, err := s.Login(l, sharedAddr, "bob", "build"); err != nil {
		t.Errorf("after the lockout, Login with the correct password = %v, want success", err)
	}
}

func TestLogin_WrongPasswordWorksAsSoonAsItIsSet(t *testing.T) {
	s, _, _ := newAliceAndBob(t)
	l := frozenLimiter(5)
	if _, err := s.Login(l, sharedAddr, "alice", "next"); err != ErrWrong {
		t.Fatalf("before the password was set, Login = %v, want ErrWrong", err)
	}
	must(t, s.SetUser(t.Context(), everybody, "alice", []string{"#" + hash(t, "next")}))
	if _, err := s.Login(l, sharedAddr, "alice", "next"); err != nil {
		t.Errorf("after the password was set, Login = %v, want success", err)
	}
}

func TestHash_RuleAcceptsPrefixPrintedByHashPassword(t *testing.T) {
	s, _, _ := newAliceAndBob(t)
	rule := "#" + hash(t, "next")
	for _, step := range []struct {
		rule   string
		logsIn bool
		// hash-password prints "#HASH". That rule adds the password, "!#HASH" removes it, and "##HASH",
		// from a script that adds its own "#", adds it again.
	}{{rule, true}, {"!" + rule, false}, {"#" + rule, true}} {
		must(t, s.SetUser(t.Context(), everybody, "alice", []string{step.rule}))
		if _, err := s.Authenticate("alice", "next"); (err == nil) != step.logsIn {
			t.Errorf("after rule %.10s, Authenticate = %v, want success: %v", step.rule, err, step.logsIn)
		}
	}
}

func TestReload_ReplacesAllUsersOrNone(t *testing.T) {
	s, fs, _ := newAliceAndBob(t)
	if _, err := s.Authenticate("alice", "wonder"); err != nil {
		t.Fatal(err)
	}
	// Keep a session for alice. Reloading an invalid or missing file must leave it, and all three
	// users (default, alice and bob), unchanged.
	alice, _ := s.Authenticate("alice", "wonder")

	writeFile(t, fs, "users.acl", "user alice on #forgot-to-hash\n")
	if err := s.Reload(t.Context()); err == nil {
		t.Fatal("Reload of an invalid file succeeded, want an error")
	}
	if _, err := s.Authenticate("alice", "wonder"); err != nil || len(s.All()) != 3 || s.Current(alice) != alice {
		t.Errorf("after a failed Reload, Authenticate = %v and there are %d users, want the same 3 users as before",
			err, len(s.All()))
	}
	if err := fs.Remove("users.acl"); err != nil {
		t.Fatal(err)
	}
	if err := s.Reload(t.Context()); err == nil {
		t.Fatal("Reload of a missing file succeeded, want an error")
	}

	// A valid file changes alice's password, makes her existing session read-only, and removes bob.
	writeFile(t, fs, "users.acl", fmt.Sprintf("user alice on #%s ~* +@read\n", hash(t, "changed")))
	if err := s.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Authenticate("alice", "wonder"); !errors.Is(err, ErrWrong) {
		t.Errorf("Authenticate with the old, cached password = %v, want ErrWrong", err)
	}
	if u, err := s.Authenticate("alice", "changed"); err != nil || u.MayWrite() {
		t.Errorf("Authenticate with the changed password = %+v, %v, want a user who may not write", u, err)
	}
	if u := s.Current(alice); u == nil || u.MayWrite() {
		t.Errorf("Current(alice) = %+v, want a read-only user", u)
	}
	if s.Find("bob") != nil {
		t.Error("Find(bob) returned a user after bob was removed from the file")
	}
}

func TestLogin_ConcurrentEqualLoginsAreOneAttempt(t *testing.T) {
	s, _, _ := newAliceAndBob(t)
	entered := make(chan struct{}, 100)
	release := make(chan struct{})
	s.derive = func(password string, salt []byte, n int) ([]byte, error) {
		entered <- struct{}{}
		<-release
		return derive(password, salt, n)
	}
	l := NewLimiter(1, time.Now, nil)
	addr := netip.MustParseAddr("192.0.2.1")
	var wg sync.WaitGroup
	login := func() {
		if _, err := s.Login(l, addr, "bob", "build"); err != nil {
			t.Errorf("one of several identical concurrent logins failed: %v", err)
		}
	}
	wg.Go(login)
	// While the first login is blocked in derive, it holds the only token. The others can succeed
	// only by sharing its result.
	<-entered
	for range 50 {
		wg.Go(login)
	}
	close(release)
	wg.Wait()
	if n := len(s.table.Load().attempts); n != 0 {
		t.Errorf("%d attempts are still tracked after the logins succeeded, want 0", n)
	}
}

// Sixty different logins arrive from one address while no hash can finish.
func TestLogin_BurstIsLimitedOnlyByItsFailures(t *testing.T) {
	const tenants, limit = 60, 3
	for password, want := range map[string][2]int64{"right": {tenants, 0}, "guess": {0, limit}} {
		synctest.Test(t, func(t *testing.T) {
			var users strings.Builder
			for i := range tenants {
				fmt.Fprintf(&users, "user t%d on >right\n", i)
			}
			s := NewUsers(types.Table(), false)
			s.slots = make(chan struct{}, 2*limit)
			must(t, s.Install(users.String(), 1))
			release := make(chan struct{})
			s.derive = func(password string, salt []byte, n int) ([]byte, error) {
				<-release
				return derive(password, salt, n)
			}
			l := frozenLimiter(limit)
			var accepted, wrong atomic.Int64
			for i := range tenants {
				go func() {
					switch _, err := s.Login(l, sharedAddr, fmt.Sprint("t", i), password); err {
					case nil:
						accepted.Add(1)
					case ErrWrong:
						wrong.Add(1)
					}
				}()
			}
			synctest.Wait()
			close(release)
			synctest.Wait()
			if got := [2]int64{accepted.Load(), wrong.Load()}; got != want || len(l.queues) > 0 {
				t.Errorf("with %q, the accepted and wrong logins are %v and %d queues remain, want %v and none",
					password, got, len(l.queues), want)
			}
		})
	}
}

func TestLogin_FailuresLockAnAddressOutEvenWithTheRightPassword(t *testing.T) {
	s, _, spent := newAliceAndBob(t)
	now := time.Unix(1000, 0)
	l := NewLimiter(3, func() time.Time { return now }, nil)
	bad := netip.MustParseAddr("192.0.2.1")
	good := netip.MustParseAddr("192.0.2.2")
	for range 10 {
		if _, err := s.Login(l, good, "alice", "wonder"); err != nil {
			t.Fatalf("Login with the correct password = %v, want successful logins not to be limited", err)
		}
	}
	for i := range 3 {
		if _, err := s.Login(l, bad, "alice", fmt.Sprint("guess", i)); !errors.Is(err, ErrWrong) {
			t.Fatal(err)
		}
	}
	spent.Store(0)
	// At three tokens per minute, the next token arrives in 20 seconds.
	var limited *LimitedError
	if _, err := s.Login(l, bad, "alice", "wonder"); !errors.As(err, &limited) || limited.RetryAfter != 20*time.Second {
		t.Errorf("after three failures, Login = %v, want a LimitedError with RetryAfter 20s", err)
	}
	if spent.Load() != 0 {
		t.Error("a login from a locked-out address computed a hash")
	}
	if _, err := s.Login(l, good, "alice", "wonder"); err != nil {
		t.Errorf("Login from another address = %v, want success", err)
	}
	now = now.Add(20 * time.Second)
	if _, err := s.Login(l, bad, "alice", "wonder"); err != nil {
		t.Errorf("after waiting for RetryAfter, Login = %v, want success", err)
	}
}

func BenchmarkCachedLogin(b *testing.B) {
	fs := vfs.NewMem()
	f, _ := fs.Create("u")
	fmt.Fprintf(f, "user a on #%s\n", hash(b, "x"))
	f.Close()
	s := newTestManager(b, fs, func(c *config.Server) { c.UsersFile = "u" })
	b.ReportAllocs()
	for b.Loop() {
		if _, err := s.Authenticate("a", "x"); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkDerivation(b *testing.B) {
	for b.Loop() {
		derive("password", make([]byte, saltBytes), iterations)
	}
}

// A server that jumps from revision 1 to 3 cannot tell whether ann was deleted and recreated in
// revision 2. Her session survives such a gap only if she still has the password that she logged in
// with.
func TestInstall_RevokesUserPossiblyDeletedInMissedRevision(t *testing.T) {
	for _, tc := range []struct {
		revision uint64
		rules    string
		stays    bool
		// Each row holds the revision installed after revision 1, ann's rules in it, and whether her
		// session survives.
	}{{2, "on >new", true}, {3, "on >new", false}, {3, "on >old >new", true}, {3, "off >old", false}} {
		s := NewUsers(types.Table(), false)
		must(t, s.Install("user ann on >old", 1))
		ann, err := s.Authenticate("ann", "old")
		must(t, err)
		must(t, s.Install("user ann "+tc.rules, tc.revision))
		if (s.Current(ann) != nil) != tc.stays {
			t.Errorf("after installing %q, Current(ann) = %v, want a user: %v", tc.rules, s.Current(ann), tc.stays)
		}
	}
}

func TestLogin_FailsIfThePasswordIsReplacedDuringTheCheck(t *testing.T) {
	s, _, _ := newAliceAndBob(t)
	// Replace bob's password while his login is computing the hash of the old one.
	replace := sync.OnceFunc(func() {
		must(t, s.SetUser(t.Context(), everybody, "bob", []string{"resetpass", ">new"}))
	})
	s.derive = func(password string, salt []byte, n int) ([]byte, error) {
		replace()
		return derive(password, salt, n)
	}
	if _, err := s.Authenticate("bob", "build"); err != ErrWrong {
		t.Errorf("Authenticate with the old password = %v, want ErrWrong", err)
	}
}

// Many clients log in concurrently from different addresses, as when a deployment starts its pods.
// They share one hash computation if the password is correct. If it is wrong, each address pays for
// its own hash and token.
func TestLogin_AddressesShareHashOnlyForCorrectPassword(t *testing.T) {
	const pods = 40
	users := "user shop on #" + hash(t, "right")
	for password, wantHashes := range map[string]int64{"right": 1, "guess": pods} {
		synctest.Test(t, func(t *testing.T) {
			s := NewUsers(types.Table(), false)
			// Allow 8 concurrent password checks, which is fewer than the number of pods.
			s.slots = make(chan struct{}, 8)
			var hashes atomic.Int64
			release := make(chan struct{})
			s.derive = func(password string, salt []byte, n int) ([]byte, error) {
				hashes.Add(1)
				<-release
				return derive(password, salt, n)
			}
			l := frozenLimiter(1)
			for i := range pods {
				// Installing a new revision between logins must not affect the sharing.
				must(t, s.Install(users, uint64(i+1)))
				go func() {
					addr := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
					_, err := s.Login(l, addr, "shop", password)
					// Each address has one token, so Take fails only if the login consumed it.
					limited := l.Take(addr) != nil
					if wrong := password != "right"; (err != nil) != wrong || limited != wrong {
						t.Errorf("Login(%q) = %v and consumed a token: %t, want a failure and a consumed token: %t",
							password, err, limited, wrong)
					}
				}()
				synctest.Wait()
			}
			close(release)
			synctest.Wait()
			if got := hashes.Load(); got != wantHashes {
				t.Errorf("%d logins with %q cost %d hashes, want %d", pods, password, got, wantHashes)
			}
		})
	}
}

func TestLogin_StaysCachedWhilePasswordIsValid(t *testing.T) {
	s, _, spent := newAliceAndBob(t)
	_, err := s.Authenticate("alice", "wonder")
	must(t, err)
	for _, step := range []struct {
		user, rule string
		logsIn     bool
	}{
		// The steps are cumulative. Each applies a rule to a user, and logsIn is whether alice can
		// then log in from the cache.
		{"bob", "off", true}, {"alice", "-set", true}, {"alice", "off", false},
		{"alice", "on", true}, {"alice", "resetpass", false},
	} {
		must(t, s.SetUser(t.Context(), everybody, step.user, []string{step.rule}))
		spent.Store(0)
		u, err := s.Authenticate("alice", "wonder")
		if (u == s.Find("alice")) != step.logsIn || (spent.Load() == 0) != step.logsIn {
			t.Errorf("after SetUser(%s, %s), Authenticate = %v and cost %d iterations, want a cached login: %t",
				step.user, step.rule, err, spent.Load(), step.logsIn)
		}
	}
}
