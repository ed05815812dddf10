package redisconf

import (
	"net"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// This file converts the network directives of a redis.conf to VegaDB settings. Redis can listen on
// several hosts, whereas each of VegaDB's ports has a single address. Where the two cannot be
// matched, the conversion chooses the more restrictive option, usually loopback only.
//
// Each directive is a Line, whose verdict tells the user what happened: it was converted (Taken),
// serves no purpose in VegaDB (NotNeeded), or cannot be honored (NotPossible). Lookups return a nil
// Line for an absent directive, and setVerdict then does nothing.
//
// If c.serving is true, the settings are for a server that is starting up with Redis's
// configuration, and NotPossible makes the startup fail. Otherwise they are for a generated
// configuration file.

const alwaysTCP = "VegaDB always has a TCP port: bind it to loopback, or protect it with a password"

// convertNetwork converts the directives for the address, TLS and the Unix socket. passwordless is
// true if the default user does not need a password.
func (c *converter) convertNetwork(passwordless bool) {
	port, secondPort, needsCertificate := c.convertPorts()
	socketLine, socket := c.stringValue("unixsocket", "")
	if socketLine != nil {
		c.applySetting(socketLine, "unix-socket", c.resolvePath(socket))
	}
	bindLine, host := c.convertBind()
	if c.serving { // the server itself rejects an unprotected public address
		line, mode := c.stringValue("protected-mode", c.Settings.ProtectedMode)
		c.applySetting(line, "protected-mode", mode)
		c.listen(host, port, secondPort)
		return
	}
	// Keep a public address only if Redis would have accepted the same remote clients. The empty
	// cases below keep the host unchanged, because it is loopback, or is protected by a password or
	// by client certificates.
	protectedLine, protected := c.boolValue("protected-mode", "yes")
	protectedLine.setVerdict(NotNeeded, "it matters only for a public address without a password")
	switch {
	case config.IsLoopback(host):
	case port == "":
		host = "127.0.0.1"
		bindLine.setVerdict(NotNeeded, "Redis has no TCP port")
	case needsCertificate && c.Settings.TLSClientCA == "":
		host = "127.0.0.1"
		bindLine.setVerdict(NotPossible,
			"client certificates cannot be verified, so the server listens only on loopback")
	case !passwordless:
	case protected:
		host = "127.0.0.1"
		bindLine.setVerdict(Taken, "the server listens only on loopback, because protected-mode rejects "+
			"remote clients when there is no password")
		protectedLine.setVerdict(Taken, "the server listens only on loopback")
	case needsCertificate && secondPort == "" && c.Users == "":
	case c.Users != "":
		// With a users file, the server rejects remote clients without a password, regardless of
		// protected-mode.
		c.Settings.AllowNoAuth = true
		protectedLine.setVerdict(Taken, "allow-no-auth = true")
		c.warn("the default user has no password (allow-no-auth), as with protected-mode no: other " +
			"machines can access all data; set a password and remove allow-no-auth before you add a peer address")
	default:
		c.Settings.ProtectedMode = "no"
		protectedLine.setVerdict(Taken, "protected-mode = no")
		c.warn("there is no password, and protected-mode is off: other machines can access all data")
	}
	if port == "" {
		_, port, _ = net.SplitHostPort(config.Default().Addr)
	}
	c.listen(host, port, secondPort)
	if passwordless && !c.Settings.AllowNoAuth && !c.Settings.Unprotected() {
		c.warn("the default user has no password, as in Redis: any program on this machine can connect as that user")
	}
}

// listen sets addr, and also tls-addr unless secondPort is "".
func (c *converter) listen(host, port, secondPort string) {
	c.Settings.Addr = net.JoinHostPort(host, port)
	if secondPort != "" {
		c.Settings.TLSAddr = net.JoinHostPort(host, secondPort)
	}
}

// convertBind returns the host on which Redis listens.
func (c *converter) convertBind() (line *Line, host string) {
	line = c.last("bind")
	if line == nil {
		return nil, c.host
	}
	host, others := config.BindHost(strings.Fields(line.joined()))
	switch {
	case host == "":
		line.setVerdict(NotPossible, alwaysTCP)
		return line, "127.0.0.1"
	case len(others) > 0:
		line.setVerdict(NotPossible, "VegaDB listens on a single address, such as %s; 0.0.0.0 would also cover %s",
			host, strings.Join(others, ", "))
	default:
		line.setVerdict(Taken, "addr uses host %s", host)
	}
	return line, host
}

// convertPorts returns the port of addr, or "" if Redis does not listen on TCP. If Redis has both a
// plaintext and a TLS port, the TLS port is returned as secondPort. needsCertificate reports whether
// the TLS port requires client certificates.
func (c *converter) convertPorts() (port, secondPort string, needsCertificate bool) {
	_, current, _ := net.SplitHostPort(c.Settings.Addr)
	plainLine, plainPort := c.port("port", current)
	tlsLine, tlsPort := c.port("tls-port", "")
	switch {
	case tlsPort != "" && c.Settings.TLSAddr != "":
		c.fail(tlsLine, "cannot be combined with tls-addr")
		return plainPort, "", false
	case tlsPort != "" && plainPort == "":
		tlsLine.setVerdict(Taken, "addr uses port %s", tlsPort)
		plainLine.setVerdict(NotNeeded, "addr requires TLS")
		return tlsPort, "", c.convertTLS()
	case tlsPort != "" && plainPort == tlsPort:
		tlsLine.setVerdict(NotPossible, "port %s is also the plaintext port: set port to 0 or to another number", tlsPort)
		plainLine.setVerdict(NotNeeded, "addr requires TLS")
		return tlsPort, "", c.convertTLS()
	case tlsPort != "":
		tlsLine.setVerdict(Taken, "tls-addr uses port %s", tlsPort)
		plainLine.setVerdict(Taken, "addr uses port %s", plainPort)
		if plainLine == nil {
			c.warn("port %s accepts clients without TLS, as in Redis; set port 0 to close it", plainPort)
		}
		return plainPort, tlsPort, c.convertTLS()
	case plainPort == "":
		plainLine.setVerdict(NotPossible, alwaysTCP)
		c.warn("Redis has no TCP port, but VegaDB does, and unix-socket-mode does not protect it")
	default:
		plainLine.setVerdict(Taken, "addr uses port %s", plainPort)
	}
	for _, line := range c.Lines {
		if strings.HasPrefix(line.Name, "tls-") {
			line.setVerdict(NotNeeded, "TLS is off without a tls-port")
		}
	}
	return plainPort, "", false
}

// port returns the line and value of a port directive, or nil and fallback if the directive is
// absent. The value is "" for port 0, which disables the port.
func (c *converter) port(name, fallback string) (*Line, string) {
	line, value := c.stringValue(name, fallback)
	if line == nil {
		return nil, fallback
	}
	n, err := strconv.ParseUint(value, 10, 16)
	if err != nil {
		c.fail(line, "needs a number up to 65535")
	}
	if n == 0 {
		return line, ""
	}
	return line, strconv.FormatUint(n, 10)
}

// convertTLS converts the TLS directives and reports whether Redis requires client certificates.
func (c *converter) convertTLS() (needsCertificate bool) {
	s := &c.Settings
	file := func(directive, setting string, to *string) {
		// Without the directive, VegaDB's own setting stays in effect.
		if line, path := c.stringValue(directive, ""); line != nil {
			*to = c.resolvePath(path)
			line.setVerdict(Taken, "%s = %s", setting, *to)
		}
	}
	file("tls-cert-file", "tls-cert", &s.TLSCert)
	file("tls-key-file", "tls-key", &s.TLSKey)
	if s.TLSCert == "" || s.TLSKey == "" {
		c.fail(c.last("tls-port"), "needs tls-cert-file and tls-key-file")
	}
	s.TLSMinVersion = "1.2"
	if line := c.last("tls-protocols"); line != nil {
		if strings.EqualFold(line.joined(), "TLSv1.3") {
			s.TLSMinVersion = "1.3"
		}
		line.setVerdict(Taken, "tls-min-version = %s", s.TLSMinVersion)
	}
	if line, user := c.stringValue("tls-auth-clients-user", "off"); strings.EqualFold(user, "off") {
		line.setVerdict(NotNeeded, "it is off")
	} else {
		line.setVerdict(NotPossible, "a certificate does not authenticate a user: users need passwords")
	}
	for _, name := range []string{"tls-replication", "tls-cluster"} {
		if line, encrypts := c.boolValue(name, "no"); encrypts && s.HasPeers() && s.PeerTLSCert == "" {
			line.setVerdict(NotPossible, "traffic between nodes is encrypted only with peer-tls-cert")
		}
	}

	authLine, mode := c.stringValue("tls-auth-clients", "yes")
	if strings.EqualFold(mode, "no") || strings.EqualFold(mode, "optional") {
		for _, line := range []*Line{authLine, c.last("tls-ca-cert-file"), c.last("tls-ca-cert-dir")} {
			line.setVerdict(NotNeeded, "clients do not need a certificate")
		}
		return false
	}
	file("tls-ca-cert-file", "tls-client-ca", &s.TLSClientCA)
	c.last("tls-ca-cert-dir").setVerdict(NotPossible, "combine the certificates into one file, and set "+
		"tls-client-ca to that file")
	authLine.setVerdict(Taken, "with tls-client-ca, clients need a certificate")
	if s.TLSClientCA == "" {
		// The server must fail to start even if the requirement is only implied by Redis's default.
		if c.serving {
			authLine = c.last("tls-port")
		}
		authLine.setVerdict(NotPossible, "it needs tls-ca-cert-file, or tls-auth-clients no")
		c.warn("clients do not need a certificate until you set tls-client-ca; " +
			"until then, the server listens only on loopback")
	}
	return true
}
