package certs

import (
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
)

func TestReadPool_KeepsEveryCertificateOrNamesTheLine(t *testing.T) {
	first, key := newSelfSignedCert(t, time.Hour)
	second, _ := newSelfSignedCert(t, time.Hour)
	bundle := string(first) + string(second)
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(bundle))
	path := filepath.Join(t.TempDir(), "ca.pem")
	forms := savedas.Ordinary(bundle)
	forms["joined"] = "\uFEFF" + string(first) + "\uFEFF" + string(second)
	forms["with a comment"] = "#-----BEGIN CERTIFICATE-----\n" + bundle
	for form, text := range forms {
		writeFile(t, path, []byte(text))
		if got, err := ReadPool(path); err != nil || !got.Equal(want) {
			t.Errorf("%s: ReadPool returned %v, want both certificates", form, err)
		}
	}
	for form, text := range savedas.Ordinary(string(first) + string(key)) {
		writeFile(t, path, []byte(text))
		if _, err := Load(Files{Cert: path, Key: path, ClientCA: path}); err != nil {
			t.Errorf("%s: Load: %v", form, err)
		}
	}
	for form, text := range map[string]string{
		"indented":             " " + bundle,
		"without a line break": strings.TrimSpace(string(first)) + bundle,
		"truncated":            string(first[:100]) + "\n" + bundle,
		"CR":                   strings.ReplaceAll(bundle, "\n", "\r"),
	} {
		writeFile(t, path, []byte(text))
		if _, err := ReadPool(path); err == nil || !strings.Contains(err.Error(), "ca.pem: line ") {
			t.Errorf("%s: ReadPool returned %v, want an error that names the line", form, err)
		}
	}
}
