package certs

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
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

// The test runs Watch on a fake clock and follows its log through three phases: a certificate nears
// expiration, it is replaced one file at a time, and it is then replaced by one that has already
// expired.
func TestWatch_ReloadsChangedFilesAndWarnsOfExpiry(t *testing.T) {
	const day = 24 * time.Hour
	files := Files{Cert: filepath.Join(t.TempDir(), "cert.pem"), Key: filepath.Join(t.TempDir(), "key.pem")}
	synctest.Test(t, func(t *testing.T) {
		cert, key := newSelfSignedCert(t, warnBefore+time.Hour)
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
		// The warning period starts after one hour, so nothing is logged yet.
		wantLogAfter(30 * time.Minute)
		wantLogAfter(25*time.Hour, "expires soon", "expires soon") // once a day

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

		// An expired certificate is still loaded, but causes an immediate warning.
		old, oldKey := newSelfSignedCert(t, -time.Hour)
		writeFile(t, files.Cert, old)
		writeFile(t, files.Key, oldKey)
		wantLogAfter(reloadInterval, "TLS certificates reloaded", "has expired")
		cancel()
		watch.Wait()
	})
}
