package app

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/cgroup"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file configures the peer port, on which the nodes of a cluster (peers) exchange Raft
// messages and forwarded requests. Peers can authenticate each other with a shared secret file or
// with mutual TLS.

// PeerPortOffset is added to the client port to obtain the default peer port. For example, client
// port 8342 gives 8344.
const PeerPortOffset = 2

// clusterOptions returns the options that control how the node communicates with its peers. It
// returns nil for an in-memory node, which cannot have peers.
func (n *Node) clusterOptions() (*node.ClusterOptions, error) {
	c := &n.cfg
	if c.InMemory {
		return nil, nil
	}
	o := &node.ClusterOptions{
		PeerAddr: c.PeerAddr, AdvertisePeer: c.AdvertisePeerAddr, Join: c.Seeds(), Zone: c.Zone,
		Name: n.name, Capacity: uint32(c.Capacity), Replicas: c.Replicas, Version: version.Build(),
		// The data layer calls these functions to obtain the settings that nodes compare, to serve
		// a peer's forwarded client requests, and to reply to a peer's request for statistics.
		Settings: n.commonSettings,
		Requests: n.serveNode,
		Report:   n.report,
		Top:      n.answerTop,
		Archiver: n.archiver,
		OnWait:   c.OnWaitForCluster,

		RequestTimeout: c.ProxyTimeout,
		CPUTime: func() time.Duration {
			user, system := metrics.CPUSeconds()
			return time.Duration((user + system) * float64(time.Second))
		},
		CPUQuota: func() float64 { return cgroup.CPUQuota(os.ReadFile) },

		// FirstUsers is the initial access control list, in case this node creates a new cluster.
		FirstUsers:   n.users.FirstUsers(),
		Users:        n.users,
		UsersProblem: n.users.Problem,
	}
	if c.RequirePass != "" {
		o.MayJoin = n.users.MayJoin
	}
	if !c.HasPeers() {
		o.PeerAddr = "" // a single-node cluster that no other node can join
		return o, nil
	}
	if c.PeerAddr == config.PeerAuto {
		o.PeerAddr = autoAddr("127.0.0.1", c.Addr, PeerPortOffset)
	}
	// Check that the port is free. An explicit address must be available, whereas the default falls
	// back to a port that the operating system chooses.
	if err := n.probe(o.PeerAddr); err != nil {
		if c.PeerAddr != config.PeerAuto {
			return nil, fmt.Errorf("cannot serve peers on --peer-addr %s: %w", o.PeerAddr, err)
		}
		n.logger.Info("the default peer port is in use, so another port will be used; see --peer-addr",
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

// commonSettings returns the settings that cluster status compares across nodes. For compression,
// it reports the dictionary that is in use rather than its path, which may differ between nodes.
func (n *Node) commonSettings() map[string]string {
	settings := config.Common(n.live.Current())
	settings[status.Compression] = n.node.Compression()
	return settings
}

// loadSecret reads the cluster secret into o. If the file does not exist and this is the first node
// of the cluster, it creates the secret first.
func (n *Node) loadSecret(o *node.ClusterOptions) (err error) {
	path := n.cfg.ClusterSecretFile
	if len(o.Join) == 0 {
		o.SecretCreated, err = transport.CreateSecret(path)
		if err != nil {
			return err
		}
	}
	if o.SecretCreated {
		n.logger.Info("created the cluster secret; copy the file to the other nodes", "file", path)
	}
	o.Secret, err = transport.ReadSecret(path)
	return err
}

// autoAddr returns the default address for an additional port: the given host, and addr's port plus
// offset. If addr's port is 0 or the sum is out of range, it uses port 0 so that the operating
// system chooses one.
func autoAddr(host, addr string, offset int) string {
	_, port, _ := net.SplitHostPort(addr)
	p, _ := strconv.Atoi(port)
	if p == 0 || p+offset > math.MaxUint16 {
		return net.JoinHostPort(host, "0")
	}
	return net.JoinHostPort(host, strconv.Itoa(p+offset))
}

// advertised returns the address that clients should use to reach the node.
func (n *Node) advertised() string {
	return cmp.Or(n.cfg.AdvertiseAddr, n.Addr())
}

// PeerAddr returns the address that other nodes use to reach this node, or "" if it has no peer
// port.
func (n *Node) PeerAddr() string { return n.node.Network().PeerAddr() }
