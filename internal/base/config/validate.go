package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// queryOverheadBytes is the minimum size of a command without its value: key, options and protocol
// overhead.
const queryOverheadBytes = 64 << 10

// Validate checks the limits of each setting, and then combinations of settings. The error is one line that
// names the setting and says how to fix it. Validate uses neither disk nor network.
func (c *Server) Validate() error {
	if err := ServerTable().checkRows(c); err != nil {
		return err
	}
	if err := c.checkExposure(c.ExpectsPasswords(), "--users-file or --requirepass"); err != nil {
		return err
	}
	if err := c.checkFront(); err != nil {
		return err
	}
	if c.DataDir == "" && !c.InMemory {
		return &ValueError{"data-dir", errors.New("must not be empty unless in-memory is set")}
	}
	if c.Name != NameOfHost(c.Name) {
		return &ValueError{"name", fmt.Errorf("%q is not a name: use at most 64 letters, digits, "+
			"'.', '-' and '_', and begin with a letter or a digit", excerpt(c.Name))}
	}
	return c.checkPeers()
}

// nodeName matches the name of a node. Its first character is not '-', which would look like a flag.
var nodeName = regexp.MustCompile(`[A-Za-z0-9][\w.-]{0,63}`)

// NameOfHost returns the default name of a node: the first part of the host name that is a valid name.
// That is nearly always the whole host name.
func NameOfHost(host string) string { return nodeName.FindString(host) }

// HasPeers reports whether the node has peers, or may get some, according to its settings.
func (c *Server) HasPeers() bool {
	return c.PeerAddr != PeerNone && !c.InMemory && (c.PeerAddr != PeerAuto || c.Join != "" ||
		c.ClusterSecretFile != "" || c.PeerTLSCert != "" || c.AdvertisePeerAddr != "")
}

// checkPeers checks how the node meets other nodes.
func (c *Server) checkPeers() error {
	given := 0
	for _, file := range []string{c.PeerTLSCert, c.PeerTLSKey, c.PeerTLSCA} {
		if file != "" {
			given++
		}
	}
	if given != 0 && given != 3 {
		return errors.New("peer-tls-cert, peer-tls-key and peer-tls-ca: give all three or none")
	}
	if given != 0 && c.ClusterSecretFile != "" {
		return errors.New("cluster-secret-file and peer-tls-cert: " +
			"give one of them, because certificates authenticate peers too")
	}
	for name, addr := range map[string]string{
		"advertise-addr":               c.AdvertiseAddr,
		"advertise-peer-addr":          c.AdvertisePeerAddr,
		"advertise-redis-cluster-addr": c.AdvertiseRedisClusterAddr,
	} {
		host, port, err := net.SplitHostPort(addr)
		if addr != "" && (err != nil || host == "" || port == "" || port == "0") {
			return &ValueError{name, fmt.Errorf("%q is not host:port", addr)}
		}
	}
	for _, addr := range c.Seeds() {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return &ValueError{"join", fmt.Errorf("%q is not host:port", addr)}
		}
	}
	if c.InMemory && c.Join != "" {
		return &ValueError{"join", errors.New("a node with in-memory cannot have peers")}
	}
	if c.PeerAddr == PeerNone && c.Join != "" {
		return &ValueError{"join", errors.New("a node without peers (peer-addr none) cannot join a cluster")}
	}
	if !c.HasPeers() {
		return nil
	}
	if c.AdvertiseAddr == "" && everyAddress(c.Addr) {
		return &ValueError{"addr", fmt.Errorf("%s is a wildcard address: set --advertise-addr to the address that "+
			"clients of the cluster can reach", c.Addr)}
	}
	if c.PeerAddr != PeerAuto {
		if _, err := loopback(c.PeerAddr); err != nil {
			return &ValueError{"peer-addr", fmt.Errorf("%w, auto or none", err)}
		}
	}
	if given == 0 && c.ClusterSecretFile == "" && !c.AllowNoAuth {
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
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return errors.New("tls-cert and tls-key: give both or neither")
	}
	if c.TLSClientCA != "" && c.TLSCert == "" {
		return errors.New("tls-client-ca: needs tls-cert and tls-key, since only TLS carries client certificates")
	}
	if c.AdminTLS && c.TLSCert == "" {
		return errors.New("admin-tls: needs tls-cert and tls-key")
	}
	request := c.MaxValueBytes + queryOverheadBytes
	if c.MaxQueryBytes < request {
		return fmt.Errorf(
			"max-query-bytes: %s leaves no room for the largest value: raise it to %s or lower max-value-bytes (%s)",
			FormatSize(c.MaxQueryBytes), FormatSize(request), FormatSize(c.MaxValueBytes))
	}
	if c.OutputLimit < request {
		return fmt.Errorf("output-limit: %s is too small to reply with the largest value: "+
			"raise it to %s or lower max-value-bytes (%s)",
			FormatSize(c.OutputLimit), FormatSize(request), FormatSize(c.MaxValueBytes))
	}
	if c.BufferLimit < c.OutputLimit {
		return fmt.Errorf("buffer-limit: %s is below output-limit (%s)",
			FormatSize(c.BufferLimit), FormatSize(c.OutputLimit))
	}
	if least := requestCopies * c.MaxValueBytes; c.BufferLimit < least {
		return fmt.Errorf(
			"buffer-limit: %s is too small to write the largest value: raise it to %s or lower max-value-bytes (%s)",
			FormatSize(c.BufferLimit), FormatSize(least), FormatSize(c.MaxValueBytes))
	}
	return nil
}

// checkExposure checks the addresses for clients. Unless the server expects passwords, other machines must
// not reach them. flags names the settings that bring passwords.
func (c *Server) checkExposure(passwords bool, flags string) error {
	if c.Addr == "" {
		return &ValueError{"addr", errors.New("must not be empty: clients need an address to connect to")}
	}
	exempt := c.TLSClientCA != "" || c.Unprotected()
	for _, port := range []struct {
		setting, addr   string
		skip            bool
		needsNoPassword bool
	}{
		{"addr", c.Addr, false, exempt},
		{
			"redis-cluster-addr", c.RedisClusterAddr,
			c.RedisClusterAddr == RedisClusterAuto || c.RedisClusterAddr == RedisClusterNone, exempt,
		},
		{"admin-addr", c.AdminAddr, c.AdminAddr == "", false},
	} {
		if port.skip {
			continue
		}
		local, err := loopback(port.addr)
		if err != nil {
			return &ValueError{port.setting, err}
		}
		if !local && !passwords && !port.needsNoPassword && !c.AllowNoAuth {
			return &ValueError{port.setting, fmt.Errorf("%s can be reached from other machines and no password is set: "+
				"give %s, or --allow-no-auth to allow access without a password", port.addr, flags)}
		}
	}
	if host, port, _ := net.SplitHostPort(c.Addr); port != "0" && c.Addr == c.AdminAddr {
		return &ValueError{
			"admin-addr",
			fmt.Errorf("is the same as addr (%s): they need different ports", net.JoinHostPort(host, port)),
		}
	}
	return nil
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
	if strings.EqualFold(host, "localhost") {
		return true, nil
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback(), nil
}
