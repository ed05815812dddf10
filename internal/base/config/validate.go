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

// queryOverheadBytes is the minimum size of a command without its value: key, options and protocol
// overhead.
const queryOverheadBytes = 64 << 10

// Validate checks the limits of each setting, and then combinations of settings. The error is one line that
// names the setting and says how to fix it. Validate uses neither disk nor network.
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

// checkNode checks the data directory and the name.
func (c *Server) checkNode() error {
	switch {
	case c.DataDir == "" && !c.InMemory:
		return invalid("data-dir", "must not be empty unless in-memory is set")
	case c.Name != NameOfHost(c.Name):
		return invalid("name", "%q is not a name: use at most 64 letters, digits, "+
			"'.', '-' and '_', and begin with a letter or a digit", excerpt(c.Name))
	}
	return nil
}

// nodeName matches the name of a node. Its first character is not '-', which would look like a flag.
var nodeName = regexp.MustCompile(`[A-Za-z0-9][\w.-]{0,63}`)

// NameOfHost returns the default name of a node: the first part of the host name that is a valid name.
// That is nearly always the whole host name.
func NameOfHost(host string) string { return nodeName.FindString(host) }

// HasPeers reports whether the node has peers, or may get some, according to its settings.
func (c *Server) HasPeers() bool {
	usesPeerSetting := cmp.Or(c.Join, c.ClusterSecretFile, c.PeerTLSCert, c.AdvertisePeerAddr) != ""
	wantsPeers := c.PeerAddr != PeerAuto || usesPeerSetting
	return wantsPeers && c.PeerAddr != PeerNone && !c.InMemory
}

// checkPeerCredentials checks that the settings choose at most one way to authenticate other nodes.
func (c *Server) checkPeerCredentials() error {
	files := []string{c.PeerTLSCert, c.PeerTLSKey, c.PeerTLSCA}
	usesTLS := cmp.Or(files...) != ""
	switch {
	case usesTLS && slices.Contains(files, ""):
		return errors.New("peer-tls-cert, peer-tls-key and peer-tls-ca: give all three or none")
	case usesTLS && c.ClusterSecretFile != "":
		return errors.New("cluster-secret-file and peer-tls-cert: " +
			"give one of them, because certificates authenticate peers too")
	}
	return nil
}

// checkClusterAddresses checks the form of the advertised addresses, and of those in Join.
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

// checkPeers checks that a node which meets other nodes can be reached, and authenticates them.
func (c *Server) checkPeers() error {
	_, badPeerAddr := loopback(c.PeerAddr)
	switch {
	case c.Join != "" && c.InMemory:
		return invalid("join", "a node with in-memory cannot have peers")
	case c.Join != "" && c.PeerAddr == PeerNone:
		return invalid("join", "a node without peers (peer-addr none) cannot join a cluster")
	case !c.HasPeers():
		return nil
	case c.AdvertiseAddr == "" && everyAddress(c.Addr):
		return invalid("addr", "%s is a wildcard address: set --advertise-addr to the address that "+
			"clients of the cluster can reach", c.Addr)
	case c.PeerAddr != PeerAuto && badPeerAddr != nil:
		return invalid("peer-addr", "%w, auto or none", badPeerAddr)
	case c.PeerTLSCert == "" && c.ClusterSecretFile == "" && !c.AllowNoAuth:
		return errors.New("cluster-secret-file: missing, and peers are not authenticated: " +
			"everyone who can reach the peer port could read and write everything; " +
			"set it to a file, which the first node creates, " +
			"or give --peer-tls-cert, --peer-tls-key and --peer-tls-ca, " +
			"or --allow-no-auth if every host in the network is trusted")
	}
	return nil
}

// Seeds returns the addresses in Join.
func (c *Server) Seeds() []string { return splitList(c.Join) }

// AdminScheme returns the beginning of the admin server's URLs: "http://" or "https://".
func (c *Server) AdminScheme() string {
	if c.AdminTLS {
		return "https://"
	}
	return "http://"
}

// ClientTLS describes the encryption of the client ports for a banner: "", or a phrase that starts with a comma.
func (c *Server) ClientTLS() string {
	switch {
	case c.TLSOptional:
		return ", with or without TLS"
	case c.TLSCert != "":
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

// splitList returns the parts of a list that is separated by commas, without spaces and empty parts.
func splitList(list string) (parts []string) {
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// requestCopies is how often a value is in a server's buffers while it is written, rounded up.
const requestCopies = 4

// RaiseLimits raises the limits of connections as far as max-value-bytes and output-limit require.
func (c *Server) RaiseLimits() {
	c.MaxQueryBytes = max(c.MaxQueryBytes, c.MaxValueBytes+queryOverheadBytes)
	c.OutputLimit = max(c.OutputLimit, c.MaxValueBytes+queryOverheadBytes)
	c.BufferLimit = max(c.BufferLimit, c.OutputLimit, requestCopies*c.MaxValueBytes)
}

// checkFront checks the settings for clients: TLS and limits.
func (c *Server) checkFront() error {
	request := c.MaxValueBytes + queryOverheadBytes
	buffers := requestCopies * c.MaxValueBytes
	tooSmall := func(problem string, limit, needed int64) error {
		return fmt.Errorf(problem+": raise it to %s or lower max-value-bytes (%s)",
			FormatSize(limit), FormatSize(needed), FormatSize(c.MaxValueBytes))
	}
	switch {
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("tls-cert and tls-key: give both or neither")
	case c.TLSClientCA != "" && c.TLSCert == "":
		return errors.New("tls-client-ca: needs tls-cert and tls-key, since only TLS carries client certificates")
	case c.TLSOptional && c.TLSCert == "":
		return errors.New("tls-optional: needs tls-cert and tls-key")
	case c.TLSOptional && c.TLSClientCA != "":
		return errors.New("tls-optional and tls-client-ca: give only one of them, " +
			"because a client without TLS would bypass the certificate check")
	case c.AdminTLS && c.TLSCert == "":
		return errors.New("admin-tls: needs tls-cert and tls-key")
	case c.MaxQueryBytes < request:
		return tooSmall("max-query-bytes: %s leaves no room for the largest value", c.MaxQueryBytes, request)
	case c.OutputLimit < request:
		return tooSmall("output-limit: %s is too small to reply with the largest value", c.OutputLimit, request)
	case c.BufferLimit < c.OutputLimit:
		return fmt.Errorf("buffer-limit: %s is below output-limit (%s)",
			FormatSize(c.BufferLimit), FormatSize(c.OutputLimit))
	case c.BufferLimit < buffers:
		return tooSmall("buffer-limit: %s is too small to write the largest value", c.BufferLimit, buffers)
	}
	return nil
}

// checkExposure checks the addresses for clients. Unless the server expects passwords, other machines must
// not reach them. flags names the settings that bring passwords.
func (c *Server) checkExposure(passwords bool, flags string) error {
	if c.Addr == "" {
		return invalid("addr", "must not be empty: clients need an address to connect to")
	}
	checkPort := func(setting, addr string, mayBePublic bool) error {
		local, err := loopback(addr)
		if err != nil {
			return &ValueError{setting, err}
		}
		if local || mayBePublic {
			return nil
		}
		return invalid(setting, "%s can be reached from other machines and no password is set: "+
			"give %s, or --allow-no-auth to allow access without a password", addr, flags)
	}
	// Client certificates and protected-mode do not apply to the admin port.
	publicAdmin := passwords || c.AllowNoAuth
	publicData := publicAdmin || c.TLSClientCA != "" || c.Unprotected()

	err := checkPort("addr", c.Addr, publicData)
	if c.RedisClusterAddr != RedisClusterAuto && c.RedisClusterAddr != RedisClusterNone {
		err = cmp.Or(err, checkPort("redis-cluster-addr", c.RedisClusterAddr, publicData))
	}
	if c.SentinelAddr != "" {
		err = cmp.Or(err, checkPort("sentinel-addr", c.SentinelAddr, true)) // it has no data
	}
	if c.AdminAddr != "" {
		err = cmp.Or(err, checkPort("admin-addr", c.AdminAddr, publicAdmin))
	}
	if _, port, _ := net.SplitHostPort(c.Addr); err == nil && port != "0" && c.Addr == c.AdminAddr {
		return invalid("admin-addr", "is the same as addr (%s): they need different ports", c.Addr)
	}
	return err
}

// everyAddress reports whether addr is a wildcard such as 0.0.0.0, to which other machines cannot connect.
func everyAddress(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

// loopback reports whether addr can be reached only from this machine. A host name other than localhost
// counts as reachable from outside, because its address may change.
func loopback(addr string) (bool, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return false, fmt.Errorf("%q is not host:port", addr)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return false, fmt.Errorf("%q is not a port from 0 to 65535", port)
	}
	return IsLoopback(host), nil
}
