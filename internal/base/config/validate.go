package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// queryOverheadBytes is the space that must be allowed for the parts of a command other than its
// value: the key, the options and the protocol framing.
const queryOverheadBytes = 64 << 10

// Validate checks that each setting is within its range and that the settings are consistent with
// each other. The error is a single line that names the setting and explains how to fix it.
// Validate does not access the disk or the network.
func (c *Server) Validate() error {
	return cmp.Or(
		ServerTable().checkRows(c),
		c.checkExposure(c.ExpectsPasswords(), "--users-file or --requirepass"),
		c.checkFront(),
		c.checkNode(),
		c.checkPeerCredentials(),
		c.checkClusterAddresses(),
		c.checkPeers(),
	)
}

// checkNode validates the data directory and the node name.
func (c *Server) checkNode() error {
	switch {
	case c.DataDir == "" && !c.InMemory:
		return invalid("data-dir", "must not be empty unless in-memory is set")
	// NameOfHost returns a valid or empty name unchanged.
	case c.Name != NameOfHost(c.Name):
		return invalid("name", "%q is not a valid name: use at most 64 letters, digits, '.', '-' and '_', "+
			"and start with a letter or digit", excerpt(c.Name))
	}
	return nil
}

// nodeName matches a valid node name. A name cannot start with '-', because it would look like a
// flag.
var nodeName = regexp.MustCompile(`[A-Za-z0-9][\w.-]{0,63}`)

// NameOfHost returns the default node name for a host, which is the first substring of the host
// name that is a valid node name. This is almost always the entire host name.
func NameOfHost(host string) string { return nodeName.FindString(host) }

// HasPeers reports whether the settings allow the node to have peers, now or in the future.
func (c *Server) HasPeers() bool {
	usesPeerSetting := cmp.Or(c.Join, c.ClusterSecretFile, c.PeerTLSCert, c.AdvertisePeerAddr) != ""
	// With the default peer-addr, a node wants peers only if another peer setting is in use.
	wantsPeers := c.PeerAddr != PeerAuto || usesPeerSetting
	return wantsPeers && c.PeerAddr != PeerNone && !c.InMemory
}

// checkPeerCredentials checks that at most one method of authenticating peers is configured.
func (c *Server) checkPeerCredentials() error {
	files := []string{c.PeerTLSCert, c.PeerTLSKey, c.PeerTLSCA}
	usesTLS := cmp.Or(files...) != ""
	switch {
	case usesTLS && slices.Contains(files, ""):
		return errors.New("peer-tls-cert, peer-tls-key and peer-tls-ca: set all three or none")
	case usesTLS && c.ClusterSecretFile != "":
		return errors.New("cluster-secret-file and peer-tls-cert: set only one of them, because " +
			"certificates already authenticate peers")
	}
	return nil
}

// checkClusterAddresses checks the syntax of the advertised addresses and the addresses in Join.
func (c *Server) checkClusterAddresses() error {
	for name, addr := range map[string]string{
		"advertise-addr":               c.AdvertiseAddr,
		"advertise-peer-addr":          c.AdvertisePeerAddr,
		"advertise-redis-cluster-addr": c.AdvertiseRedisClusterAddr,
	} {
		host, port, err := net.SplitHostPort(addr)
		dialable := err == nil && host != "" && port != "" && port != "0"
		if addr != "" && !dialable {
			return invalid(name, "%q is not host:port", addr)
		}
	}
	for _, addr := range c.Seeds() {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return invalid("join", "%q is not host:port", addr)
		}
	}
	return nil
}

// checkPeers checks that a node with peers advertises a reachable address and authenticates other
// nodes.
func (c *Server) checkPeers() error {
	_, peerAddrErr := isLoopbackAddr(c.PeerAddr)
	switch {
	case c.Join != "" && c.InMemory:
		return invalid("join", "an in-memory node cannot have peers")
	case c.Join != "" && c.PeerAddr == PeerNone:
		return invalid("join", "a node without peers (peer-addr none) cannot join a cluster")
	case !c.HasPeers():
		return nil
	case c.AdvertiseAddr == "" && isWildcard(c.Addr):
		return invalid("addr", "%s is a wildcard address: set --advertise-addr to the address that "+
			"clients of the cluster can reach", c.Addr)
	case c.PeerAddr != PeerAuto && peerAddrErr != nil:
		return invalid("peer-addr", "%w, auto or none", peerAddrErr)
	case c.PeerTLSCert == "" && c.ClusterSecretFile == "" && !c.AllowNoAuth:
		return errors.New("cluster-secret-file: not set, so peers are not authenticated and anyone who can " +
			"reach the peer port could read and write all data; set it to a file, which the first node " +
			"will create, or use --peer-tls-cert, --peer-tls-key and --peer-tls-ca, or use --allow-no-auth " +
			"if every host on the network is trusted")
	}
	return nil
}

// Seeds returns the addresses in Join.
func (c *Server) Seeds() []string { return splitList(c.Join) }

// AdminScheme returns the prefix of the admin server's URLs, either "http://" or "https://".
func (c *Server) AdminScheme() string {
	if c.AdminTLS {
		return "https://"
	}
	return "http://"
}

// AddrRequiresTLS reports whether Addr rejects plaintext connections. The Redis Cluster and Sentinel
// ports always treat TLS in the same way as Addr.
func (c *Server) AddrRequiresTLS() bool { return c.TLSCert != "" && c.TLSAddr == "" && !c.TLSOptional }

// ClientTLS returns a phrase for the startup banner that describes the use of TLS on Addr. The
// phrase starts with a comma, or is empty if Addr does not use TLS.
func (c *Server) ClientTLS() string {
	switch {
	case c.TLSOptional:
		return ", with or without TLS"
	case c.AddrRequiresTLS():
		return ", over TLS"
	}
	return ""
}

// AdminNames returns the host names that HTTP requests to AdminAddr may use.
func (c *Server) AdminNames() []string {
	names := splitList(c.AdminHosts)
	for _, addr := range []string{c.AdminAddr, c.AdvertiseAddr, c.AdvertisePeerAddr} {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			names = append(names, host)
		}
	}
	return names
}

// splitList splits a comma-separated list, trimming spaces and omitting empty elements.
func splitList(list string) (parts []string) {
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// requestCopies is the number of copies of a value, rounded up, that a server's buffers hold while
// the value is being written.
const requestCopies = 4

// RaiseLimits raises the connection limits to the minimum that max-value-bytes and output-limit
// require.
func (c *Server) RaiseLimits() {
	c.MaxQueryBytes = max(c.MaxQueryBytes, c.MaxValueBytes+queryOverheadBytes)
	c.OutputLimit = max(c.OutputLimit, c.MaxValueBytes+queryOverheadBytes)
	c.BufferLimit = max(c.BufferLimit, c.OutputLimit, requestCopies*c.MaxValueBytes)
}

// checkFront validates the client-facing TLS settings and limits, which servers and routers share.
func (c *Server) checkFront() error {
	requestBytes := c.MaxValueBytes + queryOverheadBytes
	bufferBytes := requestCopies * c.MaxValueBytes
	tooSmall := func(problem string, limit, needed int64) error {
		return fmt.Errorf(problem+": raise it to %s or lower max-value-bytes (%s)",
			FormatSize(limit), FormatSize(needed), FormatSize(c.MaxValueBytes))
	}
	switch {
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("tls-cert and tls-key: set both or neither")
	case c.TLSClientCA != "" && c.TLSCert == "":
		return errors.New("tls-client-ca: requires tls-cert and tls-key, because client certificates " +
			"work only over TLS")
	case c.TLSAddr != "" && c.TLSCert == "":
		return errors.New("tls-addr: requires tls-cert and tls-key")
	case c.TLSOptional && c.TLSCert == "":
		return errors.New("tls-optional: requires tls-cert and tls-key")
	case c.TLSOptional && c.TLSClientCA != "":
		return errors.New("tls-optional and tls-client-ca: set only one of them, because a client without " +
			"TLS would bypass the certificate check")
	case c.AdminTLS && c.TLSCert == "":
		return errors.New("admin-tls: requires tls-cert and tls-key")
	case c.MaxQueryBytes < requestBytes:
		return tooSmall("max-query-bytes: %s is too small to receive the largest value", c.MaxQueryBytes, requestBytes)
	case c.OutputLimit < requestBytes:
		return tooSmall("output-limit: %s is too small to reply with the largest value", c.OutputLimit, requestBytes)
	case c.BufferLimit < c.OutputLimit:
		return fmt.Errorf("buffer-limit: %s is below output-limit (%s)",
			FormatSize(c.BufferLimit), FormatSize(c.OutputLimit))
	case c.BufferLimit < bufferBytes:
		return tooSmall("buffer-limit: %s is too small to write the largest value", c.BufferLimit, bufferBytes)
	}
	return nil
}

// checkExposure validates the listening addresses. Unless hasPasswords is true or the user has
// opted out of authentication, they must not be reachable from other machines. The error recommends
// passwordFlags as the way to configure passwords.
func (c *Server) checkExposure(hasPasswords bool, passwordFlags string) error {
	if c.Addr == "" {
		return invalid("addr", "must not be empty: clients need an address to connect to")
	}
	checkPort := func(setting, addr string, mayBePublic bool) error {
		local, err := isLoopbackAddr(addr)
		if err != nil {
			return &ValueError{setting, err}
		}
		if local || mayBePublic {
			return nil
		}
		return invalid(setting, "%s is reachable from other machines but no password is set: use %s, or "+
			"use --allow-no-auth to allow access without a password", addr, passwordFlags)
	}
	// Client certificates and protected-mode do not apply to the admin port.
	publicAdmin := hasPasswords || c.AllowNoAuth
	publicTLS := publicAdmin || c.Unprotected() || c.TLSClientCA != ""
	// With tls-addr, the other data ports do not ask for a certificate.
	publicData := publicAdmin || c.Unprotected() || (c.TLSClientCA != "" && c.TLSAddr == "")

	err := checkPort("addr", c.Addr, publicData)
	if c.TLSAddr != "" {
		err = cmp.Or(err, checkPort("tls-addr", c.TLSAddr, publicTLS))
	}
	if c.RedisClusterAddr != RedisClusterAuto && c.RedisClusterAddr != RedisClusterNone {
		err = cmp.Or(err, checkPort("redis-cluster-addr", c.RedisClusterAddr, publicData))
	}
	if c.SentinelAddr != "" {
		err = cmp.Or(err, checkPort("sentinel-addr", c.SentinelAddr, true)) // this port serves no data
	}
	if c.AdminAddr != "" {
		err = cmp.Or(err, checkPort("admin-addr", c.AdminAddr, publicAdmin))
	}
	return cmp.Or(err, c.checkDistinctAddresses())
}

// checkDistinctAddresses checks that no two ports are configured with the same address.
func (c *Server) checkDistinctAddresses() error {
	usedBy := map[string]string{}
	for _, s := range []struct{ name, addr string }{
		{"addr", c.Addr}, {"tls-addr", c.TLSAddr}, {"redis-cluster-addr", c.RedisClusterAddr},
		{"sentinel-addr", c.SentinelAddr}, {"admin-addr", c.AdminAddr},
	} {
		// Port 0 selects any free port, so two such addresses do not collide.
		if _, port, err := net.SplitHostPort(s.addr); err != nil || port == "0" {
			continue
		}
		if other := usedBy[s.addr]; other != "" {
			return invalid(s.name, "is the same as %s (%s): use different ports", other, s.addr)
		}
		usedBy[s.addr] = s.name
	}
	return nil
}

// isWildcard reports whether the host in addr is a wildcard such as 0.0.0.0, which other machines
// cannot use as a destination.
func isWildcard(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

// isLoopbackAddr reports whether addr is reachable only from this machine. It returns an error if
// addr is not a valid host:port. Any host name other than localhost is assumed to be reachable from
// outside, because the address that it resolves to may change.
func isLoopbackAddr(addr string) (bool, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return false, fmt.Errorf("%q is not host:port", addr)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return false, fmt.Errorf("%q is not a port from 0 to 65535", port)
	}
	return IsLoopback(host), nil
}
