package netloop

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"io"
	"math/big"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run a crypto/tls client against an echo server (see echo_test.go) on both drivers.
// Many of them manipulate the raw socket underneath the client, to control how TLS records are
// split or to corrupt them.

// selfSigned returns a self-signed certificate and a pool that trusts it.
func selfSigned(t *testing.T) (tls.Certificate, *x509.CertPool) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	leaf, _ := x509.ParseCertificate(der)
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, pool
}

// runWithTLS runs test against both drivers with TLS enabled. If configure is not nil, it is called
// to adjust the options.
func runWithTLS(t *testing.T, configure func(*Options), test func(*testing.T, Driver, netip.AddrPort)) {
	cert, _ := selfSigned(t)
	for name, driver := range map[string]func(Options) Driver{
		"loop":    func(o Options) Driver { return New(o, 1) },
		"streams": func(o Options) Driver { return NewStreams(o) },
	} {
		t.Run(name, func(t *testing.T) {
			settings := config.Default()
			settings.HandshakeTimeout = 2 * timeout
			o := testOptions(settings)
			o.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
			if configure != nil {
				configure(&o)
			}
			d := driver(o)
			test(t, d, start(t, d))
		})
	}
}

// insecureConfig returns a client configuration that accepts any server certificate.
func insecureConfig() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

// bufferingConn is a net.Conn that buffers writes instead of sending them while hold is set.
type bufferingConn struct {
	net.Conn
	hold bool
	held []byte
}

func (h *bufferingConn) Write(p []byte) (int, error) {
	if !h.hold {
		return h.Conn.Write(p)
	}
	h.held = append(h.held, p...)
	return len(p), nil
}

// expect reads len(want) bytes from r and fails the test if they differ from want.
func expect(t *testing.T, r io.Reader, want []byte) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("read %d of %d bytes (contents match: %v, error: %v), want all bytes to match",
			n, len(want), bytes.Equal(got, want), err)
	}
}

func random(n int) []byte {
	p := make([]byte, n)
	rand.Read(p)
	return p
}

// The client sends two records one byte at a time. A round trip on a second connection after each
// byte makes the server read the bytes separately.
func TestTLS_RecordsMayArriveInPieces(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		runWithTLS(t, nil, func(t *testing.T, _ Driver, addr netip.AddrPort) {
			socket := &bufferingConn{Conn: dial(t, addr)}
			conn := tls.Client(socket, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
			other := tls.Client(dial(t, addr), insecureConfig())
			checkEcho(t, conn)
			socket.hold = true
			io.WriteString(conn, "one")
			io.WriteString(conn, "two")
			for _, b := range socket.held {
				socket.Conn.Write([]byte{b})
				checkEcho(t, other)
			}
			expect(t, conn, []byte("onetwo"))
		})
	}
}

// The client's last handshake message and its first request are sent in a single write. The server
// must not lose the request, whether it fits into one read or not.
func TestTLS_RequestsMayArriveWithTheEndOfTheHandshake(t *testing.T) {
	runWithTLS(t, nil, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		for _, size := range []int{1, 200_000} {
			socket := &bufferingConn{Conn: dial(t, addr)}
			settings := insecureConfig()
			settings.VerifyConnection = func(tls.ConnectionState) error {
				socket.hold = true // hold back the client's last handshake message
				return nil
			}
			conn := tls.Client(socket, settings)
			request := random(size)
			conn.Write(request)
			go socket.Conn.Write(socket.held)
			expect(t, conn, request)
		}
	})
}

// The output is larger than the buffers of both sockets, which forces the server to handle partial
// writes.
func TestTLS_SlowReaderGetsEverythingAndThenCloseNotify(t *testing.T) {
	runWithTLS(t, nil, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		socket := dial(t, addr)
		conn := tls.Client(socket, insecureConfig())
		data := random(12 << 20)
		if _, err := conn.Write(data); err != nil {
			t.Fatal(err)
		}
		conn.CloseWrite() // sends close_notify but leaves the socket open
		socket.SetDeadline(time.Now().Add(timeout))
		expect(t, conn, data)
		if n, err := conn.Read(data); n != 0 || err != io.EOF {
			t.Errorf("Read() after all data = %d, %v, want 0, io.EOF", n, err)
		}
	})
}

// crypto/tls returns io.EOF both for close_notify and for a socket that is closed between two
// records. To tell them apart, the test counts the raw bytes.
func TestTLS_StopSendsCloseNotifyAndAbortsHandshakes(t *testing.T) {
	runWithTLS(t, nil, func(t *testing.T, d Driver, addr netip.AddrPort) {
		dial(t, addr).Write([]byte{22}) // the first byte of a handshake
		socket := dial(t, addr)
		checkEcho(t, tls.Client(socket, insecureConfig()))
		stopped := make(chan error)
		go func() { stopped <- d.Stop(t.Context()) }()
		const alertRecord = 5 + 2 + 1 + 16 // header, alert, content type, tag
		if rest, err := io.ReadAll(socket); len(rest) != alertRecord || err != nil {
			t.Errorf("read %d bytes before EOF (error: %v), want an alert record of %d bytes",
				len(rest), err, alertRecord)
		}
		socket.Close()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

func TestTLS_CorruptRecordClosesTheConnection(t *testing.T) {
	runWithTLS(t, nil, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		socket := &bufferingConn{Conn: dial(t, addr)}
		conn := tls.Client(socket, insecureConfig())
		checkEcho(t, conn)
		socket.hold = true
		io.WriteString(conn, "hello")
		// Corrupt the record's last byte, which is part of its authentication tag.
		socket.held[len(socket.held)-1]++
		socket.Conn.Write(socket.held)
		if out, err := io.ReadAll(conn); len(out) > 0 || err == nil || !strings.Contains(err.Error(), "bad record MAC") {
			t.Errorf(`the client read %q, %v, want no data and a "bad record MAC" alert`, out, err)
		}
	})
}

func TestTLS_HandshakeHasATimeLimit(t *testing.T) {
	shortTimeout := func(o *Options) {
		settings := config.Default()
		settings.HandshakeTimeout = 10 * time.Millisecond
		o.Settings = config.NewLive(settings)
	}
	runWithTLS(t, shortTimeout, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		socket := dial(t, addr)
		// Send only the first byte of a handshake, and then stall.
		socket.Write([]byte{22})
		if out, err := io.ReadAll(socket); len(out) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the client read %q, %v, want the server to close without data", out, err)
		}
	})
}

func TestTLS_RequiresATrustedClientCertificate(t *testing.T) {
	cert, pool := selfSigned(t)
	untrusted, _ := selfSigned(t)
	require := func(o *Options) { o.TLS.ClientAuth, o.TLS.ClientCAs = tls.RequireAndVerifyClientCert, pool }
	runWithTLS(t, require, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		settings := insecureConfig()
		// A client is rejected if it has no certificate or an untrusted one.
		for _, settings.Certificates = range [][]tls.Certificate{nil, {untrusted}} {
			conn := tls.Client(dial(t, addr), settings)
			io.WriteString(conn, "hello")
			if out, err := io.ReadAll(conn); len(out) > 0 || err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the client read %q, %v, want no data and an error other than a timeout", out, err)
			}
		}
		settings.Certificates = []tls.Certificate{cert}
		checkEcho(t, tls.Client(dial(t, addr), settings))
	})
}

// sealer encrypts a client's TLS 1.3 records with AES-128-GCM (RFC 8446, 5.2 and 7). The test has
// to build its own records, because crypto/tls has no API for initiating a key update.
type sealer struct {
	secret []byte
	seq    byte
}

// expand derives n bytes from the traffic secret, using HKDF-Expand-Label with an empty context.
func (s *sealer) expand(label string, n int) []byte {
	label = "tls13 " + label
	// The info string is a two-byte output length, the length-prefixed label, and a zero for the
	// empty context.
	out, _ := hkdf.Expand(sha256.New, s.secret, string([]byte{0, byte(n), byte(len(label))})+label+"\x00", n)
	return out
}

// seal returns the next encrypted record. Its header always claims application data (23) and TLS
// 1.2 (3, 3), and the real content type is encrypted with the content.
func (s *sealer) seal(contentType byte, content string) []byte {
	block, _ := aes.NewCipher(s.expand("key", 16))
	aead, _ := cipher.NewGCM(block)
	nonce := s.expand("iv", 12)
	// The nonce is the IV XORed with the record's sequence number.
	nonce[11] ^= s.seq
	s.seq++
	header := []byte{23, 3, 3, 0, byte(len(content) + 1 + aead.Overhead())}
	return aead.Seal(slices.Clone(header), nonce, append([]byte(content), contentType), header)
}

func TestTLS_ClientMayUpdateItsKeys(t *testing.T) {
	// Overwrite the client's offer to force the only cipher suite that sealer implements.
	onlyAES := func(o *Options) {
		o.TLS.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			for i := range hello.CipherSuites {
				hello.CipherSuites[i] = tls.TLS_AES_128_GCM_SHA256
			}
			return nil, nil
		}
	}
	runWithTLS(t, onlyAES, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		var secrets strings.Builder
		socket := dial(t, addr)
		other := tls.Client(dial(t, addr), insecureConfig())
		conn := tls.Client(socket, &tls.Config{InsecureSkipVerify: true, KeyLogWriter: &secrets})
		if err := conn.Handshake(); err != nil {
			t.Fatal(err)
		}
		// Each line of the key log holds a label, the client's random value and a secret.
		words := strings.Fields(secrets.String())
		secret, _ := hex.DecodeString(words[slices.Index(words, "CLIENT_TRAFFIC_SECRET_0")+2])
		s := sealer{secret: secret}
		const handshake, data = 22, 23
		for range 3 {
			// Send a KeyUpdate with update_requested, split into two records that the server reads
			// separately.
			socket.Write(s.seal(handshake, "\x18\x00"))
			checkEcho(t, other)
			// The whole message is type 0x18, a three-byte length of 1, and the update_requested
			// flag.
			socket.Write(s.seal(handshake, "\x00\x01\x01"))
			// Switch to the next traffic secret. The server can decrypt the following data only if
			// it has done the same.
			s = sealer{secret: s.expand("traffic upd", sha256.Size)}
			socket.Write(s.seal(data, "hello"))
			expect(t, conn, []byte("hello"))
		}
	})
}

// A plaintext client must receive the tlsRequired message. The long request is still arriving when
// the server replies, so closing the socket immediately would reset the connection and lose the
// reply.
func TestTLS_PlaintextClientReceivesAnError(t *testing.T) {
	runWithTLS(t, nil, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		// The requests are a RESP command, the start of a native protocol connection, and a long
		// RESP pipeline.
		for _, request := range []string{"PING\r\n", "\xd6VDB\x01", strings.Repeat("GET k\r\n", 50_000)} {
			socket := dial(t, addr)
			if _, err := io.WriteString(socket, request); err != nil {
				t.Fatalf("sending %d bytes: %v", len(request), err)
			}
			if reply, err := io.ReadAll(socket); string(reply) != tlsRequired || err != nil {
				t.Errorf("the reply to %.10q is %q (%v), want %q", request, reply, err, tlsRequired)
			}
			socket.Close()
		}
	})
}

func TestTLS_OptionalServesBothKindsOfClientsAndCountsThePlainOnes(t *testing.T) {
	var plainClients atomic.Int64
	optional := func(o *Options) {
		o.TLSOptional = true
		o.PlainClients = &plainClients
	}
	runWithTLS(t, optional, func(t *testing.T, d Driver, addr netip.AddrPort) {
		dial(t, addr).Close() // a health check
		dial(t, addr)         // a silent client must not delay other clients or Stop
		plain := dial(t, addr)
		secure := tls.Client(dial(t, addr), insecureConfig())
		for range 2 {
			checkEcho(t, plain)
			checkEcho(t, secure)
		}
		io.WriteString(plain, "\x16") // only the first byte can start TLS
		expect(t, plain, []byte("\x16"))
		if got := plainClients.Load(); got != 1 {
			t.Errorf("PlainClients = %d, want 1", got)
		}
		plain.Close()
		suite.Eventually(t, "the plain client is no longer counted", func() bool { return plainClients.Load() == 0 })
	})
}

// failureLog is a Host whose sessions send their failure, or nil, on the ended channel when they
// are closed.
type failureLog struct {
	Host
	accepted chan struct{}
	ended    chan error
}

type loggedSession struct {
	Session
	failure error
	ended   chan error
}

func (h failureLog) Accept(conn Socket, remote, local netip.AddrPort) (Session, []byte) {
	ses, _ := h.Host.Accept(conn, remote, local)
	h.accepted <- struct{}{}
	return &loggedSession{Session: ses, ended: h.ended}, nil
}

func (h failureLog) Remove(ses Session)            { h.Host.Remove(ses.(*loggedSession).Session) }
func (s *loggedSession) Fail(_ Failure, err error) { s.failure = err }
func (s *loggedSession) Close()                    { s.ended <- s.failure }

// A probe, such as a load balancer's health check, connects and disconnects without sending
// anything. It must not be reported as a failure, whereas a client that sends an incomplete or
// invalid handshake must be.
func TestTLS_ProbeIsNotAFailedHandshake(t *testing.T) {
	accepted := make(chan struct{}, 1)
	ended := make(chan error, 1)
	logFailures := func(o *Options) { o.Host = failureLog{o.Host, accepted, ended} }
	runWithTLS(t, logFailures, func(t *testing.T, _ Driver, addr netip.AddrPort) {
		for _, test := range []struct {
			name, sends  string
			reset, fails bool
		}{
			{name: "a probe"},
			{name: "a probe that closes with a reset", reset: true},
			{name: "a partial handshake", sends: "\x16\x03", fails: true},
			{name: "a client without TLS", sends: "PING\r\n", fails: true},
		} {
			socket := dial(t, addr)
			<-accepted
			io.WriteString(socket, test.sends)
			if test.reset {
				// With a linger time of zero, Close sends a TCP reset.
				socket.(*net.TCPConn).SetLinger(0)
			}
			socket.Close()
			if err := <-ended; (err != nil) != test.fails {
				t.Errorf("%s: session failure = %v, want failure: %v", test.name, err, test.fails)
			}
		}
	})
}
