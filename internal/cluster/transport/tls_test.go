package transport

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run the transport over mutual TLS, in which each side must present a certificate
// signed by the cluster's CA.
//
// startNode(t, b, n, options...) starts a real transport for node n on a loopback port, and
// registers it in the address book b. sendUntilReceived resends a one-way message until it arrives.
// CallNode opens a new connection for every request, so the tests use it to force a fresh TLS
// handshake; its arguments 1 and nil are an arbitrary request kind and an empty body. z.calls and
// z.snapshots install node z's handlers, and pattern is an endless reader.

// authority is a certificate authority for tests.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "a test's CA"}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &authority{cert, key}
}

// issue writes a node's certificate, key and CA file to dir. The certificate contains no host names
// or IP addresses.
func (a *authority) issue(t *testing.T, dir string, usages ...x509.ExtKeyUsage) certs.Files {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: "node"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: usages,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	files := certs.Files{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem"), ClientCA: filepath.Join(dir, "ca.pem")}
	for name, block := range map[string]*pem.Block{
		files.Cert: {Type: "CERTIFICATE", Bytes: der}, files.Key: {Type: "EC PRIVATE KEY", Bytes: keyDER},
		files.ClientCA: {Type: "CERTIFICATE", Bytes: a.cert.Raw},
	} {
		if err := os.WriteFile(name, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

var bothUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

func loadCerts(t *testing.T, files certs.Files) *certs.Certificates {
	t.Helper()
	c, err := certs.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func withTLS(c *certs.Certificates) func(*Options) {
	return func(o *Options) {
		var err error
		if o.TLS, err = c.Mutual(); err != nil {
			panic(err)
		}
	}
}

func TestTLS_EverythingWorksOverTLS(t *testing.T) {
	ca := newAuthority(t)
	b := newAddrBook()
	a := startNode(t, b, 1, withTLS(loadCerts(t, ca.issue(t, t.TempDir(), bothUsages...))))
	// A certificate without extended key usages is valid for both clients and servers.
	z := startNode(t, b, 2, withTLS(loadCerts(t, ca.issue(t, t.TempDir()))))
	sendUntilReceived(t, a, z, "hello")
	sendUntilReceived(t, z, a, "hello")
	z.calls(func(_ context.Context, _ ring.NodeID, _ uint8, body []byte) ([]byte, error) { return body, nil })
	if reply, err := a.CallNode(t.Context(), z.id, 1, []byte("echo")); err != nil || string(reply) != "echo" {
		t.Errorf("CallNode() = %q, %v, want the request echoed back", reply, err)
	}
	const size = 3<<20 + 5
	var got int64
	z.snapshots(func(_ context.Context, _ ring.NodeID, _ []byte, _ int64, body io.Reader) (err error) {
		got, err = io.Copy(io.Discard, body)
		return err
	})
	if err := a.SendSnapshot(t.Context(), z.id, []byte("h"), size, io.LimitReader(&pattern{}, size), nil); err != nil || got != size {
		t.Errorf("snapshot: received %d bytes with error %v, want %d bytes", got, err, size)
	}
	// The Handler's error must reach a sender that is still writing an endless body.
	z.snapshots(func(context.Context, ring.NodeID, []byte, int64, io.Reader) error { return io.ErrShortBuffer })
	if err := a.SendSnapshot(t.Context(), z.id, nil, -1, &pattern{}, nil); err == nil || !strings.Contains(err.Error(), "short buffer") {
		t.Errorf("SendSnapshot() to a Handler that fails early = %v, want the Handler's error", err)
	}
}

func TestTLS_UntrustedNodesAreRejectedInBothDirections(t *testing.T) {
	ca := newAuthority(t)
	b := newAddrBook()
	z := startNode(t, b, 2, withTLS(loadCerts(t, ca.issue(t, t.TempDir(), bothUsages...))))
	foreign := newAuthority(t).issue(t, t.TempDir(), bothUsages...)
	halfForeign := foreign
	halfForeign.ClientCA = ca.issue(t, t.TempDir()).ClientCA // trusts z, but z does not trust it
	for name, change := range map[string]func(*Options){
		"foreign":                    withTLS(loadCerts(t, foreign)),
		"foreign, but trusts our CA": withTLS(loadCerts(t, halfForeign)),
		"client-only certificate":    withTLS(loadCerts(t, ca.issue(t, t.TempDir(), x509.ExtKeyUsageClientAuth))),
		"server-only certificate":    withTLS(loadCerts(t, ca.issue(t, t.TempDir(), x509.ExtKeyUsageServerAuth))),
		"plain":                      func(*Options) {},
		"no certificate": func(o *Options) {
			o.TLS = &tls.Config{InsecureSkipVerify: true, ClientAuth: tls.RequireAndVerifyClientCert}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := startNode(t, b, 1, change)
			if _, err := a.CallNode(t.Context(), z.id, 1, nil); err == nil ||
				(!strings.Contains(err.Error(), "TLS") && !strings.Contains(err.Error(), "tls")) {
				t.Errorf("CallNode() from the untrusted node = %v, want a TLS error", err)
			}
			if _, err := z.CallNode(t.Context(), a.id, 1, nil); err == nil ||
				(!strings.Contains(err.Error(), "TLS") && !strings.Contains(err.Error(), "tls")) {
				t.Errorf("CallNode() to the untrusted node = %v, want a TLS error", err)
			}
		})
	}
	if z.all() != "" {
		t.Errorf("the Handler was called for untrusted nodes:\n%s", z.all())
	}
}

// Two nodes switch to a new CA, one after the other. A reload affects new connections but leaves
// open ones alone, and a failed reload keeps the previous certificates in use.
func TestTLS_CertificatesAndCAReloadWithoutARestart(t *testing.T) {
	old := newAuthority(t)
	next := newAuthority(t)
	b := newAddrBook()
	dirA := t.TempDir()
	dirZ := t.TempDir()
	certsA := loadCerts(t, old.issue(t, dirA, bothUsages...))
	certsZ := loadCerts(t, old.issue(t, dirZ, bothUsages...))
	a := startNode(t, b, 1, withTLS(certsA))
	z := startNode(t, b, 2, withTLS(certsZ))
	sendUntilReceived(t, a, z, "before")

	// Switch only z to the new CA. New connections must fail, while the open one keeps working.
	next.issue(t, dirZ, bothUsages...)
	if err := certsZ.Reload(); err != nil {
		t.Fatal(err)
	}
	if _, err := a.CallNode(t.Context(), z.id, 1, nil); err == nil {
		t.Error("CallNode() succeeded although only one node has switched to the new CA, want an error")
	}
	sendUntilReceived(t, a, z, "the open connection stays")
	// Switch a as well, after which new connections must succeed again.
	next.issue(t, dirA, bothUsages...)
	if err := certsA.Reload(); err != nil {
		t.Fatal(err)
	}
	z.calls(func(context.Context, ring.NodeID, uint8, []byte) ([]byte, error) { return nil, nil })
	if _, err := a.CallNode(t.Context(), z.id, 1, nil); err != nil {
		t.Errorf("CallNode() after both nodes reloaded = %v, want nil", err)
	}

	// Corrupt a's CA file. The reload must fail and leave the working certificates in place.
	if err := os.WriteFile(filepath.Join(dirA, "ca.pem"), []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := certsA.Reload(); err == nil || !strings.Contains(err.Error(), "ca.pem") {
		t.Errorf("Reload() with no certificate in the CA file = %v, want an error that names ca.pem", err)
	}
	if _, err := a.CallNode(t.Context(), z.id, 1, nil); err != nil {
		t.Errorf("CallNode() after a failed reload = %v, want nil", err)
	}
}

func TestTLS_ConfigurationMustBeMutual(t *testing.T) {
	files := newAuthority(t).issue(t, t.TempDir())
	files.ClientCA = ""
	own := loadCerts(t, files)
	if _, err := own.Mutual(); err == nil || !strings.Contains(err.Error(), "CA") {
		t.Errorf("Mutual() without a CA = %v, want an error that mentions the CA", err)
	}
	_, err := New(Options{Node: nodeID(1), Boot: 1, Listen: "127.0.0.1:0", Handler: handler{&recorder{}},
		Resolve: newAddrBook().resolve, TLS: own.Config()})
	if err == nil || !strings.Contains(err.Error(), "both sides") {
		t.Errorf("New() with a server-only TLS configuration = %v, want an error that requires mutual TLS", err)
	}
}

func TestTLS_SlowHandshakeTimesOut(t *testing.T) {
	ca := newAuthority(t)
	z := startNode(t, newAddrBook(), 2, withTLS(loadCerts(t, ca.issue(t, t.TempDir()))), withLimits(func(l *Limits) {
		l.Handshake = 50 * time.Millisecond
	}))
	c := dialRaw(t, z.Addr())
	// Send the first bytes of a TLS handshake record and then stall. The node must close the
	// connection.
	c.Write([]byte{0x16, 3, 1})
	if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Error(err)
	}
}

// Health checks and port scanners connect and disconnect without sending anything. That must not be
// logged as a failed handshake.
func TestTLS_ProbeIsNotLogged(t *testing.T) {
	node := startNode(t, newAddrBook(), 1, withTLS(loadCerts(t, newAuthority(t).issue(t, t.TempDir(), bothUsages...))))
	handshakes := func() int {
		node.Transport.mu.Lock()
		defer node.Transport.mu.Unlock()
		return len(node.handshakes)
	}
	for _, linger := range []int{-1, 0} { // a linger of 0 closes the connection with a reset
		probe, err := net.Dial("tcp", node.Addr())
		if err != nil {
			t.Fatal(err)
		}
		suite.Eventually(t, "the probe to be accepted", func() bool { return handshakes() == 1 })
		probe.(*net.TCPConn).SetLinger(linger)
		probe.Close()
		suite.Eventually(t, "the probe to be closed", func() bool { return handshakes() == 0 })
	}
	node.Close()
	if log := node.logs.String(); strings.Contains(log, "peer port") {
		t.Errorf("a probe was logged, want no log message:\n%s", log)
	}
}
