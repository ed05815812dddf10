package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/pemfile"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// Files holds the paths of the PEM files to load, along with the minimum TLS version.
type Files struct {
	Cert, Key string

	// ClientCA is the path of the CA bundle used to verify client certificates or, with Mutual, the
	// certificates of other nodes. If it is empty, clients are not asked for a certificate.
	ClientCA string

	MinVersion string // "1.2" or "1.3"
}

// Certificates holds a TLS listener's certificate and trusted CAs. They can be reloaded while the
// listener is running, without affecting established connections.
type Certificates struct {
	files   Files
	current atomic.Pointer[tls.Config]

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

// read returns the contents of the certificate file, the key file and, if one is configured, the CA
// file, in that order.
func (f *Files) read() (contents [][]byte, err error) {
	for _, name := range []string{f.Cert, f.Key, f.ClientCA} {
		if name == "" {
			continue
		}
		content, err := pemfile.Read(textfile.ReadFile, name)
		if err != nil {
			return nil, fmt.Errorf("TLS: %w", err)
		}
		contents = append(contents, content)
	}
	return contents, nil
}

// parse builds a TLS configuration from the file contents returned by read.
func (f *Files) parse(contents [][]byte) (*tls.Config, error) {
	pair, err := tls.X509KeyPair(contents[0], contents[1])
	if err != nil {
		return nil, fmt.Errorf("TLS certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13}
	if f.MinVersion == "1.2" {
		config.MinVersion = tls.VersionTLS12
	}
	if f.ClientCA != "" {
		config.ClientCAs = x509.NewCertPool()
		if !config.ClientCAs.AppendCertsFromPEM(contents[2]) {
			return nil, fmt.Errorf("TLS CA file %s contains no PEM certificate", f.ClientCA)
		}
		config.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return config, nil
}

// Expires returns the expiration time of the current certificate.
func (c *Certificates) Expires() time.Time { return c.current.Load().Certificates[0].Leaf.NotAfter }

// Config returns a TLS configuration for a listener. Each handshake uses the most recently loaded
// certificates.
func (c *Certificates) Config() *tls.Config {
	return &tls.Config{
		MinVersion:         c.current.Load().MinVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.current.Load(), nil },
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

// ReadPool returns a pool containing the CA certificates in a PEM file.
func ReadPool(file string) (*x509.CertPool, error) { return pemfile.Pool(textfile.ReadFile, file) }

// ReadKeyPair returns the certificate chain and the private key in two PEM files.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	return pemfile.KeyPair(textfile.ReadFile, certFile, keyFile)
}
