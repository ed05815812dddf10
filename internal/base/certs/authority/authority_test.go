package authority

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/certs"
)

func open(t *testing.T, dir string, now time.Time) *Authority {
	t.Helper()
	a, err := Open(dir, now)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// connect performs a TLS handshake over a pipe and returns the errors from both ends.
func connect(t *testing.T, server, client *tls.Config) error {
	t.Helper()
	near, far := net.Pipe()
	defer near.Close()
	accepted := make(chan error, 1)
	go func() {
		defer far.Close()
		conn := tls.Server(far, server)
		_, err := io.WriteString(conn, "x")
		accepted <- err
	}()
	_, err := io.ReadFull(tls.Client(near, client), make([]byte, 1))
	near.Close()
	return errors.Join(err, <-accepted)
}

// load loads the certificate and key whose base name is pair. If ca is not empty, it names the CA
// file used to verify the other side.
func load(t *testing.T, dir, pair, ca string) *certs.Certificates {
	t.Helper()
	files := certs.Files{Cert: filepath.Join(dir, pair+".crt"), Key: filepath.Join(dir, pair+".key")}
	if ca != "" {
		files.ClientCA = filepath.Join(dir, ca)
	}
	c, err := certs.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The server's TLS configuration must accept each certificate for its intended use and reject it
// for any other.
func TestAuthority_CertificatesAreValidOnlyForTheirPurpose(t *testing.T) {
	dir := t.TempDir()
	a := open(t, dir, time.Now())
	if err := errors.Join(a.Node("db1", []string{"db1.example", "10.0.0.1"}), a.Node("db2", []string{"db2.example"}), a.Client("shop")); err != nil {
		t.Fatal(err)
	}
	// mutual returns the TLS configuration of a node that presents the given certificate and trusts
	// only the peer CA.
	mutual := func(pair string) *tls.Config {
		config, err := load(t, dir, pair, "db1/peers-ca.crt").Mutual()
		if err != nil {
			t.Fatal(err)
		}
		return config
	}
	if err := connect(t, mutual("db1/peer"), mutual("db2/peer")); err != nil {
		t.Errorf("handshake between two nodes returned %v, want nil", err)
	}
	// Client and server certificates come from the other CA, so they must not let anyone pose as a
	// node.
	for _, pair := range []string{"clients/shop", "db2/server"} {
		if err := connect(t, mutual("db1/peer"), mutual(pair)); err == nil {
			t.Errorf("%s was accepted as a peer certificate, want it rejected", pair)
		}
	}

	roots := x509.NewCertPool()
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("could not load ca.crt into the root pool (read error: %v)", err)
	}
	server := load(t, dir, "db1/server", "db1/clients-ca.crt").Config()
	user, err := tls.LoadX509KeyPair(filepath.Join(dir, "clients/shop.crt"), filepath.Join(dir, "clients/shop.key"))
	if err != nil {
		t.Fatal(err)
	}
	// The server certificate of db1 is valid for its own hosts and for loopback, but not for
	// another node's name.
	for host, good := range map[string]bool{"db1.example": true, "10.0.0.1": true, "127.0.0.1": true, "db2.example": false} {
		err := connect(t, server, &tls.Config{RootCAs: roots, ServerName: host, Certificates: []tls.Certificate{user}})
		if good != (err == nil) {
			t.Errorf("handshake with server name %s returned %v, want success = %v", host, err, good)
		}
	}
	if err := connect(t, server, &tls.Config{RootCAs: roots, ServerName: "db1.example"}); err == nil {
		t.Error("a client without a certificate was accepted, want it rejected")
	}
}

func TestAuthority_ReplacesOnlyExpiringOrInvalidCertificates(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	// renewed runs Renew as if the current time were now, and returns the files that it replaced.
	renewed := func(now time.Time, within time.Duration) (files []string) {
		t.Helper()
		all, err := open(t, dir, now).Renew(within)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range all {
			if c.New {
				files = append(files, filepath.ToSlash(c.File))
			}
		}
		return files
	}
	if err := open(t, dir, now).Node("db1", []string{"a", "10.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	// Move to 10 days before expiry. A 9-day window must renew nothing, and an 11-day window both
	// certificates.
	later := now.Add(lifetime - 10*day)
	if got := renewed(later, 9*day); got != nil {
		t.Errorf("Renew(9 days) with 10 days left replaced %v, want none", got)
	}
	both := []string{"db1/peer.crt", "db1/server.crt"}
	if got := renewed(later, 11*day); !slices.Equal(got, both) {
		t.Errorf("Renew(11 days) with 10 days left replaced %v, want %v", got, both)
	}
	if cert, err := parse(filepath.Join(dir, "db1/server.crt")); err != nil || !slices.Equal(hostsOf(cert), []string{"a", "localhost", "10.0.0.1", "127.0.0.1", "::1"}) {
		t.Errorf("the renewed certificate has the hosts %v (error %v), want the original hosts", hostsOf(cert), err)
	}

	// Simulate a crash between writing a key and writing its certificate. The rename leaves
	// server.crt with the wrong key and peer.crt with none, so both must be replaced even though
	// they are not expiring.
	if err := os.Rename(filepath.Join(dir, "db1/peer.key"), filepath.Join(dir, "db1/server.key")); err != nil {
		t.Fatal(err)
	}
	if got := renewed(later.Add(time.Hour), 0); !slices.Equal(got, both) {
		t.Errorf("with one mismatched and one missing key, Renew replaced %v, want %v", got, both)
	}

	// A certificate is reissued only when its hosts change.
	again := open(t, dir, later.Add(2*time.Hour))
	for _, hosts := range [][]string{{"a", "10.0.0.1"}, {"b"}} {
		if err := again.Node("db1", hosts); err != nil {
			t.Fatal(err)
		}
	}
	if cert, err := parse(filepath.Join(dir, "db1/peer.crt")); err != nil || !slices.Equal(hostsOf(cert), []string{"b"}) {
		t.Errorf("the peer certificate has the hosts %v (error %v), want only b", hostsOf(cert), err)
	}
}

func TestAuthority_ACAIsNeverReplaced(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	a := open(t, dir, now)
	if err := a.Node("db1", nil); err != nil {
		t.Fatal(err)
	}
	// An expired CA must cause an error instead of being replaced.
	late := open(t, dir, now.Add(caLifetime+day))
	if err := late.Node("db2", nil); err == nil || !strings.Contains(err.Error(), "has expired") {
		t.Errorf("Node() with an expired CA returned %v, want an error that reports the expiry", err)
	}
	// The same goes for a CA whose key is missing, because a new CA would invalidate the
	// certificates that are already in use.
	if err := os.Remove(filepath.Join(dir, "ca.key")); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, now); err == nil || !strings.Contains(err.Error(), "ca.key") {
		t.Errorf("Open() without the CA's key returned %v, want an error that names ca.key", err)
	}
	if after, err := os.ReadFile(filepath.Join(dir, "ca.crt")); err != nil || string(after) != string(before) {
		t.Error("Open() changed ca.crt when its key was missing, want it left untouched")
	}
}

func TestAuthority_RejectsInvalidNames(t *testing.T) {
	a := open(t, t.TempDir(), time.Now())
	// A name must be a single path element that starts with a letter or digit. "clients" is
	// reserved for the directory of client certificates.
	for _, name := range []string{"", "../x", "a/b", "clients", ".", "-x"} {
		if a.Node(name, nil) == nil {
			t.Errorf("Node(%q) succeeded, want an error", name)
		}
	}
	if a.Client("../x") == nil {
		t.Error(`Client("../x") succeeded, want an error`)
	}
}
