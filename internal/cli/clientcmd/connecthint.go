package clientcmd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"net"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file gives advice about failed connections. It suggests starting a server only if nothing
// listens at the address.

// rejectedConnection is the Go client's error for a connection that the server has rejected before the
// handshake.
type rejectedConnection interface {
	error
	ServerIsFull() bool
}

// closedAfter is the rejectedConnection for Redis commands. It holds the error reply after which the
// server closed a new connection.
type closedAfter string

func (e closedAfter) Error() string    { return string(e) }
func (closedAfter) Unwrap() error      { return resp.ErrClosedByServer }
func (closedAfter) ServerIsFull() bool { return false } // the reply has no code that would tell

// refusalHint returns advice for a connection error that can only come from a running server, and ""
// for any other error.
func refusalHint(err error) string {
	rejected, _ := errors.AsType[rejectedConnection](err)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	failed, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "use --tls-ca FILE with the CA that signed the server's certificate"
	case errors.As(err, new(x509.HostnameError)):
		return "the certificate was issued for a different name: use that name in --addr or --tls-server-name"
	case isInvalid && invalid.Reason == x509.Expired:
		return "replace the server's certificate or its CA, whichever has expired, or correct this " +
			"machine's clock; the server does not need a restart"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "check the server's certificate, and the CA in --tls-ca"
	case errors.As(err, new(tls.RecordHeaderError)):
		return "this port does not use TLS: remove --tls"
	case requiresTLS(err.Error()):
		return "use --tls, or --tls-ca FILE with the CA that signed the server's certificate"
	case failed != nil && failed.Op == "remote error": // how crypto/tls reports the server's alert
		return "the server rejected the TLS handshake: if it requires client certificates, use --tls-cert " +
			"and --tls-key with an unexpired certificate from its tls-client-ca"
	case rejected != nil && rejected.ServerIsFull():
		return "the server has too many connections: close some, or use another node with --addr HOST:PORT " +
			"to see the status"
	case rejected != nil:
		return "use another node with --addr HOST:PORT or VEGA_ADDR"
	}
	return ""
}

// unreachableHint returns advice for any other connection error.
func unreachableHint(err error) string {
	timeout, _ := errors.AsType[net.Error](err)
	switch {
	case errors.Is(err, resp.ErrClosedByServer): // closed before the first reply
		return "if the server uses TLS, add --tls or --tls-ca"
	case syserr.Is(err, syserr.ConnectionReset), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the server closed the connection: is this the client port (default 8342) rather than " +
			"the peer or metrics port? A server that has a TLS certificate also does that when it is " +
			"flooded with connections beyond its limit"
	case timeout != nil && timeout.Timeout():
		return "no response: check the address and the firewall, or allow more time with --timeout"
	case syserr.Is(err, syserr.ConnectionRefused), errors.Is(err, fs.ErrNotExist):
		return "is the server running? Start one with vega-server, " +
			"or set another address with --addr HOST:PORT or VEGA_ADDR. A new node that was started with " +
			"--join listens only once it has found or formed its cluster: its log says which seeds it waits for"
	}
	return "check the address, or set another one with --addr HOST:PORT or VEGA_ADDR"
}
