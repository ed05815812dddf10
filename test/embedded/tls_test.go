//go:build integration || long

package embedded

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// writeCertificate writes a self-signed certificate for the loopback address to dir. It returns the
// paths of the certificate and key files, and a pool that trusts the certificate.
func writeCertificate(t *testing.T, dir, name string) (cert, key string, pool *x509.CertPool) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	cert = filepath.Join(dir, "cert.pem")
	key = filepath.Join(dir, "key.pem")
	for file, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "EC PRIVATE KEY", Bytes: keyDER}} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool = x509.NewCertPool()
	pool.AddCert(parsed)
	return cert, key, pool
}

// Besides ordinary commands, the test checks the minimum TLS version, and that Reload picks up a
// renewed certificate without breaking open connections.
func TestTLS_WorksOnInMemoryAndDurableNodes(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"in-memory", "always"} {
		t.Run(policy, func(t *testing.T) {
			certs := t.TempDir()
			cert, key, pool := writeCertificate(t, certs, "first")
			node := vegadbtest.Start(t, func(c *vegadb.Config) {
				c.TLSCert = cert
				c.TLSKey = key
				if policy != "in-memory" {
					c.InMemory = false
					c.DataDir = t.TempDir()
					c.Fsync = policy
				}
			})
			c := redis.NewClient(&redis.Options{Addr: node.Addr(), ReadTimeout: time.Minute, TLSConfig: &tls.Config{RootCAs: pool}})
			defer c.Close()
			exerciseGoRedis(t, c)

			big := strings.Repeat("x", 1<<20)
			if err := c.Set(t.Context(), "big", big, 0).Err(); err != nil {
				t.Fatal(err)
			}
			if got, err := c.Get(t.Context(), "big").Result(); err != nil || got != big {
				t.Fatalf("GET of a 1 MiB value returned %d bytes, %v; want the same value", len(got), err)
			}

			if _, err := tls.Dial("tcp", node.Addr(), &tls.Config{RootCAs: pool, MaxVersion: tls.VersionTLS12}); err == nil {
				t.Error("a TLS 1.2 handshake succeeded, want the minimum version to be 1.3")
			}
			// Overwrite the certificate files, as a renewal would.
			_, _, newPool := writeCertificate(t, certs, "second")
			if err := node.Reload(); err != nil {
				t.Fatal(err)
			}
			renewed := redis.NewClient(&redis.Options{Addr: node.Addr(), ReadTimeout: time.Minute, TLSConfig: &tls.Config{RootCAs: newPool}})
			defer renewed.Close()
			if err := renewed.Ping(t.Context()).Err(); err != nil {
				t.Errorf("PING from a client that trusts only the renewed certificate failed: %v", err)
			}
			if err := c.Ping(t.Context()).Err(); err != nil {
				t.Errorf("PING on a connection opened before the renewal failed: %v", err)
			}
		})
	}
}

func TestTLS_OptionalServesClientsWithAndWithoutIt(t *testing.T) {
	t.Parallel()
	cert, key, pool := writeCertificate(t, t.TempDir(), "server")
	node := vegadbtest.Start(t, func(c *vegadb.Config) {
		c.TLSCert = cert
		c.TLSKey = key
		c.TLSOptional = true
		c.RedisClusterAddr = "127.0.0.1:0"
	})
	connect := func(addr string, secure *tls.Config) *redis.Client {
		c := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: time.Minute, TLSConfig: secure})
		t.Cleanup(func() { c.Close() })
		return c
	}
	// The TLS client connects first, so the index is also the number of clients without TLS.
	for plainClients, secure := range []*tls.Config{{RootCAs: pool}, nil} {
		info, err := connect(node.Addr(), secure).Info(t.Context(), "clients").Result()
		if want := fmt.Sprintf("clients_without_tls:%d\r", plainClients); !strings.Contains(info, want) {
			t.Errorf("INFO clients = %q, %v, want %q", info, err, want)
		}
		shards, err := connect(node.RedisClusterAddr(), secure).ClusterShards(t.Context()).Result()
		if err != nil {
			t.Fatal(err)
		}
		if n := shards[0].Nodes[0]; n.Port == 0 || n.TLSPort != n.Port {
			t.Errorf("CLUSTER SHARDS lists port %d and tls-port %d, want the same port twice", n.Port, n.TLSPort)
		}
	}
}

// With tls-addr, that port requires TLS and a certificate, and never refers a client to the other
// ports, which do not use TLS.
func TestTLS_SecondPortServesTheSameDataAsThePlainPort(t *testing.T) {
	t.Parallel()
	cert, key, pool := writeCertificate(t, t.TempDir(), "server and client")
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	secure := &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}}
	dialTLS := func(addr string, config *tls.Config) *resptest.Client {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		config = config.Clone()
		config.ServerName = "127.0.0.1"
		return resptest.New(t, tls.Client(conn, config))
	}
	configure := func(c *vegadb.Config) {
		c.TLSAddr = "127.0.0.1:0"
		c.TLSCert = cert
		c.TLSKey = key
		c.TLSClientCA = cert
	}
	single := vegadbtest.Start(t, configure, func(c *vegadb.Config) { c.AdvertiseAddr = "localhost:1" })
	member := vegadbtest.StartCluster(t, 2, configure).Nodes()[1]
	for _, node := range []*vegadb.Node{single, member} {
		plain := resptest.Dial(t, node.Addr())
		plain.Want("+OK", "SET k v")
		dialTLS(node.TLSAddr(), secure).Want("v", "GET k")
		for name, c := range map[string]*resptest.Client{
			"plaintext":      resptest.Dial(t, node.TLSAddr()),
			"no certificate": dialTLS(node.TLSAddr(), &tls.Config{RootCAs: pool}),
		} {
			if reply := c.Do("GET k"); !resptest.Lost(reply) && !strings.Contains(reply, "requires TLS") {
				t.Errorf("%s: GET at tls-addr returned %q, want a rejection", name, reply)
			}
		}

		db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.TLSAddr()}, TLS: secure,
			Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr != node.TLSAddr() {
					t.Errorf("a native client of tls-addr dialed %s", addr)
				}
				return new(net.Dialer).DialContext(ctx, network, addr)
			}})
		if err != nil {
			t.Fatal(err)
		}
		if value, err := db.Get(t.Context(), "k"); string(value) != "v" {
			t.Errorf("native Get at tls-addr = %q, %v; want v", value, err)
		}
		db.Close()
	}
	const findMaster = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
	_, port, _ := net.SplitHostPort(single.TLSAddr())
	dialTLS(single.TLSAddr(), secure).WantWords("localhost "+port, findMaster)
	dialTLS(member.TLSAddr(), secure).Want("-ERR unknown command...", findMaster)
	if shards := resptest.Dial(t, member.RedisClusterAddr()).Words("CLUSTER SHARDS"); !strings.Contains(shards, " port ") ||
		strings.Contains(shards, "tls-port") {
		t.Errorf("CLUSTER SHARDS = %q, want only plaintext ports", shards)
	}
}

func TestTLS_ClientsWithoutACertificateAreRejected(t *testing.T) {
	t.Parallel()
	cert, key, pool := writeCertificate(t, t.TempDir(), "server and client")
	node := vegadbtest.Start(t, func(c *vegadb.Config) { c.TLSCert, c.TLSKey, c.TLSClientCA = cert, key, cert })
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		certs []tls.Certificate
		ok    bool
	}{"with a certificate": {[]tls.Certificate{pair}, true}, "without": {nil, false}} {
		c := redis.NewClient(&redis.Options{Addr: node.Addr(), MaxRetries: -1, ReadTimeout: time.Minute, TLSConfig: &tls.Config{RootCAs: pool, Certificates: test.certs}})
		if err := c.Ping(t.Context()).Err(); (err == nil) != test.ok {
			t.Errorf("client %s: PING returned %v, want success: %v", name, err, test.ok)
		}
		c.Close()
	}
}

// A client requests far more data than it reads. The server must disconnect it instead of buffering
// all the replies, and must keep serving other clients.
func TestTLS_ClientThatNeverReadsIsDisconnected(t *testing.T) {
	t.Parallel()
	cert, key, pool := writeCertificate(t, t.TempDir(), "server")
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := vegadbtest.Start(t, func(c *vegadb.Config) {
				c.MaxValueBytes = 1 << 20
				c.OutputLimit = 8 << 20
				c.WriteTimeout = time.Second
				if secure {
					c.TLSCert = cert
					c.TLSKey = key
				}
			})
			dial := func() net.Conn {
				t.Helper()
				conn, err := bubble.Dial(t, node.Addr())
				if err != nil {
					t.Fatal(err)
				}
				if secure {
					return tls.Client(conn, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
				}
				return conn
			}
			nonReader := dial()
			defer nonReader.Close()
			fmt.Fprintf(nonReader, "SET big %s\r\n", strings.Repeat("x", 60<<10))
			go func() {
				request := []byte(strings.Repeat("GET big\r\n", 500)) // 30 MB of replies per write
				for {
					if _, err := nonReader.Write(request); err != nil {
						return
					}
				}
			}()
			suite.EventuallySucceeds(t, func() error {
				for _, n := range node.Facts().Server.Closed {
					if n > 0 {
						return nil
					}
				}
				return errors.New("the client is still connected")
			})
			other := dial()
			defer other.Close()
			resptest.New(t, other).Want("+PONG", "PING")
			nonReader.SetReadDeadline(time.Now().Add(15 * time.Second))
			// Drain what the server had sent. The bound is well above the output limit, because the
			// kernel's socket buffers also hold replies.
			if n, err := io.Copy(io.Discard, nonReader); n > 64<<20 {
				t.Errorf("the server buffered %d bytes for a client with an output limit of 8 MiB "+
					"(read error: %v)", n, err)
			}
		})
	}
}
