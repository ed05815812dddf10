package app

import (
	"cmp"
	"fmt"
	"net"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// This file opens two optional ports that exist for compatibility with Redis clients. The Redis
// Cluster port serves clients that route requests by slot themselves. The Sentinel port serves
// clients that ask Redis Sentinel for the server's address.

// redisClusterPortOffset is added to the client port to obtain the default Redis Cluster port. For
// example, client port 8342 gives 8345.
const redisClusterPortOffset = 3

// startRedisCluster opens the Redis Cluster port. Most deployments do not use it, so if the default
// port is already in use, the node logs a warning and starts without it. Falling back to another
// port would be pointless, because clients could not guess the number.
func (n *Node) startRedisCluster() error {
	addr := n.cfg.RedisClusterAddr
	isDefault := addr == config.RedisClusterAuto
	if addr == config.RedisClusterNone {
		return nil
	}
	if isDefault {
		host, _, _ := net.SplitHostPort(n.cfg.Addr) // already known to be valid
		addr = autoAddr(host, n.cfg.Addr, redisClusterPortOffset)
	}
	bound, err := n.server.StartRedisCluster(addr)
	switch {
	case err == nil:
		n.redisClusterAddr = bound.String()
	case isDefault:
		n.logger.Warn(`cannot open the Redis Cluster port; set --redis-cluster-addr to a free address or to "none"`,
			"addr", addr, "err", err)
	default:
		return fmt.Errorf("cannot serve clients on --redis-cluster-addr %s: %w", addr, err)
	}
	return nil
}

// RedisClusterAddr returns the Redis Cluster port's address as host:port, or "" if the port is not
// open.
func (n *Node) RedisClusterAddr() string { return n.redisClusterAddr }

// advertisedRedisCluster returns the address that clients should use to reach the Redis Cluster
// port, or "" if the port is not open.
func (n *Node) advertisedRedisCluster() string {
	if n.redisClusterAddr == "" {
		return ""
	}
	return cmp.Or(n.cfg.AdvertiseRedisClusterAddr, n.advertisedPort(n.redisClusterAddr))
}

// startDiscovery opens the Sentinel discovery port if sentinel-addr is set.
func (n *Node) startDiscovery() error {
	if n.cfg.SentinelAddr == "" {
		return nil
	}
	bound, err := n.server.StartDiscovery(n.cfg.SentinelAddr)
	if err != nil {
		return fmt.Errorf("cannot serve clients on --sentinel-addr %s: %w", n.cfg.SentinelAddr, err)
	}
	n.sentinelAddr = bound.String()
	n.logger.Info("Sentinel clients can discover the master without logging in", "addr", n.sentinelAddr)
	return nil
}

// advertisedPort returns the address that clients should use to reach the listener bound to the
// given address, or "" if bound is empty. If the listener is on the same host as the client port,
// or on all interfaces, its host is replaced by the client port's advertised host.
func (n *Node) advertisedPort(bound string) string {
	host, port, err := net.SplitHostPort(bound)
	if err != nil {
		return ""
	}
	if clientHost, _, _ := net.SplitHostPort(n.Addr()); host == clientHost || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(n.advertised())
	}
	return net.JoinHostPort(host, port)
}
