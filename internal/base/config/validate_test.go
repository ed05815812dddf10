package config

import (
	"strings"
	"testing"
)

// Validate must reject settings that would expose a client, admin or peer port without
// authentication. Each case changes the default settings, and want is a substring of the expected
// error.
func TestValidate_PublicAddressRequiresPasswordOrAllowNoAuth(t *testing.T) {
	const exposed = "--allow-no-auth"
	for _, tc := range []struct {
		name   string
		change func(*Server)
		want   string // empty if the settings are valid
	}{
		{"peers on another machine", func(c *Server) { c.PeerAddr = "10.0.0.1:8344" }, "cluster-secret-file"},
		{"peers on a trusted network", func(c *Server) { c.PeerAddr, c.AllowNoAuth = "10.0.0.1:8344", true }, ""},
		{"peers with certificates", func(c *Server) {
			c.PeerAddr = "10.0.0.1:8344"
			c.PeerTLSCert = "c"
			c.PeerTLSKey = "k"
			c.PeerTLSCA = "a"
		}, ""},
		{"peers with a shared secret",
			func(c *Server) { c.PeerAddr, c.ClusterSecretFile = "10.0.0.1:8344", "s" }, ""},
		// Unlike the client ports, the peer port requires authentication even on the loopback
		// interface.
		{"peers on this machine", func(c *Server) { c.PeerAddr = "127.0.0.1:8344" }, "cluster-secret-file"},
		{"joining without credentials", func(c *Server) { c.Join = "127.0.0.1:8344" }, "cluster-secret-file"},
		{"both a secret and certificates", func(c *Server) {
			c.ClusterSecretFile = "s"
			c.PeerTLSCert = "c"
			c.PeerTLSKey = "k"
			c.PeerTLSCA = "a"
		}, "set only one of them"},
		{"incomplete peer TLS settings", func(c *Server) { c.PeerTLSCert = "c" }, "peer-tls-cert"},
		{"joining without peers", func(c *Server) { c.PeerAddr, c.Join = PeerNone, "127.0.0.1:1" }, "join"},
		{"joining an invalid address", func(c *Server) { c.Join = "127.0.0.1:1,there" }, "join"},
		{"wildcard address with peers", func(c *Server) {
			c.Addr, c.AllowNoAuth, c.PeerAddr = "0.0.0.0:1", true, "127.0.0.1:2"
		}, "--advertise-addr"},
		{"wildcard address, joining", func(c *Server) { c.Addr, c.AllowNoAuth, c.Join = ":1", true, "127.0.0.1:2" },
			"--advertise-addr"},
		{"advertised address without a port", func(c *Server) { c.AdvertiseAddr = "host" }, "advertise-addr"},
		{"loopback v4", func(c *Server) { c.Addr = "127.8.8.8:1" }, ""},
		{"loopback v6", func(c *Server) { c.Addr = "[::1]:1" }, ""},
		{"mapped loopback", func(c *Server) { c.Addr = "[::ffff:127.0.0.1]:1" }, ""},
		{"localhost", func(c *Server) { c.Addr, c.AdminAddr = "localhost:1", "LOCALHOST:2" }, ""},
		{"all interfaces", func(c *Server) { c.Addr = ":8342" }, exposed},
		{"all interfaces v4", func(c *Server) { c.Addr = "0.0.0.0:8342" }, exposed},
		{"all interfaces v6", func(c *Server) { c.Addr = "[::]:8342" }, exposed},
		// Any host name other than localhost is assumed to be public.
		{"a name", func(c *Server) { c.Addr = "db.example.com:8342" }, exposed},
		{"admin on all interfaces", func(c *Server) { c.AdminAddr = ":8343" }, exposed},
		{"no admin", func(c *Server) { c.AdminAddr = "" }, ""},
		{"with users", func(c *Server) { c.Addr, c.AdminAddr, c.UsersFile = ":1", ":2", "u" }, ""},
		{"allowed", func(c *Server) { c.Addr, c.AdminAddr, c.AllowNoAuth = ":1", ":2", true }, ""},
		{"client certificates guard data", func(c *Server) { c.Addr, c.TLSCert, c.TLSKey, c.TLSClientCA = ":1", "c", "k", "ca" }, ""},
		{"client certificates do not guard admin", func(c *Server) {
			c.Addr = ":1"
			c.AdminAddr = ":2"
			c.TLSCert = "c"
			c.TLSKey = "k"
			c.TLSClientCA = "ca"
		}, exposed},
		{"tls-addr without a password", func(c *Server) { c.TLSAddr, c.TLSCert, c.TLSKey = ":1", "c", "k" }, exposed},
		{"client certificates guard tls-addr", withCertifiedPort(func(*Server) {}), ""},
		{"client certificates do not guard a plain addr", withCertifiedPort(func(c *Server) { c.Addr = ":2" }), exposed},
		{"or a plain Redis Cluster port", withCertifiedPort(func(c *Server) { c.RedisClusterAddr = ":2" }), exposed},
		{"TLS without a password", func(c *Server) { c.Addr, c.TLSCert, c.TLSKey = ":1", "c", "k" }, exposed},
	} {
		t.Run(tc.name, func(t *testing.T) { checkValidate(t, tc.change, tc.want) })
	}
}

// withCertifiedPort extends change with a public tls-addr that requires client certificates.
func withCertifiedPort(change func(*Server)) func(*Server) {
	return func(c *Server) {
		c.TLSAddr = ":1"
		c.TLSCert = "c"
		c.TLSKey = "k"
		c.TLSClientCA = "ca"
		change(c)
	}
}

func TestRedisPorts_DescribeEachUseOfTLS(t *testing.T) {
	for want, c := range map[[2]string]Server{
		{"1", "0"}: {Addr: ":1"},
		{"0", "1"}: {Addr: ":1", TLSCert: "c"},
		{"1", "1"}: {Addr: ":1", TLSCert: "c", TLSOptional: true},
		{"1", "2"}: {Addr: ":1", TLSCert: "c", TLSAddr: ":2"},
	} {
		if plain, secure := c.RedisPorts(); [2]string{plain, secure} != want {
			t.Errorf("RedisPorts() = %s, %s; want %v", plain, secure, want)
		}
	}
}

// A joining node relies on the cluster's passwords if certificates leave a public port unprotected.
func TestExpectsPasswords_IfAPlainPortIsPublic(t *testing.T) {
	for addr, want := range map[string]bool{"127.0.0.1:2": false, "10.0.0.1:2": true} {
		c := Server{Addr: addr, Join: "10.0.0.2:3"}
		withCertifiedPort(func(*Server) {})(&c)
		if got := c.ExpectsPasswords(); got != want {
			t.Errorf("ExpectsPasswords() with addr %s = %v, want %v", addr, got, want)
		}
	}
}

func TestValidate_NameIsOneShortWord(t *testing.T) {
	for _, name := range []string{"", "7", "db-1.eu_west.Example", strings.Repeat("a", 64)} {
		checkValidate(t, func(c *Server) { c.Name = name }, "")
	}
	for _, name := range []string{"-db", "db 1", "db:7012", "db/3f2a", "dé", strings.Repeat("a", 65)} {
		checkValidate(t, func(c *Server) { c.Name = name }, "is not a valid name")
	}
}

func TestNameOfHost_IsValidForEveryHostName(t *testing.T) {
	for host, want := range map[string]string{
		"db1.example.com": "db1.example.com", "(none)": "none", "Ana's laptop": "Ana", "": "",
		strings.Repeat("a", 200): strings.Repeat("a", 64),
	} {
		if got := NameOfHost(host); got != want {
			t.Errorf("NameOfHost(%q) = %q, want %q", host, got, want)
		}
	}
}

func TestValidate_RejectsInconsistentSettings(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*Server)
		want   string
	}{
		{"no address", func(c *Server) { c.Addr = "" }, "addr"},
		{"no port", func(c *Server) { c.Addr = "localhost" }, "host:port"},
		{"port too high", func(c *Server) { c.Addr = "127.0.0.1:65536" }, "65535"},
		{"port by name", func(c *Server) { c.Addr = "127.0.0.1:http" }, "65535"},
		{"bad admin address", func(c *Server) { c.AdminAddr = "8343" }, "admin-addr"},
		{"same port", func(c *Server) { c.AdminAddr = c.Addr }, "admin-addr"},
		{"same TLS port", withCertifiedPort(func(c *Server) { c.TLSAddr = c.Addr }), "tls-addr: is the same as addr"},
		{"tls-addr without a certificate", func(c *Server) { c.TLSAddr = "127.0.0.1:1" }, "tls-addr: requires"},
		{"both on port 0", func(c *Server) { c.Addr, c.AdminAddr = "127.0.0.1:0", "127.0.0.1:0" }, ""},
		{"no directory", func(c *Server) { c.DataDir = "" }, "data-dir"},
		{"no directory in memory", func(c *Server) { c.DataDir, c.InMemory = "", true }, ""},
		{"certificate without key", func(c *Server) { c.TLSCert = "c" }, "tls-key"},
		{"key without certificate", func(c *Server) { c.TLSKey = "k" }, "tls-cert"},
		{"optional TLS without a certificate", func(c *Server) { c.TLSOptional = true }, "tls-optional: requires"},
		{"optional TLS with client certificates", func(c *Server) {
			c.TLSCert = "c"
			c.TLSKey = "k"
			c.TLSClientCA = "ca"
			c.TLSOptional = true
		}, "bypass"},
		{"client CA without TLS", func(c *Server) { c.TLSClientCA = "ca" }, "tls-client-ca"},
		{"query smaller than value", func(c *Server) { c.MaxQueryBytes = c.MaxValueBytes }, "max-query-bytes"},
		{"output smaller than value", func(c *Server) { c.OutputLimit = 1 << 20 }, "output-limit"},
		{"buffer-limit below output-limit", func(c *Server) { c.BufferLimit = c.OutputLimit - 1 }, "buffer-limit"},
		{"out-of-range number set in code", func(c *Server) { c.Partitions = -1 }, "partitions"},
		{"unknown word set in code", func(c *Server) { c.Fsync = "sometimes" }, "fsync"},
		// proxy-timeout is simply the first setting for which zero is out of range.
		{"empty struct", func(c *Server) { *c = Server{} }, "proxy-timeout"},
	} {
		t.Run(tc.name, func(t *testing.T) { checkValidate(t, tc.change, tc.want) })
	}
}

// checkValidate applies change to the default settings and validates them. It checks that the error
// contains want or, if want is empty, that there is no error.
func checkValidate(t *testing.T, change func(*Server), want string) {
	t.Helper()
	c := Default()
	change(&c)
	err := c.Validate()
	switch {
	case want == "" && err != nil:
		t.Errorf("Validate() = %v, want nil", err)
	case want != "" && err == nil:
		t.Errorf("Validate() = nil, want an error containing %q", want)
	case want != "" && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n")):
		t.Errorf("Validate() = %q, want a single line containing %q", err, want)
	}
}
