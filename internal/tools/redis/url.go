package redis

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
)

// ParseURL parses a URL of the form redis://[user:password@]host[:port], or rediss://… for TLS.
// Text without a scheme is interpreted as host[:port].
func ParseURL(text string) (s Server, err error) {
	if !strings.Contains(text, "://") {
		text = "redis://" + text
	}
	u, err := url.Parse(text)
	// An unescaped / ? or # in the password can move the rest of it behind the host.
	if err != nil || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		// Do not wrap err, because it may contain part of the password.
		return s, errors.New(
			"invalid address: use redis://user:password@host:port, and escape special characters such as / as %2F")
	}
	switch u.Scheme {
	case "redis", "valkey":
	case "rediss", "valkeys":
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	default:
		return s, fmt.Errorf("unsupported scheme %s://; use redis://host:port, or rediss:// for TLS", u.Scheme)
	}
	switch {
	case u.Hostname() == "":
		return s, fmt.Errorf("the address has no host: use redis://host:port")
	// The path is a database number. Only "", "/" and "/0" are meant to pass.
	case strings.Trim(u.Path, "/0") != "":
		return s, fmt.Errorf("%s chooses a database, but all databases are always read: remove it "+
			"from the address", u.Path)
	}
	s.Address = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))
	s.Username = u.User.Username()
	s.Password, _ = u.User.Password()
	if s.Username == "default" {
		s.Username = "" // for servers that do not support ACL users
	}
	return s, nil
}
