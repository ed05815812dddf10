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
	if err != nil {
		// Do not wrap err, because it may contain part of the password.
		return s, errors.New(
			"this is not an address: write redis://user:password@host:port, with special characters such as / as %2F")
	}
	switch u.Scheme {
	case "redis", "valkey":
	case "rediss", "valkeys":
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	default:
		return s, fmt.Errorf("%s:// is no address of a Redis: write redis://host:port, or rediss:// for TLS", u.Scheme)
	}
	switch {
	case u.Hostname() == "":
		return s, fmt.Errorf("the address has no host: write redis://host:port")
	case strings.Trim(u.Path, "/0") != "":
		return s, fmt.Errorf("%s chooses a database, but a server is always read as a whole: leave it out", u.Path)
	}
	s.Address = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))
	s.Username = u.User.Username()
	s.Password, _ = u.User.Password()
	if s.Username == "default" {
		s.Username = "" // for servers that do not support ACL users
	}
	return s, nil
}
