package certs

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// newSelfSignedCert returns a self-signed certificate that expires after lifetime, and its key, in
// PEM format.
func newSelfSignedCert(t *testing.T, lifetime time.Duration) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now(),
		NotAfter: time.Now().Add(lifetime)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
}

func writeFile(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// logBuffer collects log output. It is safe for the test to read it while Watch is writing.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// take returns the text written since the previous call.
func (b *logBuffer) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

// The test runs Watch on a fake clock and follows its log while a certificate is replaced one file at
// a time, and is then replaced by one that has already expired.
func TestWatch_ReloadsChangedFiles(t *testing.T) {
	const day = 24 * time.Hour
	files := Files{Cert: filepath.Join(t.TempDir(), "cert.pem"), Key: filepath.Join(t.TempDir(), "key.pem")}
	synctest.Test(t, func(t *testing.T) {
		cert, key := newSelfSignedCert(t, day)
		writeFile(t, files.Cert, cert)
		writeFile(t, files.Key, key)
		c, err := Load(files)
		if err != nil {
			t.Fatal(err)
		}
		log := &logBuffer{}
		ctx, cancel := context.WithCancel(t.Context())
		var watch sync.WaitGroup
		watch.Go(func() { c.Watch(ctx, slog.New(slog.NewTextHandler(log, nil))) })
		// wantLogAfter advances the clock by wait, and checks that exactly the given messages were
		// logged in that time.
		wantLogAfter := func(wait time.Duration, messages ...string) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			got := strings.Split(strings.TrimSpace(log.take()), "\n")
			if len(messages) == 0 && got[0] == "" {
				return
			}
			if !slices.EqualFunc(got, messages, strings.Contains) {
				t.Errorf("logged %q, want messages containing %q", got, messages)
			}
		}
		wantLogAfter(30 * time.Minute)

		// Replace only the certificate, so that it does not match the key. The error must be logged
		// once, however long the mismatch lasts.
		newCert, newKey := newSelfSignedCert(t, 90*day)
		writeFile(t, files.Cert, newCert)
		wantLogAfter(reloadInterval) // no error yet, since the key may be written next
		wantLogAfter(10*reloadInterval, "still using the previous certificates")
		writeFile(t, files.Key, newKey)
		wantLogAfter(reloadInterval, "TLS certificates reloaded")
		if left := time.Until(c.Expires()); left < 89*day {
			t.Errorf("after the reload, the certificate expires in %v, want about 90 days", left)
		}

		// An expired certificate is still loaded.
		old, oldKey := newSelfSignedCert(t, -time.Hour)
		writeFile(t, files.Cert, old)
		writeFile(t, files.Key, oldKey)
		wantLogAfter(reloadInterval, "TLS certificates reloaded")
		cancel()
		watch.Wait()
	})
}

func TestExpiries_CountOnlyTheCAsThatAreNeeded(t *testing.T) {
	const day = 24 * time.Hour
	dir := t.TempDir()
	files := Files{Cert: filepath.Join(dir, "own"), Key: filepath.Join(dir, "key"), ClientCA: filepath.Join(dir, "ca")}
	own, key := newSelfSignedCert(t, 90*day)
	retired, _ := newSelfSignedCert(t, -day)
	old, _ := newSelfSignedCert(t, 5*day)
	current, _ := newSelfSignedCert(t, 50*day)
	writeFile(t, files.Cert, own)
	writeFile(t, files.Key, key)
	writeFile(t, files.ClientCA, slices.Concat(retired, old, current))
	c, err := Load(files)
	if err != nil {
		t.Fatal(err)
	}
	want := func(file int, left time.Duration) {
		t.Helper()
		if e := c.Expiries()[file]; time.Until(e.At).Round(day) != left {
			t.Errorf("%s expires at %v, want in %v", e.File, e.At, left)
		}
	}
	want(0, 90*day)
	want(1, 50*day)
	// The old CA counts once it has verified a connection.
	state := tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{parseAll(old)}}
	if err := c.Dialing("").VerifyConnection(state); err != nil {
		t.Fatal(err)
	}
	want(1, 5*day)
	// An intermediate CA in the certificate file always counts.
	writeFile(t, files.Cert, slices.Concat(own, retired))
	if err := c.Reload(); err != nil {
		t.Fatal(err)
	}
	want(0, -day)
}
