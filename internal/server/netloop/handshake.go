package netloop

import (
	"crypto/tls"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/network"
)

// This file contains the helpers with which the server tells TLS clients from plaintext clients. A
// port on which TLS is optional checks the client's first byte. A port that requires TLS recognizes
// a plaintext client by the failed handshake, and explains the problem before it disconnects.

// tlsRequired is sent in plaintext to a client that connects to a TLS port without using TLS. The
// client's protocol is unknown, so the message is a RESP error, which is also readable by humans.
// The Go client and vega-client match the beginning of this text.
const tlsRequired = "-ERR " + network.TLSRequiredText + ": enable TLS in the client\r\n"

// tlsFirstByte is the first byte of every TLS connection, the content type of a handshake record
// (RFC 8446, 5.1). Neither RESP nor the native protocol starts with this byte.
const tlsFirstByte = 22

// isPlaintext reports whether a handshake failed because the client's first bytes were not TLS.
func isPlaintext(err error) bool {
	header, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok && header.Conn != nil // crypto/tls sets Conn only for the first record
}
