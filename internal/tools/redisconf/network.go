package redisconf

import (
	"net"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

const alwaysTCP = "VegaDB always has a TCP port: use one on loopback, or protect it with a password"

// convertNetwork converts the directives for the address, TLS and the Unix socket. open is true if
// the default user does not need a password.
func (c *converter) convertNetwork(open bool) {
	port, needsCertificate := c.convertPorts()
	socketLine, socket := c.text("unixsocket", "")
	if socketLine != nil {
		c.take(socketLine, "unix-socket", c.path(socket))
	}
	bindLine, host := c.convertBind()
	if c.serving { // the server itself rejects an unprotected public address
		line, mode := c.text("protected-mode", c.Settings.ProtectedMode)
		c.take(line, "protected-mode", mode)
		c.Settings.Addr = net.JoinHostPort(host, port)
		return
	}
	protectedLine, protected := c.yes("protected-mode", "yes")
	protectedLine.judge(NotNeeded, "it matters only for a public address without a password")
	switch {
	case config.IsLoopback(host):
	case port == "":
		host = "127.0.0.1"
		bindLine.judge(NotNeeded, "Redis has no TCP port")
	case needsCertificate && c.Settings.TLSClientCA == "":
		host = "127.0.0.1"
		bindLine.judge(NotPossible, "the certificates of clients cannot be checked, so only loopback is open")
	case !open:
	case protected:
		host = "127.0.0.1"
		bindLine.judge(Taken, "only loopback is open, because protected-mode refuses other machines without a password")
		protectedLine.judge(Taken, "only loopback is open")
	case needsCertificate && c.Users == "":
	case c.Users != "":
		// With a users file, the server rejects remote clients without a password, regardless of
		// protected-mode.
		c.Settings.AllowNoAuth = true
		protectedLine.judge(Taken, "allow-no-auth = true")
		c.warn("the user default has no password (allow-no-auth), as with protected-mode no: other machines " +
			"can use all data; give it a password and remove allow-no-auth before you add a peer address")
	default:
		c.Settings.ProtectedMode = "no"
		protectedLine.judge(Taken, "protected-mode = no")
		c.warn("there is no password, and protected-mode is off: other machines can use all data")
	}
	if port == "" {
		_, port, _ = net.SplitHostPort(config.Default().Addr)
	}
	c.Settings.Addr = net.JoinHostPort(host, port)
	if open && !c.Settings.AllowNoAuth && !c.Settings.Unprotected() {
		c.warn("the user default has no password, as in Redis: programs on this machine can use its rights")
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
		line.judge(NotPossible, alwaysTCP)
		return line, "127.0.0.1"
	case len(others) > 0:
		line.judge(NotPossible, "VegaDB listens on one address, such as %s; 0.0.0.0 would include %s",
			host, strings.Join(others, ", "))
	default:
		line.judge(Taken, "addr has the host %s", host)
	}
	return line, host
}

// convertPorts returns the client port, or "" if Redis does not listen on TCP. If Redis has a TLS
// port, that port takes precedence.
func (c *converter) convertPorts() (port string, needsCertificate bool) {
	_, current, _ := net.SplitHostPort(c.Settings.Addr)
	plainLine, plain := c.port("port", current)
	tlsLine, secure := c.port("tls-port", "")
	switch {
	case secure != "":
		tlsLine.judge(Taken, "addr has the port %s", secure)
		// The server must fail to start even if the plaintext port is only implied by Redis's
		// default.
		if c.serving && plainLine == nil {
			plainLine = tlsLine
		}
		if plain == "" {
			plainLine.judge(NotNeeded, "with TLS, all ports need it")
		} else {
			plainLine.judge(NotPossible,
				"VegaDB has one client port: set port 0, and move these clients to port %s, "+
					"where tls-optional can admit them without TLS", secure)
			c.warn("Redis has the port %s without TLS, and VegaDB only %s with TLS", plain, secure)
		}
		return secure, c.convertTLS()
	case plain == "":
		plainLine.judge(NotPossible, alwaysTCP)
		c.warn("Redis has no TCP port, but VegaDB has: unix-socket-mode does not protect that")
	default:
		plainLine.judge(Taken, "addr has the port %s", plain)
	}
	for _, line := range c.Lines {
		if strings.HasPrefix(line.Name, "tls-") {
			line.judge(NotNeeded, "TLS is off without a tls-port")
		}
	}
	return plain, false
}

// port returns the line and value of a port directive. The value is "" for port 0.
func (c *converter) port(name, otherwise string) (*Line, string) {
	line, value := c.text(name, otherwise)
	if line == nil {
		return nil, otherwise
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
		line, path := c.text(directive, "")
		*to = c.path(path)
		line.judge(Taken, "%s = %s", setting, *to)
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
		line.judge(Taken, "tls-min-version = %s", s.TLSMinVersion)
	}
	if line, user := c.text("tls-auth-clients-user", "off"); strings.EqualFold(user, "off") {
		line.judge(NotNeeded, "it is off")
	} else {
		line.judge(NotPossible, "a certificate does not log a client in: the users need passwords")
	}

	authLine, mode := c.text("tls-auth-clients", "yes")
	if strings.EqualFold(mode, "no") || strings.EqualFold(mode, "optional") {
		for _, line := range []*Line{authLine, c.last("tls-ca-cert-file"), c.last("tls-ca-cert-dir")} {
			line.judge(NotNeeded, "clients need no certificate")
		}
		return false
	}
	file("tls-ca-cert-file", "tls-client-ca", &s.TLSClientCA)
	c.last("tls-ca-cert-dir").judge(NotPossible, "put the certificates into one file, and name it in tls-client-ca")
	authLine.judge(Taken, "with tls-client-ca, clients need a certificate")
	if s.TLSClientCA == "" {
		// The server must fail to start even if the requirement is only implied by Redis's default.
		if c.serving {
			authLine = c.last("tls-port")
		}
		authLine.judge(NotPossible, "it needs tls-ca-cert-file, or tls-auth-clients no")
		c.warn("clients need no certificate until you set tls-client-ca; meanwhile only loopback is open")
	}
	return true
}
