package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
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

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	day        = 24 * time.Hour
	caLifetime = 3650 * day
	// Some systems refuse certificates of servers that are valid longer (Apple: 825 days for a CA
	// of one's own).
	lifetime = 825 * day
)

// The names of the CAs' files, without their suffix.
const (
	clientsCA = "ca"
	peersCA   = "peers-ca"
)

// local are the hosts by which a client on the node's own machine reaches it.
var local = []string{"localhost", "127.0.0.1", "::1"}

var (
	both   = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	server = both[:1]
	client = both[1:]
)

// Authority is the CA in a folder.
type Authority struct {
	dir string
	now time.Time
}

// Certificate describes a certificate in the folder.
type Certificate struct {
	File    string // relative to the folder
	Hosts   []string
	Expires time.Time
	New     bool // created or renewed by this Authority
}

// Open returns the authority in a folder. It creates the folder and the CAs if they do not exist.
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

// names are those that can be folders and files everywhere.
var names = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Node creates the files of a node: a certificate for clients, which connect to one of its hosts or
// from its own machine, and one for peers. Files that exist are kept, if they are for the same hosts.
func (a *Authority) Node(name string, hosts []string) error {
	if !names.MatchString(name) || name == "clients" {
		return fmt.Errorf("%q cannot be the name of a node's folder: use letters, digits, dots and hyphens", name)
	}
	if err := os.MkdirAll(a.path(name), 0o700); err != nil {
		return err
	}
	err := a.ensure(filepath.Join(name, "server"), clientsCA, name, append(slices.Clone(hosts), local...), server)
	if err != nil {
		return err
	}
	if err := a.ensure(filepath.Join(name, "peer"), peersCA, name, hosts, both); err != nil {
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

// Client creates the certificate of a client, for servers that ask for one (tls-client-ca).
func (a *Authority) Client(name string) error {
	if !names.MatchString(name) {
		return fmt.Errorf("%q cannot be the name of a client's file: use letters, digits, dots and hyphens", name)
	}
	if err := os.MkdirAll(a.path("clients"), 0o700); err != nil {
		return err
	}
	return a.ensure(filepath.Join("clients", name), clientsCA, name, nil, client)
}

// Renew replaces the certificates that expire within a time, and returns all of them, CAs first.
// CAs are not renewed: that needs new files on every node and client.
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
		inFolder := filepath.Dir(file) != "."
		if inFolder && (filepath.Base(file) == "peers-ca" || filepath.Base(file) == "clients-ca") {
			return nil // a node's copy
		}
		cert, err := parse(path)
		if err != nil {
			return err
		}
		_, unusable := a.read(file)
		if !cert.IsCA && (unusable != nil || cert.NotAfter.Before(a.now.Add(within))) {
			if cert, err = a.renew(file, cert); err != nil {
				return err
			}
		}
		found = append(found, Certificate{
			File:    file + ".crt",
			Hosts:   hostsOf(cert),
			Expires: cert.NotAfter,
			New:     cert.NotBefore.Equal(a.begin()),
		})
		return nil
	})
	slices.SortStableFunc(found, func(a, b Certificate) int { return isCA(b.File) - isCA(a.File) })
	return found, err
}

func isCA(file string) int {
	if file == clientsCA+".crt" || file == peersCA+".crt" {
		return 1
	}
	return 0
}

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

// ensure creates a certificate, unless the folder has it for the same hosts, with its key, and still valid.
func (a *Authority) ensure(file, ca, name string, hosts []string, use []x509.ExtKeyUsage) error {
	want := leaf(name, hosts, use, a.now)
	old, err := a.read(file)
	if err == nil && old.NotAfter.After(a.now) && slices.Equal(hostsOf(old), hostsOf(want)) {
		return nil
	}
	return a.issue(file, ca, want)
}

// leaf returns what a certificate of a node or client says. It is valid for its own name if it names no host.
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

// begin is the time from which new certificates are valid: an hour ago, for machines whose clocks are behind.
func (a *Authority) begin() time.Time { return a.now.Add(-time.Hour).UTC().Truncate(time.Second) }

// read returns a certificate of the folder. One without its own key is an error.
func (a *Authority) read(file string) (*x509.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(a.path(file+".crt"), a.path(file+".key"))
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", a.path(file+".crt"), err)
	}
	return pair.Leaf, nil
}

// parse returns the certificate in a file, without looking for its key.
func parse(path string) (*x509.Certificate, error) {
	content, err := os.ReadFile(path)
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

// issue signs a certificate for a new key, and writes both. A CA signs itself.
func (a *Authority) issue(file, ca string, cert *x509.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	parent := cert
	signer := any(key)
	if file != ca {
		signedBy, err := tls.LoadX509KeyPair(a.path(ca+".crt"), a.path(ca+".key"))
		if err != nil {
			return fmt.Errorf("the CA %s: %w", a.path(ca+".crt"), err)
		}
		parent = signedBy.Leaf
		signer = signedBy.PrivateKey
		if parent.NotAfter.Before(a.now) {
			return fmt.Errorf(
				"the CA %s has expired on %s: create a new folder, and give its files to all nodes and clients",
				a.path(ca+".crt"), parent.NotAfter.Format(time.DateOnly))
		}
		if cert.NotAfter.After(parent.NotAfter) {
			cert.NotAfter = parent.NotAfter
		}
	}
	cert.NotBefore = a.begin()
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
