package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// Mutual returns a mutual TLS configuration for connections between nodes, which works for both
// dialing and listening. Each node presents its most recently loaded certificate. It accepts a
// peer's certificate only if the current CA signed it for both server and client authentication, so
// a client-only certificate is rejected.
//
// Host names in certificates are not verified, because a node's address may change and the peer
// protocol identifies nodes itself. Any certificate with both usages can therefore join the
// cluster, so the CA should be used only for nodes.
func (c *Certificates) Mutual() (*tls.Config, error) {
	if c.files.ClientCA == "" {
		return nil, errors.New("TLS between nodes requires a CA certificate: set peer-tls-ca")
	}
	serverConfig := func(*tls.ClientHelloInfo) (*tls.Config, error) {
		config := c.current.Load().Clone()
		config.VerifyConnection = c.verify
		// A resumed session would skip certificate verification.
		config.SessionTicketsDisabled = true
		return config, nil
	}
	return &tls.Config{
		MinVersion:         c.current.Load().MinVersion,
		ClientAuth:         tls.RequireAndVerifyClientCert,
		GetConfigForClient: serverConfig,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &c.current.Load().Certificates[0], nil
		},
		InsecureSkipVerify: true, // verify checks everything except the host name
		VerifyConnection:   c.verify,
	}, nil
}

// verify checks that the CA signed the peer's certificate for both client and server
// authentication.
func (c *Certificates) verify(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the peer did not present a certificate")
	}
	l := c.current.Load()
	options := x509.VerifyOptions{Roots: l.ClientCAs, Intermediates: x509.NewCertPool()}
	for _, cert := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(cert)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		chains, err := state.PeerCertificates[0].Verify(options)
		if err != nil {
			return err
		}
		l.recordUse(chains)
	}
	return nil
}
