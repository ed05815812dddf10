//go:build integration || long

package clientcmd

import (
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb"
)

// A context is a named set of connection settings in the client's settings file, so that a user can
// switch between clusters with one flag.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. selfSigned writes cert.pem and key.pem to a directory. run executes vega-client
// in process, and want checks its exit code, standard output and standard error. An expected text
// that starts with "~" matches any output that contains the rest of it.

// Connection settings come from the selected context, unless an environment variable or a flag
// overrides them. An invalid settings file is a usage error, while a missing one is an error only
// if a context was requested.
func TestContext_SuppliesConnectionSettings(t *testing.T) {
	dir := t.TempDir()
	cert, key := selfSigned(t, dir)
	w := serve(t, func(c *vegadb.Config) { c.TLSCert, c.TLSKey = cert, key })
	addr := w.env["VEGA_ADDR"]
	settings := filepath.Join(dir, "client.toml")
	writeFile(t, settings, `context = "here"
[contexts.here]
addr = "`+addr+`"
tls-ca = "cert.pem"
timeout = "7s"
[contexts.elsewhere]
addr = "127.0.0.1:1"
timeout = "100ms"
[contexts.wrong]
adr = "x"
`, 0o600)
	w.env = map[string]string{"VEGA_CLIENT_CONFIG": settings}
	// The default context applies, and its relative tls-ca path is resolved against the settings
	// file's directory.
	w.run(t, "set", "k", "v").want(t, exitOK, "OK\n", "")
	// --context selects the unreachable address, but flags override the context.
	w.run(t, "--context", "elsewhere", "get", "k").want(t, exitUnreachable, "", "~127.0.0.1:1")
	w.run(t, "--context", "elsewhere", "--addr", addr, "--tls-ca", cert, "--timeout", "5s", "get", "k").want(t, exitOK, "v\n", "")
	w.run(t, "--context", "nowhere", "get", "k").want(t, exitUsage, "", "~available contexts: elsewhere, here, wrong")
	w.run(t, "--context", "wrong", "get", "k").want(t, exitUsage, "", `~unknown setting "adr"`)

	// Environment variables override the context too.
	w.env["VEGA_CONTEXT"] = "elsewhere"
	w.env["VEGA_ADDR"] = addr
	w.env["VEGA_TLS_CA"] = cert
	w.env["VEGA_TIMEOUT"] = "5s"
	w.run(t, "get", "k").want(t, exitOK, "v\n", "")
	w.env["VEGA_TIMEOUT"] = "soon"
	w.run(t, "get", "k").want(t, exitUsage, "", "~VEGA_TIMEOUT")

	// A malformed settings file is reported by name.
	writeFile(t, settings, "context = ", 0o600)
	w.run(t, "get", "k").want(t, exitUsage, "", "~client.toml")
	// With an empty home directory, there is no settings file, which matters only with --context.
	w.env = map[string]string{"VEGA_ADDR": addr, "VEGA_TLS_CA": cert, "HOME": t.TempDir()}
	w.run(t, "get", "k").want(t, exitOK, "v\n", "")
	w.run(t, "--context", "here", "get", "k").want(t, exitUsage, "", "~client.toml")
}
