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
// reads the password file that the settings refer to.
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
	return o, nil
}

// useClusterTLS loads the files for the router's connections to the cluster, if those use TLS, and adds
// them to o. The result is nil if the router has no such files.
func useClusterTLS(s *config.Router, o *nodeclient.Options) (*certs.Certificates, error) {
	if !s.UsesTLS() {
		return nil, nil
	}
	c, err := certs.Load(certs.Files{
		Cert: s.ClusterTLSCert, Key: s.ClusterTLSKey, ClientCA: s.ClusterTLSCA, MinVersion: "1.2",
	})
	if err != nil {
		return nil, fmt.Errorf("cluster-tls-ca, cluster-tls-cert or cluster-tls-key: %w", err)
	}
	o.CurrentTLS = func() *tls.Config { return c.Dialing(s.ClusterTLSName) }
	if len(c.Expiries()) == 0 {
		return nil, nil
	}
	return c, nil
}
