package auth

import (
	"net/netip"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/types"
)

// newTestManager returns a Manager for an in-memory server that uses cheap SHA-256 password hashes.
// If configure is not nil, it is called first to adjust the settings.
func newTestManager(t testing.TB, fs vfs.FS, configure func(*config.Server)) *Manager {
	t.Helper()
	settings := &config.Server{ACLPasswordHash: config.HashSHA256, InMemory: true}
	if configure != nil {
		configure(settings)
	}
	s, err := NewManager(types.Table(), fs, settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The server starts with requirepass, and a client then clears the password. This must not open the
// server to remote clients unless allow-no-auth is set. A loopback client is admitted either way,
// so WithoutPassword must return the default user for its address.
func TestDefault_ClearedPasswordDoesNotAdmitRemoteClients(t *testing.T) {
	local := netip.MustParseAddr("::ffff:127.0.0.1")
	remote := netip.MustParseAddr("192.0.2.1")
	for _, allowed := range []bool{false, true} {
		s := newTestManager(t, nil, func(c *config.Server) { c.RequirePass, c.AllowNoAuth = "a", allowed })
		// Clear the password as CONFIG SET requirepass "" would. everybody is an unrestricted user.
		must(t, s.RequirePass(t.Context(), everybody, ""))
		_, err := s.Login(nil, remote, DefaultName, "any")
		if s.WithoutPassword(local, DefaultName) == nil || (err == nil) != allowed {
			t.Errorf("with allow-no-auth=%v, remote Login = %v, want remote logins only with allow-no-auth "+
				"and local logins always", allowed, err)
		}
	}
}

// Checking a login must cost one PBKDF2 derivation, however many passwords the user has. The rules
// add "a" twice, add and then remove "b", add "c", and add "p" by its SHA-256 hash, which leaves
// three passwords.
//
// A dialect is an ACL rule parser with a given hashing cost, and edit("u", nil, rules) builds a new
// user named u. The cost method returns the PBKDF2 iterations needed to check a guess against all
// of the user's passwords, so it must equal the iterations of a single hash.
func TestPasswords_ShareOneDerivationPerUser(t *testing.T) {
	d := dialect{commands: testTable, iterations: minIterations}
	u, err := d.edit("u", nil, []string{">a", ">b", ">a", ">c", "<b", "#" + hashOfP})
	if err != nil || len(u.passwords) != 3 || u.passwords.cost() != minIterations {
		t.Fatalf("edit() = %v, %v, want a user with 3 passwords at the minimum cost", u, err)
	}
	// Each password maps to the number of stored hashes that it must match.
	for password, want := range map[string]int{"a": 1, "b": 0, "c": 1, "p": 1} {
		if got := len(u.passwords.matching(password, derive)); got != want {
			t.Errorf("password %q matches %d hashes, want %d", password, got, want)
		}
	}
	// The low iteration count is only for tests. The default settings must use the full count.
	s := newTestManager(t, nil, func(c *config.Server) { *c = config.Default() })
	if s.clientDialect().iterations != iterations {
		t.Error("the default settings do not hash new passwords with the full number of PBKDF2 iterations")
	}
}

func TestLoad_RejectsACopyThatSystemdMadeAtStartup(t *testing.T) {
	for dir, want := range map[string]error{"": nil, "other": nil, ".": errCopiedFile} {
		fs := vfs.NewMem()
		writeFile(t, fs, "users.acl", opsWith("a"))
		s := newTestManager(t, fs, func(c *config.Server) {
			c.UsersFile = "users.acl"
			c.CredentialsDir = dir
		})
		if err := s.Load(t.Context(), everybody); err != want {
			t.Errorf("with credentials in %q, Load() = %v, want %v", dir, err, want)
		}
	}
}
