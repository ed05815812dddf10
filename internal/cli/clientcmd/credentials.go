package clientcmd

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// password returns the password from the first available source: the command line, the password
// file, the environment, or a prompt on the terminal.
func (s *session) password() (password string, err error) {
	if s.conn.hasPassword {
		return s.conn.password, nil
	}
	if s.conn.passwordFile != "" {
		return s.readPasswordFile()
	}
	if p := s.Getenv("VEGA_PASSWORD"); p != "" {
		return p, nil
	}
	if s.conn.user == "" {
		return "", nil
	}
	if !s.InTerminal || !s.ErrTerminal {
		return "", usagef("--user %s needs a password: set VEGA_PASSWORD or use --password-file", s.conn.user)
	}
	password, err = s.ReadPassword(fmt.Sprintf("Password for %s at %s: ", s.conn.user, s.conn.address))
	s.conn.password = password
	s.conn.hasPassword = err == nil
	return password, err
}

// readPasswordFile returns the first line of the password file. It warns once per session if other
// users have access to the file.
func (s *session) readPasswordFile() (string, error) {
	name := s.conn.passwordFile
	info, err := os.Stat(name)
	isRegular := err == nil && info.Mode().IsRegular()
	if isRegular && info.Mode().Perm()&0o007 != 0 && !s.warned {
		s.warned = true
		s.notef("vega-client: warning: other users can read %s; to fix this, run: chmod 600 %s", name, name)
	}
	password, err := textfile.ReadPasswordFile(name)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	// Without a password, the client would not log in, and would act as the default user.
	if password == "" && s.conn.user != "" && s.conn.user != "default" {
		return "", usagef("--user %s needs a password, but %s is empty", s.conn.user, name)
	}
	if !isRegular { // a pipe can be read only once
		s.conn.password = password
		s.conn.hasPassword = true
	}
	return password, nil
}

// passwordRemark returns a remark to append to the hint for a failed login. It is empty unless the
// password contains a character that is easy to overlook.
func (s *session) passwordRemark() string {
	password, _ := s.password() // an unreadable password has nothing to remark on
	if name := textfile.Invisible(password); name != "" {
		return "; the password contains " + name
	}
	if password != strings.TrimSpace(password) {
		return "; the password begins or ends with a space"
	}
	return ""
}

// tls returns the TLS configuration, or nil if neither a flag nor the URL enables TLS.
func (c *connectionSettings) tls() (*tls.Config, error) {
	if !c.useTLS && c.caFile == "" && c.certFile == "" && c.serverName == "" {
		return c.urlTLS, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.serverName}
	if c.caFile != "" {
		var err error
		config.RootCAs, err = certs.ReadPool(c.caFile)
		if err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
	}
	if (c.certFile == "") != (c.keyFile == "") {
		return nil, usagef("--tls-cert and --tls-key must be used together")
	}
	if c.certFile != "" {
		pair, err := certs.ReadKeyPair(c.certFile, c.keyFile)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// anonymous reports whether the session connects without a password.
func (s *session) anonymous() bool {
	password, err := s.password()
	return password == "" && err == nil
}
