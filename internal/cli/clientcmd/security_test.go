//go:build integration || long

package clientcmd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover passwords, permissions and TLS. The arguments of want are the expected exit
// code, standard output and standard error, where a leading "~" means "contains".

func TestPasswords_ComeFromEnvironmentFileOrPrompt(t *testing.T) {
	dir := t.TempDir()
	hash, err := auth.HashIterations("right", 10_000)
	if err != nil {
		t.Fatal(err)
	}
	users := filepath.Join(dir, "users.acl")
	writeFile(t, users, fmt.Sprintf("user default off\nuser reader on %s #%s\nuser shop on ~shop:* +set #%[2]s\n"+
		"user tester on ~bench:* +@read +@write #%[2]s\n",
		authtest.Reader(""), hash), 0o600)
	w := serve(t, func(c *vegadb.Config) { c.UsersFile = users })

	// Without a password, the error must explain how to supply one. Then try a wrong and a correct
	// password from the environment.
	w.run(t, "--timeout", "1m", "get", "k").want(t, exitDenied, "", "~VEGA_PASSWORD")
	w.env["VEGA_PASSWORD"] = "wrong"
	w.run(t, "--timeout", "1m", "--user", "reader", "get", "k").want(t, exitDenied, "", "~WRONGPASS")
	w.env["VEGA_PASSWORD"] = "right"
	w.run(t, "--timeout", "1m", "--user", "reader", "get", "k").want(t, exitOK, "\n", "")
	w.run(t, "--timeout", "1m", "--user", "reader", "set", "k", "v").want(t, exitDenied, "", "~NOPERM")
	// A denied built-in command must name what is missing: a command permission for reader, and a
	// key pattern for shop.
	w.run(t, "--timeout", "1m", "--user", "reader", "cas", "k", "0", "v").want(t, exitDenied, "", "~to run the 'cas' command (it needs +set)")
	for _, want := range []string{`~user shop may not run 'cas' on the key "k"`, "~needs a rule ~PATTERN"} {
		w.run(t, "--timeout", "1m", "--user", "shop", "cas", "k", "0", "v").want(t, exitDenied, "", want)
	}
	// The benchmark must log in too, and needs no keys outside its prefix.
	bench := w.run(t, "--timeout", "1m", "--user", "tester", "bench", "--protocol", "resp", "--records", "10", "--count", "10", "-c", "1", "-w", "e")
	if bench.want(t, exitOK, "~run ", "~"); strings.Contains(bench.out, "errors") {
		t.Errorf("bench printed %s, want no errors", bench.out)
	}

	// A password file works as well, but draws a warning if other users can read it.
	delete(w.env, "VEGA_PASSWORD")
	secret := filepath.Join(dir, "password")
	writeFile(t, secret, "right\n", 0o600)
	w.run(t, "--timeout", "1m", "--user", "reader", "--password-file", secret, "get", "k").want(t, exitOK, "\n", "")
	if err := os.Chmod(secret, 0o644); err != nil {
		t.Fatal(err)
	}
	w.run(t, "--timeout", "1m", "--user", "reader", "--password-file", secret, "get", "k").want(t, exitOK, "\n", "~warning: other users can read")

	// On a terminal, the client prompts for the password.
	w.terminal = true
	w.password = "right"
	w.run(t, "--timeout", "1m", "--user", "reader", "get", "k").want(t, exitOK, "~(nil)", "")
}

func TestTLS_IsVerified(t *testing.T) {
	dir := t.TempDir()
	cert, key := selfSigned(t, dir)
	w := serve(t, func(c *vegadb.Config) { c.TLSCert, c.TLSKey = cert, key })
	w.run(t, "--tls-ca", cert, "set", "k", "v").want(t, exitOK, "OK\n", "")
	// Verification fails if the CA is unknown or the server name is wrong. Each error must name the
	// flag that fixes it.
	w.run(t, "--tls", "get", "k").want(t, exitUnreachable, "", "~--tls-ca FILE")
	w.run(t, "--tls-ca", cert, "--tls-server-name", "elsewhere", "get", "k").want(t, exitUnreachable, "", "~--tls-server-name")
	w.run(t, "--tls-ca", key, "get", "k").want(t, exitError, "", "~no PEM certificate")
	w.run(t, "--tls-ca", cert, "bench", "--protocol", "resp", "--records", "10", "--count", "10", "-c", "1").want(t, exitOK, "~run ", "~")
	// A plaintext client must be told to use TLS, however it begins the conversation.
	for _, command := range [][]string{
		{"get", "k"}, {"-3", "get", "k"}, {"-a", "secret", "get", "k"}, {"cluster", "status"},
	} {
		got := w.run(t, command...)
		got.want(t, exitUnreachable, "", "~this port requires TLS")
		got.want(t, exitUnreachable, "", "~use --tls")
	}
	// Conversely, a TLS client must not fall back to plaintext.
	plain := serve(t)
	plain.run(t, "--tls-ca", cert, "--timeout", "3s", "get", "k").want(t, exitUnreachable, "", "~remove --tls")
}

func TestConnectionErrors_DoNotSuggestStartingARunningServer(t *testing.T) {
	cert, key := selfSigned(t, t.TempDir())
	mutual := serve(t, func(c *vegadb.Config) {
		c.TLSCert, c.TLSKey = cert, key
		c.TLSClientCA = cert
	})
	full := serve(t, func(c *vegadb.Config) { c.MaxConnections = 1 })
	resptest.Dial(t, full.env["VEGA_ADDR"]).Want("+PONG", "PING")
	for hint, got := range map[string]result{
		"~use --tls-cert":       mutual.run(t, "--tls-ca", cert, "cluster", "status"),
		"~use --tls-ca":         mutual.run(t, "--tls", "cluster", "status"),
		"~too many connections": full.run(t, "cluster", "status"),
	} {
		got.want(t, exitUnreachable, "", "~although it is running")
		got.want(t, exitUnreachable, "", hint)
	}
}

// Each command must stop before it connects or listens.
func TestLead_RequiresAsMuchProtectionAsItsSource(t *testing.T) {
	for _, test := range []struct{ variable, args, want string }{
		{"VEGA_PASSWORD", "lead 127.0.0.1:0", "~set REDISCLI_AUTH"},
		{"", "-u redis://ann:secret@127.0.0.1:1 lead localhost:0", "~set REDISCLI_AUTH"},
		{"", "lead :0", "~set REDISCLI_AUTH"},
		{"REDISCLI_AUTH", "--tls lead :0", "~add --listen-cert"},
	} {
		w := testEnv{env: map[string]string{"VEGA_ADDR": "127.0.0.1:1", test.variable: "secret"}}
		w.run(t, strings.Fields(test.args)...).want(t, exitUsage, "", test.want)
	}
}

func TestOutput_CannotControlATerminal(t *testing.T) {
	const text = "a\u009b2J\x1b\x7fé\u00a9"
	w := serve(t)
	w.run(t, "set", text, text).want(t, exitOK, "OK\n", "")
	w.run(t, "hset", "hash", text, text).want(t, exitOK, "1\n", "")
	w.run(t, "acl", "setuser", text, "on", "nopass", "+@all").want(t, exitOK, "OK\n", "")
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	for _, args := range [][]string{
		{"scan"}, {"--json", "scan"}, {"dump", "-"}, {"--json", "get", text}, {"--json", "hgetall", "hash"},
		{"--json", "cluster", "users"}, {"--user", text, "-a", "any", "client", "list"},
	} {
		if out := w.run(t, args...).out; strings.ContainsFunc(out, isControl) || !strings.Contains(out, "é©") {
			t.Errorf("%q printed %q, want the text with only its control characters escaped", args, out)
		}
	}
	copied := serve(t)
	copied.stdin = w.run(t, "dump", "-").out
	copied.run(t, "load", "-", "--format", "jsonl").want(t, exitOK, "", "~")
	copied.run(t, "hget", "hash", text).want(t, exitOK, text+"\n", "")
}

func writeFile(t testing.TB, name, text string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

// selfSigned writes a self-signed certificate for 127.0.0.1 and its private key to dir.
func selfSigned(t testing.TB, dir string) (certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "vegadb test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certFile = filepath.Join(dir, "cert.pem")
	keyFile = filepath.Join(dir, "key.pem")
	writeFile(t, certFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), 0o600)
	writeFile(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})), 0o600)
	return certFile, keyFile
}

// A restore and a standby do not copy users by default, so they must report which users apply. They
// and --import must warn if the data is now accessible without a password.
func TestRestoreAndPromote_ReportWhichUsersApply(t *testing.T) {
	for password, want := range map[string]string{
		"":  "~apply: default (no password)\nwarning: clients can use this data without a password",
		"p": "~Users are not copied. This cluster's own users apply: default\n",
	} {
		dir := filepath.Join(t.TempDir(), "backup")
		w := serve(t, func(c *vegadb.Config) {
			c.InMemory = false
			c.DataDir = t.TempDir()
			c.RequirePass = password
			c.ACLPasswordHash = "sha256"
		})
		w.env["VEGA_PASSWORD"] = password
		w.run(t, "backup", dir).want(t, exitOK, "~backed up", "")
		w.run(t, "restore", dir).want(t, exitOK, "", want)

		// Turn the server into a standby, so that it can be promoted.
		db := inprocess.Open(t, client.Options{Addresses: []string{w.env["VEGA_ADDR"]}, Password: password})
		if _, err := db.Admin(t.Context(), []byte(`{"op":"standby","value":"on"}`)); err != nil {
			t.Fatal(err)
		}
		w.run(t, "promote", "--force").want(t, exitOK, "~now accepts writes", want)

		// Import the same backup into a new server, which reports through its log.
		var log strings.Builder
		vegadbtest.Stop(t, vegadbtest.Start(t, func(c *vegadb.Config) {
			c.Import = dir
			c.RequirePass = password
			c.ACLPasswordHash = "sha256"
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}))
		warned := strings.Contains(log.String(), "without a password")
		if !strings.Contains(log.String(), "users=default") || warned != (password == "") {
			t.Errorf("--import logged %s, want a notice about users, and a warning only if "+
				"there is no password", &log)
		}
	}
}

func TestUnreachableSource_IsNamedWithoutItsPassword(t *testing.T) {
	w := serve(t)
	for _, command := range []string{"follow vega", "follow --switch vega", "follow redis", "survey redis"} {
		w.run(t, strings.Fields(command+"://u:secret@127.0.0.1:1")...).
			want(t, exitUnreachable, "", "~cannot reach 127.0.0.1:1: ")
	}
}
