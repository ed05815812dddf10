//go:build integration || long

package app_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests logins, permissions and TLS on a router, a proxy in front of a cluster. The
// router fetches its users from a real node and enforces their permissions itself.
//
// startRealRouter starts a router for the given node addresses and waits until it is ready, while
// launch starts one without waiting. Both accept functions that change the router's settings, in
// which Front holds the settings for its own clients. On a connection from dial, c.Want(reply,
// command) sends a command and checks its reply, where "+" marks a status and "-" an error. c.Next
// returns the next reply as text, and c.WantClosed waits for the router to close the connection.

// usersFile writes a users file and returns its path. User "default" may read all keys, "app" may
// write keys that start with "app:", and "ops" may do everything. All three have the password
// "secret".
func usersFile(t testing.TB) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.acl")
	writeUsers(t, path, "default", "app", "ops")
	return path
}

// writeUsers writes a users file that contains only the named users, with the permissions described
// for usersFile.
func writeUsers(t testing.TB, path string, names ...string) {
	t.Helper()
	hash, err := auth.HashIterations("secret", 10_000)
	if err != nil {
		t.Fatal(err)
	}
	roles := map[string]string{"default": authtest.Reader(""), "app": authtest.Writer("app:"), "ops": authtest.Admin}
	var text strings.Builder
	for _, name := range names {
		fmt.Fprintf(&text, "user %s on %s #%s\n", name, roles[name], hash)
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}

// startSecuredRouter starts a node with the given users file, and a router that logs in to the node
// as "ops".
func startSecuredRouter(t *testing.T, users string, change ...func(*config.Router)) (*testRouter, *vegadb.Node) {
	t.Helper()
	node := vegadbtest.Start(t, func(c *vegadb.Config) { c.UsersFile = users })
	return startRealRouter(t, []string{node.Addr()}, append(change, loggingInAs(t, "ops", "secret"))...), node
}

// loggingInAs returns a settings change that makes the router log in to the cluster as user.
func loggingInAs(t *testing.T, user, password string) func(*config.Router) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(s *config.Router) { s.ClusterUser, s.ClusterPasswordFile = user, file }
}

func TestAuth_RouterDeniesTheCommandsThatItsNodeHasDisabled(t *testing.T) {
	node := vegadbtest.Start(t, func(c *vegadb.Config) { c.DisabledCommands = "keys,flushdb,monitor,publish,subscribe" })
	c := startRealRouter(t, []string{node.Addr()}).dial()
	c.Want("+OK", "SET k v")
	for _, command := range []string{"keys *", "flushdb", "monitor", "publish news hello", "subscribe news"} {
		name, _, _ := strings.Cut(command, " ")
		c.Want("-NOPERM User default has no permissions to run the '"+name+"' command", command)
	}
	c.Want("v", "GET k")
}

func TestAuth_UsersMayDoWhatTheirRulesAllow(t *testing.T) {
	r, _ := startSecuredRouter(t, usersFile(t))
	c := r.dial()
	c.Want("+OK", "AUTH ops secret")
	// The administrator may write any key, but ACL LOAD needs a node's users file.
	c.Want("+OK", "MSET app:1 x other y")
	c.Want("-ERR a router does not support this command: connect to a node", "ACL LOAD")
	c = r.dial()
	c.Want("-NOAUTH Authentication required.", "GET k")
	// AUTH with only a password logs in as "default", who may read but not write. This wrong guess
	// is the one failure that is counted at the end.
	c.Want("-WRONGPASS invalid username-password pair or user is disabled.", "AUTH wrong")
	c.Want("+OK", "AUTH secret")
	c.Want("y", "GET other")
	c.Want("-NOPERM User default has no permissions to run the 'set' command", "SET other 1")
	c.Want("-NOPERM User default has no permissions to run the 'config|get' command", "CONFIG GET addr")
	c.Want("+OK", "AUTH app secret")
	// User "app" is confined to its prefix, even if only one of a command's keys is outside it.
	c.Want("+OK", "SET app:2 1")
	c.Want(`-NOPERM No permissions to access a key (user app may not run 'get' on the key "other")`, "GET other")
	c.Want(`-NOPERM No permissions to access a key (user app may not run 'mget' on the key "other")`,
		"MGET app:1 other")
	c.Want("-NOPERM User app has no permissions to run the 'flushall' command", "FLUSHALL")
	c.Send("KEYS *")
	if got := c.Next(); !strings.Contains(got, "app:1") || strings.Contains(got, "other") {
		t.Errorf("KEYS * = %q, want only keys that start with app:", got)
	}
	// RESET logs the connection out, and HELLO can log it in again.
	c.Want("+RESET", "RESET")
	c.Want("-NOAUTH Authentication required.", "GET k")
	c.Send("HELLO 3 AUTH ops secret SETNAME me")
	if got := c.Next(); !strings.Contains(got, "proto 3") {
		t.Errorf("HELLO 3 = %q, want a reply with proto 3", got)
	}
	c.Want("+OK", "FLUSHALL")
	c.Want("me", "CLIENT GETNAME")
	if n := r.Server().Stats.Snapshot().AuthFailures; n != 1 {
		t.Errorf("AuthFailures = %d, want 1", n)
	}
}

func TestAuth_NativeUsersMayDoWhatTheirRulesAllow(t *testing.T) {
	r, _ := startSecuredRouter(t, usersFile(t))
	open := func(name, password string) (*client.Client, error) {
		return client.Open(t.Context(), client.Options{Addresses: []string{r.Addr()}, Username: name, Password: password})
	}
	if _, err := open("", ""); err == nil {
		t.Error("Open() without credentials succeeded, want an error")
	}
	if _, err := open("app", "wrong"); err == nil {
		t.Error("Open() with a wrong password succeeded, want an error")
	}
	ops, err := open("ops", "secret")
	if err != nil {
		t.Fatal(err)
	}
	defer ops.Close()
	for _, key := range []string{"app:1", "app:2", "other"} {
		if _, err := ops.Put(t.Context(), key, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	app, err := open("app", "secret")
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	status := func(err error) string {
		if e, ok := err.(*client.Error); ok {
			return e.Status.String()
		}
		return fmt.Sprint(err)
	}
	_, err = app.Get(t.Context(), "other")
	if got := status(err); got != "PERMISSION_DENIED" {
		t.Errorf("Get() of a key outside the user's prefix = %s, want PERMISSION_DENIED", got)
	}
	results, err := app.GetBatch(t.Context(), []string{"app:1", "other", "app:none"})
	if err != nil || status(results[0].Err()) != "<nil>" || status(results[1].Err()) != "PERMISSION_DENIED" || status(results[2].Err()) != "NOT_FOUND" {
		t.Errorf("GetBatch: error %v, results %+v; want OK, PERMISSION_DENIED and NOT_FOUND", err, results)
	}
	found := 0
	for e, err := range app.Scan(t.Context()) {
		if err != nil || !strings.HasPrefix(e.Key, "app:") || string(e.Value) != "v" {
			t.Errorf("Scan() yielded error %v, key %q; want only app: keys with their values", err, e.Key)
		}
		found++
	}
	if found != 2 {
		t.Errorf("Scan() returned %d keys, want 2", found)
	}
	if got := status(app.FlushAll(t.Context())); got != "PERMISSION_DENIED" {
		t.Errorf("Flush() = %s, want PERMISSION_DENIED", got)
	}
	_, err = app.DoRaw(t.Context(), [][]byte{[]byte("GET"), []byte("other")}, true, 2)
	if got := status(err); got != "PERMISSION_DENIED" {
		t.Errorf("DoRaw(GET other) = %s, want PERMISSION_DENIED", got)
	}
	// Functions are shared by all users, so user "app" must not be able to delete them.
	for _, command := range []string{"FUNCTION FLUSH", "FUNCTION DELETE all"} {
		reply, err := app.DoRaw(t.Context(), bytes.Fields([]byte(command)), false, 2)
		if status(err) != "PERMISSION_DENIED" {
			t.Errorf("%s = %q, %v; want PERMISSION_DENIED", command, reply, err)
		}
	}
}

// A router must reply LOADING for as long as it cannot read the cluster's users, which requires
// logging in as an administrator. It must also close the connections of removed users, and resume
// serving when its own permissions are restored.
func TestAuth_RouterServesOnlyWhenItCanReadClusterUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		path := usersFile(t)
		r, node := startSecuredRouter(t, path)
		reload := func() {
			t.Helper()
			if err := node.Reload(); err != nil {
				t.Fatal(err)
			}
		}
		wantLoading := func(r *testRouter) {
			t.Helper()
			for _, login := range []string{"AUTH ops secret", "HELLO 3"} {
				c := r.dial()
				c.Want("-LOADING "+auth.ErrLoading.Text, "GET k")
				c.Send(login)
				c.WantClosed()
			}
			if r.State().Ready {
				t.Error("State().Ready = true, want false while the router cannot read the users")
			}
		}
		// Neither a router without credentials nor one that logs in as an ordinary user can read
		// the users.
		wantLoading(launch(t, app.RouterOptions{}, node.Addr(), nil))
		wantLoading(launch(t, app.RouterOptions{}, node.Addr(), []func(*config.Router){loggingInAs(t, "app", "secret")}))

		c := r.dial()
		c.Want("+OK", "AUTH app secret")
		writeUsers(t, path, "ops")
		reload()
		c.WantClosed()

		c = r.dial()
		c.Want("+OK", "AUTH ops secret")
		// Take the ACL commands away from the router's own user. The router must disconnect its
		// clients and stop serving until they are restored.
		if err := os.WriteFile(path, []byte("user ops on >secret ~* +@all -acl"), 0o600); err != nil {
			t.Fatal(err)
		}
		reload()
		c.WantClosed()
		wantLoading(r)

		writeUsers(t, path, "ops")
		reload()
		r.eventually("the router serves again", func() bool { return r.State().Ready })
		r.dial().Want("+OK", "AUTH ops secret")
	})
}

func TestAuth_FailedLoginsAreLimited(t *testing.T) {
	r, _ := startSecuredRouter(t, usersFile(t), func(s *config.Router) { s.Front.AuthFailuresPerMinute = 2 })
	c := r.dial()
	// Repeating the same wrong password counts as a single failure.
	for range 5 {
		r.dial().Want("-WRONGPASS invalid username-password pair or user is disabled.", "AUTH a")
	}
	// A different password is the second failure and reaches the limit, after which even the
	// correct password is rejected.
	c.Want("-WRONGPASS invalid username-password pair or user is disabled.", "AUTH b")
	c.Send("AUTH secret")
	if got := c.Next(); !strings.Contains(got, "too many failed logins") {
		t.Errorf("AUTH = %q, want \"too many failed logins\"", got)
	}
	if n := r.Server().Stats.Snapshot().AuthLockouts; n != 1 {
		t.Errorf("AuthLockouts = %d, want 1", n)
	}
}

// selfSignedCert creates a self-signed certificate for 127.0.0.1 and returns the paths of the
// certificate and key files.
func selfSignedCert(t testing.TB) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert = filepath.Join(dir, "cert.pem")
	key = filepath.Join(dir, "key.pem")
	for path, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "PRIVATE KEY", Bytes: secret}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cert, key
}

// tlsConfigTrusting returns a client TLS configuration that trusts the certificate in the file
// cert.
func tlsConfigTrusting(t testing.TB, cert string) *tls.Config {
	t.Helper()
	text, err := os.ReadFile(cert)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: pool}
}

// This is a typical multi-machine setup, with TLS and authentication both between the client and
// the router and between the router and the node.
func TestAuth_WorksWithTLSOnBothSides(t *testing.T) {
	nodeCert, nodeKey := selfSignedCert(t)
	frontCert, frontKey := selfSignedCert(t)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret\nnot this line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := vegadbtest.Start(t, func(c *vegadb.Config) {
		c.UsersFile = usersFile(t)
		c.TLSCert = nodeCert
		c.TLSKey = nodeKey
		// The router also presents frontCert as its client certificate.
		c.TLSClientCA = frontCert
	})
	r := startRealRouter(t, []string{node.Addr()}, func(s *config.Router) {
		s.ClusterUser = "ops"
		s.ClusterPasswordFile = password
		s.ClusterTLSCA = nodeCert
		s.ClusterTLSCert = frontCert
		s.ClusterTLSKey = frontKey
		s.Front.TLSCert = frontCert
		s.Front.TLSKey = frontKey
	})
	c, err := client.Open(t.Context(), client.Options{
		Addresses: []string{r.Addr()}, Username: "app", Password: "secret", TLS: tlsConfigTrusting(t, frontCert),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(t.Context(), "app:k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	config := tlsConfigTrusting(t, frontCert)
	conn, err := tls.Dial("tcp", r.Addr(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	peer := resptest.New(t, orderedConn{conn})
	peer.Want("+OK", "AUTH app secret")
	peer.Want("v", "GET app:k")
	// A client that does not use TLS is disconnected.
	plain := r.dial()
	plain.Send("PING")
	plain.WantClosed()
	if err := r.Reload(); err != nil {
		t.Error(err)
	}
}

func TestAuth_InvalidRouterSettingsAreRejected(t *testing.T) {
	// The file's first line is empty, so it is neither a valid password file nor valid PEM. The
	// path empty+"x" does not exist.
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, []byte("\nsecret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		change func(*config.Router)
		want   string
	}{
		"no password file": {func(s *config.Router) { s.ClusterUser, s.ClusterPasswordFile = "u", empty+"x" },
			"cluster-password-file"},
		"empty password": {func(s *config.Router) { s.ClusterUser, s.ClusterPasswordFile = "u", empty }, "empty"},
		"no CA":          {func(s *config.Router) { s.ClusterTLSCA = empty + "x" }, "cluster-tls-ca"},
		"empty CA file":  {func(s *config.Router) { s.ClusterTLSCA = empty }, "no PEM certificate"},
		"no certificate": {func(s *config.Router) {
			s.ClusterTLS, s.ClusterTLSCert, s.ClusterTLSKey = true, empty, empty
		}, "cluster-tls-cert"},
		"bad server cert":   {func(s *config.Router) { s.Front.TLSCert, s.Front.TLSKey = empty, empty }, "certificate"},
		"port in use":       {func(s *config.Router) { s.Front.Addr = usedPort(t) }, "--addr"},
		"admin port in use": {func(s *config.Router) { s.Front.AdminAddr = usedPort(t) }, "--admin-addr"},
		"no cluster":        {func(s *config.Router) { s.Cluster = "" }, "--cluster"},
	} {
		s := config.DefaultRouter()
		s.Front.Addr = "127.0.0.1:0"
		s.Front.AdminAddr = ""
		s.Cluster = "127.0.0.1:1"
		tc.change(&s)
		r, err := app.StartRouter(app.RouterOptions{Settings: s})
		if err == nil {
			r.Close(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: StartRouter() error = %v, want one that contains %q and omits the password",
				name, err, tc.want)
		}
	}
}

// usedPort returns an address that stays in use until the test ends.
func usedPort(t testing.TB) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
}
