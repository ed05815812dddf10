package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"sync"
	"time"
)

// This file determines which certificates must not expire.
//
// A CA file may be a bundle that also contains CAs which nobody needs, such as the old CA after a
// replacement. A CA therefore counts only if it has signed this server's own certificate, if it has
// verified a connection since the files were loaded, or if it is the last one in the file to expire.

// loaded holds one version of the files.
type loaded struct {
	*tls.Config
	chain []*x509.Certificate // this server's certificate, followed by any intermediate CAs

	mu     sync.Mutex
	needed *x509.Certificate // guarded by mu; of the CAs that count, the first to expire
}

// An Expiry says when a file stops working.
type Expiry struct {
	File    string
	Subject string // the common name of the certificate in that file that expires first
	IsCA    bool
	At      time.Time
}

// Expires returns the expiration time of the current certificate, or the zero Time if there is none.
func (c *Certificates) Expires() time.Time {
	if chain := c.current.Load().chain; len(chain) > 0 {
		return chain[0].NotAfter
	}
	return time.Time{}
}

// Expiries returns the expiry of the certificate file and of the CA file, if they are configured.
func (c *Certificates) Expiries() (all []Expiry) {
	l := c.current.Load()
	add := func(file string, cert *x509.Certificate, isCA bool) {
		all = append(all, Expiry{File: file, Subject: cert.Subject.CommonName, IsCA: isCA, At: cert.NotAfter})
	}
	if len(l.chain) > 0 {
		first := slices.MinFunc(l.chain, byExpiry)
		add(c.files.Cert, first, first != l.chain[0])
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.needed != nil {
		add(c.files.ClientCA, l.needed, true)
	}
	return all
}

// trust records the contents of the CA file, which must not be empty.
func (l *loaded) trust(bundle []*x509.Certificate) {
	l.needed = slices.MaxFunc(bundle, byExpiry)
	if len(l.chain) == 0 {
		return
	}
	last := l.chain[len(l.chain)-1]
	var chains [][]*x509.Certificate
	for _, ca := range bundle {
		if last.CheckSignatureFrom(ca) == nil {
			chains = append(chains, []*x509.Certificate{last, ca})
		}
	}
	l.recordUse(chains)
}

// recordUse records that one of the given chains is needed. There are several if a CA's certificate has
// been renewed with the same key, and then the one that lasts longest is sufficient.
func (l *loaded) recordUse(chains [][]*x509.Certificate) {
	var roots []*x509.Certificate
	for _, chain := range chains {
		roots = append(roots, chain[len(chain)-1])
	}
	if len(roots) == 0 {
		return
	}
	root := slices.MaxFunc(roots, byExpiry)
	l.mu.Lock()
	defer l.mu.Unlock()
	if byExpiry(root, l.needed) < 0 {
		l.needed = root
	}
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// parseAll returns the certificates in a PEM file. Like package tls, it skips any other blocks.
func parseAll(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			all = append(all, cert)
		}
	}
	return all
}
