package netloop

import (
	"crypto/tls"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/network"
)

// tlsRequired is sent, unencrypted, to a client that speaks to a TLS port without TLS. Its protocol
// is unknown, so it gets a RESP error, which people can read too. The Go client and vega-client
// know how the text starts.
const tlsRequired = "-ERR " + network.TLSRequiredText + ": enable TLS in the client\r\n"

// tlsFirstByte is the content type of a handshake record, with which every TLS connection begins (RFC 8446,
// 5.1). Neither a RESP command nor the native protocol begins with this byte.
const tlsFirstByte = 22

// isPlaintext reports whether a handshake has failed because the client's first bytes are not TLS.
func isPlaintext(err error) bool {
	header, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok && header.Conn != nil // crypto/tls sets it only for the first record
}
