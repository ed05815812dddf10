package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/pemfile"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// Files holds the paths of the PEM files to load, along with the minimum TLS version.
type Files struct {
	Cert, Key string // may be empty if only Dialing is used

	// ClientCA is the path of the CA bundle used to verify the other side of a connection. If it is
	// empty, a listener does not ask for a certificate, and Dialing trusts the system's CAs.
	ClientCA string

	MinVersion string // "1.2" or "1.3"
}

// Certificates holds a TLS listener's certificate and trusted CAs. They can be reloaded while the
// listener is running, without affecting established connections.
type Certificates struct {
	files   Files
	current atomic.Pointer[loaded]

	mu       sync.Mutex
	contents [][]byte // contents of the files in use; guarded by mu
}

// Load reads and parses the given files.
func Load(files Files) (*Certificates, error) {
	c := &Certificates{files: files}
	return c, c.Reload()
}

// Reload reads the files again. If it fails, the previous certificates remain in use.
func (c *Certificates) Reload() error {
	_, err := c.reload()
	return err
}

// reload is like Reload but also reports whether the contents of the files changed.
func (c *Certificates) reload() (changed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	contents, err := c.files.read()
	if err != nil || slices.EqualFunc(contents, c.contents, bytes.Equal) {
		return false, err
	}
	config, err := c.files.parse(contents)
	if err != nil {
		return false, err
	}
	c.contents = contents
	c.current.Store(config)
	return true, nil
}

// read returns the contents of the certificate file, the key file and the CA file, in that order. The
// contents of a file that is not configured are nil.
func (f *Files) read() (contents [][]byte, err error) {
	contents = make([][]byte, 3)
	for i, name := range []string{f.Cert, f.Key, f.ClientCA} {
		if name == "" {
			continue
		}
		contents[i], err = pemfile.Read(textfile.ReadFile, name)
		if err != nil {
			return nil, fmt.Errorf("TLS: %w", err)
		}
	}
	return contents, nil
}

// parse builds a TLS configuration from the file contents returned by read.
func (f *Files) parse(contents [][]byte) (*loaded, error) {
	l := &loaded{Config: &tls.Config{MinVersion: tls.VersionTLS13}}
	if f.MinVersion == "1.2" {
		l.MinVersion = tls.VersionTLS12
	}
	if f.Cert != "" {
		pair, err := tls.X509KeyPair(contents[0], contents[1])
		if err != nil {
			return nil, fmt.Errorf("TLS certificate %s with key %s: %w", f.Cert, f.Key, err)
		}
		l.Certificates = []tls.Certificate{pair}
		l.chain = parseAll(contents[0])
	}
	if f.ClientCA == "" {
		return l, nil
	}
	l.ClientCAs = x509.NewCertPool()
	if !l.ClientCAs.AppendCertsFromPEM(contents[2]) {
		return nil, fmt.Errorf("TLS CA file %s contains no PEM certificate", f.ClientCA)
	}
	l.ClientAuth = tls.RequireAndVerifyClientCert
	l.VerifyConnection = func(state tls.ConnectionState) error {
		l.recordUse(state.VerifiedChains)
		return nil
	}
	l.trust(parseAll(contents[2]))
	return l, nil
}

// Config returns a TLS configuration for a listener. Each handshake uses the most recently loaded
// certificates.
func (c *Certificates) Config() *tls.Config {
	return &tls.Config{
		MinVersion:         c.current.Load().MinVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.current.Load().Config, nil },
	}
}

// ConfigForAnyClient is like Config, but also accepts clients without a certificate if a client CA
// is configured.
func (c *Certificates) ConfigForAnyClient() *tls.Config {
	return &tls.Config{
		MinVersion: c.current.Load().MinVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			config := c.current.Load().Clone()
			if config.ClientCAs != nil {
				config.ClientAuth = tls.VerifyClientCertIfGiven
			}
			return config, nil
		},
	}
}

// Dialing returns the configuration for one outgoing connection, using the files as they are now. If
// they are invalid, it uses their previous contents, and Watch logs the error.
func (c *Certificates) Dialing(serverName string) *tls.Config {
	_ = c.Reload()
	l := c.current.Load()
	config := &tls.Config{
		MinVersion: l.MinVersion, ServerName: serverName, RootCAs: l.ClientCAs, VerifyConnection: l.VerifyConnection,
	}
	if len(l.Certificates) > 0 {
		// Send the certificate even if the server asks for another CA, so that its log shows the mismatch.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &l.Certificates[0], nil
		}
	}
	return config
}

// ReadPool returns a pool containing the CA certificates in a PEM file.
func ReadPool(file string) (*x509.CertPool, error) { return pemfile.Pool(textfile.ReadFile, file) }

// ReadKeyPair returns the certificate chain and the private key in two PEM files.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	return pemfile.KeyPair(textfile.ReadFile, certFile, keyFile)
}
