package app

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node"
)

// PeerPortOffset is the difference between the default peer port and the client port: 8344 for 8342.
const PeerPortOffset = 2

// clusterOptions are how the node meets other nodes; nil: it has none.
func (n *Node) clusterOptions() (*node.ClusterOptions, error) {
	c := &n.cfg
	if c.InMemory {
		return nil, nil
	}
	o := &node.ClusterOptions{
		PeerAddr: c.PeerAddr, AdvertisePeer: c.AdvertisePeerAddr, Join: c.Seeds(), Zone: c.Zone,
		Name: n.name, Capacity: uint32(c.Capacity), Replicas: c.Replicas, Version: version.Build(),
		Settings: n.commonSettings,
		Requests: n.serveNode,
		Report:   n.report,
		Archiver: n.archiver,
		OnWait:   c.OnWaitForCluster,

		RequestTimeout: c.ProxyTimeout,

		FirstUsers:   n.users.FirstUsers(),
		Users:        n.users,
		UsersProblem: n.users.Problem,
	}
	if !c.HasPeers() {
		o.PeerAddr = "" // a cluster of one node, which no other node can join
		return o, nil
	}
	if c.PeerAddr == config.PeerAuto {
		o.PeerAddr = autoAddr("127.0.0.1", c.Addr, PeerPortOffset)
	}
	if err := n.probe(o.PeerAddr); err != nil {
		if c.PeerAddr != config.PeerAuto {
			return nil, fmt.Errorf("cannot serve peers on --peer-addr %s: %w", o.PeerAddr, err)
		}
		n.logger.Info("the usual port for peers is taken: another one is used; see --peer-addr",
			"taken", o.PeerAddr)
		o.PeerAddr = "127.0.0.1:0"
	}
	if c.ClusterSecretFile != "" {
		return o, n.loadSecret(o)
	}
	if c.PeerTLSCert != "" {
		peerCerts, err := certs.Load(certs.Files{
			Cert:       c.PeerTLSCert,
			Key:        c.PeerTLSKey,
			ClientCA:   c.PeerTLSCA,
			MinVersion: "1.3",
		})
		if err != nil {
			return nil, err
		}
		n.certs[peerPort] = peerCerts
		o.TLS, err = peerCerts.Mutual()
		return o, err
	}
	return o, nil
}

// commonSettings returns the settings that cluster status compares between nodes. For compression, that is the
// dictionary in use, whatever its path.
func (n *Node) commonSettings() map[string]string {
	settings := config.Common(n.live.Current())
	settings[status.Compression] = n.node.Compression()
	return settings
}

// loadSecret reads the cluster's secret. The first node of a cluster creates it if the file is missing.
func (n *Node) loadSecret(o *node.ClusterOptions) (err error) {
	path := n.cfg.ClusterSecretFile
	if len(o.Join) == 0 {
		o.SecretCreated, err = transport.CreateSecret(path)
		if err != nil {
			return err
		}
	}
	if o.SecretCreated {
		n.logger.Info("created the cluster's secret: other nodes need a copy of the file", "file", path)
	}
	o.Secret, err = transport.ReadSecret(path)
	return err
}

// autoAddr returns the default address of another port: on host, and offset above the port of addr. If there
// is no such port, the system chooses one.
func autoAddr(host, addr string, offset int) string {
	_, port, _ := net.SplitHostPort(addr)
	p, _ := strconv.Atoi(port)
	if p == 0 || p+offset > math.MaxUint16 {
		return net.JoinHostPort(host, "0")
	}
	return net.JoinHostPort(host, strconv.Itoa(p+offset))
}

// advertised returns the address at which clients reach the node.
func (n *Node) advertised() string {
	return cmp.Or(n.cfg.AdvertiseAddr, n.Addr())
}

// PeerAddr returns the address at which other nodes reach this node, or "" without peers.
func (n *Node) PeerAddr() string { return n.node.Network().PeerAddr() }
