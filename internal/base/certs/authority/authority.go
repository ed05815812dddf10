package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	day        = 24 * time.Hour
	caLifetime = 3650 * day
	// lifetime is the validity period of node and client certificates. Some systems reject server
	// certificates that are valid for longer; Apple's limit for a private CA is 825 days.
	lifetime = 825 * day
)

// The base names of the two CAs' files.
const (
	clientsCA = "ca"
	peersCA   = "peers-ca"
)

// localHosts lists the host names that a client on the node's own machine may use to reach it.
var localHosts = []string{"localhost", "127.0.0.1", "::1"}

var (
	// The extended key usages of peer, server and client certificates.
	peerUsage   = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	serverUsage = peerUsage[:1]
	clientUsage = peerUsage[1:]
)

// An Authority issues TLS certificates from the two certificate authorities (CAs) stored in a
// directory. One CA signs the certificates used between clients and servers, and the other signs
// those used between nodes.
type Authority struct {
	dir string
	now time.Time
}

// Certificate describes a certificate in the authority's directory.
type Certificate struct {
	File    string // relative to the directory
	Hosts   []string
	Expires time.Time
	New     bool // created or renewed by this Authority
}

// Open returns the authority stored in dir, creating the directory and the CAs if they do not
// exist.
func Open(dir string, now time.Time) (*Authority, error) {
	a := &Authority{dir: dir, now: now}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for file, name := range map[string]string{clientsCA: "VegaDB CA", peersCA: "VegaDB peers CA"} {
		_, err := os.Stat(a.path(file + ".crt"))
		if err == nil {
			_, err = a.read(file)
		} else if errors.Is(err, fs.ErrNotExist) {
			err = a.issue(file, file, &x509.Certificate{
				Subject: pkix.Name{CommonName: name}, NotAfter: now.Add(caLifetime),
				IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
			})
		}
		if err != nil {
			return nil, err
		}
	}
	return a, nil
}

// validName matches the node and client names that are valid file names on every platform.
var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Node creates a node's files in a subdirectory with the given name. It issues a peer certificate,
// and a server certificate that is valid for hosts and for localhost. Existing certificates are
// kept if they are still valid for the same hosts.
func (a *Authority) Node(name string, hosts []string) error {
	// The name "clients" is reserved for the directory of client certificates.
	if !validName.MatchString(name) || name == "clients" {
		return fmt.Errorf("%q is not a valid name for a node's directory: use letters, digits, "+
			"dots and hyphens", name)
	}
	if err := os.MkdirAll(a.path(name), 0o700); err != nil {
		return err
	}
	err := a.ensure(filepath.Join(name, "server"), clientsCA, name,
		append(slices.Clone(hosts), localHosts...), serverUsage)
	if err != nil {
		return err
	}
	if err := a.ensure(filepath.Join(name, "peer"), peersCA, name, hosts, peerUsage); err != nil {
		return err
	}
	for from, to := range map[string]string{clientsCA: "clients-ca.crt", peersCA: "peers-ca.crt"} {
		content, err := os.ReadFile(a.path(from + ".crt"))
		if err != nil {
			return err
		}
		if err := vfs.ReplaceOSFile(a.path(filepath.Join(name, to)), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Client issues a client certificate, for use with servers that require one (see the tls-client-ca
// setting).
func (a *Authority) Client(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%q is not a valid name for a client's files: use letters, digits, dots and hyphens", name)
	}
	if err := os.MkdirAll(a.path("clients"), 0o700); err != nil {
		return err
	}
	return a.ensure(filepath.Join("clients", name), clientsCA, name, nil, clientUsage)
}

// Renew replaces the certificates that expire within the given duration or do not match their keys.
// It returns all certificates in the directory, CAs first. The CAs themselves are never renewed,
// because that would require distributing new files to every node and client.
func (a *Authority) Renew(within time.Duration) ([]Certificate, error) {
	var found []Certificate
	err := filepath.WalkDir(a.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(path) != ".crt" {
			return err
		}
		file, err := filepath.Rel(a.dir, path)
		if err != nil {
			return err
		}
		file = strings.TrimSuffix(file, ".crt")
		inSubdir := filepath.Dir(file) != "."
		if inSubdir && (filepath.Base(file) == "peers-ca" || filepath.Base(file) == "clients-ca") {
			return nil // a node's copy of a CA certificate
		}
		cert, err := parse(path)
		if err != nil {
			return err
		}
		_, loadErr := a.read(file)
		if !cert.IsCA && (loadErr != nil || cert.NotAfter.Before(a.now.Add(within))) {
			if cert, err = a.renew(file, cert); err != nil {
				return err
			}
		}
		// A certificate is new if its start time is the one that this Authority assigns.
		found = append(found, Certificate{
			File:    file + ".crt",
			Hosts:   hostsOf(cert),
			Expires: cert.NotAfter,
			New:     cert.NotBefore.Equal(a.notBefore()),
		})
		return nil
	})
	slices.SortStableFunc(found, func(a, b Certificate) int { return caRank(b.File) - caRank(a.File) })
	return found, err
}

// caRank returns 1 for a CA certificate and 0 for any other, so that the CAs can be sorted first.
func caRank(file string) int {
	if file == clientsCA+".crt" || file == peersCA+".crt" {
		return 1
	}
	return 0
}

// renew replaces old with a certificate for the same name, hosts and usage, signed by the same CA.
func (a *Authority) renew(file string, old *x509.Certificate) (*x509.Certificate, error) {
	ca := clientsCA
	if peers, err := a.read(peersCA); err != nil {
		return nil, err
	} else if old.CheckSignatureFrom(peers) == nil {
		ca = peersCA
	}
	if err := a.issue(file, ca, leaf(old.Subject.CommonName, hostsOf(old), old.ExtKeyUsage, a.now)); err != nil {
		return nil, err
	}
	return a.read(file)
}

// ensure issues a certificate unless an unexpired one already exists for the same hosts and matches
// its key.
func (a *Authority) ensure(file, ca, name string, hosts []string, use []x509.ExtKeyUsage) error {
	want := leaf(name, hosts, use, a.now)
	old, err := a.read(file)
	if err == nil && old.NotAfter.After(a.now) && slices.Equal(hostsOf(old), hostsOf(want)) {
		return nil
	}
	return a.issue(file, ca, want)
}

// leaf returns the template for a node or client certificate. The name becomes the subject's common
// name, and the hosts become its subject alternative names.
func leaf(name string, hosts []string, use []x509.ExtKeyUsage, now time.Time) *x509.Certificate {
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: now.Add(lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: use, BasicConstraintsValid: true,
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, host)
		}
	}
	return cert
}

func hostsOf(cert *x509.Certificate) []string {
	hosts := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

func (a *Authority) path(file string) string { return filepath.Join(a.dir, file) }

// notBefore returns the start of the validity period for new certificates. It is backdated by an
// hour to allow for machines whose clocks are behind.
func (a *Authority) notBefore() time.Time { return a.now.Add(-time.Hour).UTC().Truncate(time.Second) }

// read loads a certificate from the directory. It returns an error if the key is missing or does
// not match.
func (a *Authority) read(file string) (*x509.Certificate, error) {
	pair, err := certs.ReadKeyPair(a.path(file+".crt"), a.path(file+".key"))
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", a.path(file+".crt"), err)
	}
	return pair.Leaf, nil
}

// parse loads the certificate at path without checking its key.
func parse(path string) (*x509.Certificate, error) {
	content, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(content)
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, fmt.Errorf("%s is not a certificate in PEM format", path)
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", path, err)
	}
	return cert, nil
}

// issue generates a new key, signs cert for it with the named CA, and writes both files. If file is
// the CA itself, the certificate is self-signed.
func (a *Authority) issue(file, ca string, cert *x509.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	parent := cert
	signer := any(key)
	if file != ca {
		signedBy, err := certs.ReadKeyPair(a.path(ca+".crt"), a.path(ca+".key"))
		if err != nil {
			return fmt.Errorf("load the CA %s: %w", a.path(ca+".crt"), err)
		}
		parent = signedBy.Leaf
		signer = signedBy.PrivateKey
		if parent.NotAfter.Before(a.now) {
			return fmt.Errorf(
				"the CA %s has expired (on %s): create a new CA in another directory, and distribute its "+
					"files as described in docs/runbook.md#replace-a-ca",
				a.path(ca+".crt"), parent.NotAfter.Format(time.DateOnly))
		}
		if cert.NotAfter.After(parent.NotAfter) {
			cert.NotAfter = parent.NotAfter
		}
	}
	cert.NotBefore = a.notBefore()
	der, err := x509.CreateCertificate(rand.Reader, cert, parent, key.Public(), signer)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := vfs.ReplaceOSFile(a.path(file+".key"),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600); err != nil {
		return err
	}
	return vfs.ReplaceOSFile(a.path(file+".crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644)
}
