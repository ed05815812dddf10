package app

import (
	"crypto/tls"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// clientOptions converts the router's settings to options for its connection to the cluster. It
// reads the password and certificate files that the settings refer to.
func clientOptions(s *config.Router) (nodeclient.Options, error) {
	o := nodeclient.Options{
		Addresses: s.Addresses(), Username: s.ClusterUser, Name: wire.RouterName,
		Connections: s.ClusterConnections, Timeout: s.RequestTimeout, MaxInFlight: 1 << 16, MaxInFlightBytes: 64 << 20,
	}
	var err error
	if s.ClusterPasswordFile != "" {
		o.Password, err = textfile.ReadPasswordFile(s.ClusterPasswordFile)
		if err != nil {
			return o, fmt.Errorf("cluster-password-file: %w", err)
		}
		if o.Password == "" {
			return o, fmt.Errorf("cluster-password-file: the first line of %s is empty", s.ClusterPasswordFile)
		}
	}
	if s.UsesTLS() {
		o.TLS, err = clientTLS(s)
	}
	return o, err
}

// clientTLS builds the TLS configuration for the router's connections to the cluster.
func clientTLS(s *config.Router) (*tls.Config, error) {
	t := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: s.ClusterTLSName}
	if s.ClusterTLSCA != "" {
		pool, err := certs.ReadPool(s.ClusterTLSCA)
		if err != nil {
			return nil, fmt.Errorf("cluster-tls-ca: %w", err)
		}
		t.RootCAs = pool
	}
	if s.ClusterTLSCert != "" {
		// Load the certificate for every connection, so that a renewed certificate is used without
		// a restart.
		load := func() (*tls.Certificate, error) {
			pair, err := certs.ReadKeyPair(s.ClusterTLSCert, s.ClusterTLSKey)
			if err != nil {
				return nil, fmt.Errorf("cluster-tls-cert %s with cluster-tls-key %s: %w",
					s.ClusterTLSCert, s.ClusterTLSKey, err)
			}
			return &pair, nil
		}
		if _, err := load(); err != nil {
			return nil, err
		}
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return load() }
	}
	return t, nil
}
