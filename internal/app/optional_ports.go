package app

import (
	"cmp"
	"fmt"
	"net"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// redisClusterPortOffset is the difference between the default Redis Cluster port and the client port: 8345
// for 8342.
const redisClusterPortOffset = 3

// startRedisCluster opens the Redis Cluster port. Most nodes never need it, so a default port that is taken
// does not stop the node. Another port would not help, because clients could not guess it.
func (n *Node) startRedisCluster() error {
	addr := n.cfg.RedisClusterAddr
	isDefault := addr == config.RedisClusterAuto
	if addr == config.RedisClusterNone {
		return nil
	}
	if isDefault {
		host, _, _ := net.SplitHostPort(n.cfg.Addr) // the node listens there
		addr = autoAddr(host, n.cfg.Addr, redisClusterPortOffset)
	}
	bound, err := n.server.StartRedisCluster(addr)
	switch {
	case err == nil:
		n.redisClusterAddr = bound.String()
	case isDefault:
		n.logger.Warn("the Redis Cluster port stays closed: set --redis-cluster-addr to a free address, or to none",
			"addr", addr, "err", err)
	default:
		return fmt.Errorf("cannot serve clients on --redis-cluster-addr %s: %w", addr, err)
	}
	return nil
}

// RedisClusterAddr returns the address of the Redis Cluster port, host:port, or "" if it is closed.
func (n *Node) RedisClusterAddr() string { return n.redisClusterAddr }

// advertisedRedisCluster returns the address at which clients reach the Redis Cluster port, or "" if it is
// closed.
func (n *Node) advertisedRedisCluster() string {
	if n.redisClusterAddr == "" {
		return ""
	}
	return cmp.Or(n.cfg.AdvertiseRedisClusterAddr, n.advertisedPort(n.redisClusterAddr))
}

// startDiscovery opens the port of sentinel-addr, if that is set.
func (n *Node) startDiscovery() error {
	if n.cfg.SentinelAddr == "" {
		return nil
	}
	bound, err := n.server.StartDiscovery(n.cfg.SentinelAddr)
	if err != nil {
		return fmt.Errorf("cannot serve clients on --sentinel-addr %s: %w", n.cfg.SentinelAddr, err)
	}
	n.sentinelAddr = bound.String()
	n.logger.Info("Sentinel clients can find the master without a login", "addr", n.sentinelAddr)
	return nil
}

// advertisedPort returns the address at which clients reach a listener, or "" if bound is empty. A port on the
// host of addr, or on all hosts, is reached at the host that is advertised for addr.
func (n *Node) advertisedPort(bound string) string {
	host, port, err := net.SplitHostPort(bound)
	if err != nil {
		return ""
	}
	if own, _, _ := net.SplitHostPort(n.Addr()); host == own || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(n.advertised())
	}
	return net.JoinHostPort(host, port)
}
