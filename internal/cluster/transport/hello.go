package transport

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"unicode"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file defines the two handshake messages with which every connection begins: the dialing
// node's hello and the accepting node's reply. The package comment shows their byte layout.

const (
	magic = "VNODE"
	// developmentMagic is the magic string of pre-release development builds, which numbered their
	// protocol versions differently. It is recognized only to give a clear error.
	developmentMagic = "VPEER"

	helloSize      = 68
	helloReplySize = 56
	maxText        = 512 // maximum size of the text in a reply, in bytes
)

// purpose identifies the kind of traffic that a connection carries.
type purpose uint8

const (
	purposeFrames   purpose = 1
	purposeSnapshot purpose = 2
	purposeCall     purpose = 3
	purposeRequests purpose = 4
	purposeUrgent   purpose = 5
)

var purposeNames = map[purpose]string{
	purposeFrames: "frames", purposeSnapshot: "snapshot", purposeCall: "call", purposeRequests: "requests",
	purposeUrgent: "urgent frames",
}

func (p purpose) String() string { return cmp.Or(purposeNames[p], fmt.Sprintf("purpose %d", uint8(p))) }

// hello is the first handshake message, sent by the dialing side. It identifies the sender and the
// purpose of the connection. The package comment describes its encoding.
type hello struct {
	lowest, highest uint8 // range of protocol versions that the sender supports
	purpose         purpose
	cluster         ring.NodeID // zero if the sender is not a cluster member yet
	from            ring.NodeID
	to              ring.NodeID // zero matches any node
	// boot is a random ID that changes whenever the sender's process restarts.
	boot uint64
}

func (h *hello) append(b []byte) []byte {
	at := len(b)
	b = append(b, magic...)
	b = append(b, h.lowest, h.highest, uint8(h.purpose))
	b = append(b, h.cluster[:]...)
	b = append(b, h.from[:]...)
	b = append(b, h.to[:]...)
	b = le.AppendUint64(b, h.boot)
	return le.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
}

var errHello = errors.New("the hello has a checksum mismatch")

// notAPeerError is returned on the accepting side when a connection does not start with the magic
// bytes. Its message uses the bytes that did arrive to guess what connected.
type notAPeerError struct{ first [len(magic)]byte }

func (e *notAPeerError) Error() string {
	switch first := string(e.first[:]); {
	case first == developmentMagic:
		return "the remote side is a development build from before the first release, and cannot be in a " +
			"cluster with this node"
	// A TLS handshake record starts with these two bytes.
	case e.first[0] == 0x16 && e.first[1] == 3:
		return "the remote side speaks TLS, but this node's peer port does not; use the same peer TLS " +
			"settings on both nodes"
	case strings.HasPrefix(first, "GET ") || strings.HasPrefix(first, "POST ") || strings.HasPrefix(first, "HEAD "):
		return "received an HTTP request on the peer port, which is only for traffic between nodes"
	}
	return fmt.Sprintf("received data on the peer port that is not a node's hello (%q)", e.first[:])
}

// readHello reads and decodes a hello.
func readHello(src io.Reader) (hello, error) {
	var h hello
	var b [helloSize]byte
	if _, err := io.ReadFull(src, b[:len(magic)]); err != nil {
		return h, err
	}
	if string(b[:len(magic)]) == proofMagic {
		return h, errWrongSecret // the sender has a secret, but this node does not
	}
	if string(b[:len(magic)]) != magic {
		return h, &notAPeerError{first: [len(magic)]byte(b[:])}
	}
	if _, err := io.ReadFull(src, b[len(magic):]); err != nil {
		return h, err
	}
	if crc32.Checksum(b[:helloSize-4], castagnoli) != le.Uint32(b[helloSize-4:]) {
		return h, errHello
	}
	return hello{
		lowest: b[5], highest: b[6], purpose: purpose(b[7]),
		cluster: ring.NodeID(b[8:]), from: ring.NodeID(b[24:]), to: ring.NodeID(b[40:]), boot: le.Uint64(b[56:]),
	}, nil
}

// helloReply is the accepting side's response to a hello. A zero code means that the connection was
// accepted.
type helloReply struct {
	version uint8 // negotiated protocol version
	code    RejectionCode
	node    ring.NodeID // the replying node; zero in a rejection
	cluster ring.NodeID // zero in a rejection
	boot    uint64
	text    string // the reason for a rejection
}

func (a *helloReply) append(b []byte) []byte {
	at := len(b)
	text := a.text[:min(len(a.text), maxText)]
	b = append(b, magic...)
	b = append(b, a.version)
	b = le.AppendUint16(b, uint16(a.code))
	b = append(b, a.node[:]...)
	b = append(b, a.cluster[:]...)
	b = le.AppendUint64(b, a.boot)
	b = le.AppendUint16(b, uint16(len(text)))
	b = le.AppendUint16(b, 0)
	crc := crc32.Update(crc32.Checksum(b[at:], castagnoli), castagnoli, []byte(text))
	b = le.AppendUint32(b, crc)
	return append(b, text...)
}

// readHelloReply reads and decodes the reply to a hello.
func readHelloReply(src io.Reader) (helloReply, error) {
	var reply helloReply
	var b [helloReplySize + maxText]byte
	if _, err := io.ReadFull(src, b[:len(magic)]); err != nil {
		return reply, err
	}
	if string(b[:len(magic)]) != magic {
		return reply, &badReplyError{first: [len(magic)]byte(b[:])}
	}
	if _, err := io.ReadFull(src, b[len(magic):helloReplySize]); err != nil {
		return reply, err
	}
	size := int(le.Uint16(b[48:]))
	if size > maxText {
		return reply, fmt.Errorf("handshake reply text of %d bytes exceeds the limit of %d", size, maxText)
	}
	text := b[helloReplySize : helloReplySize+size]
	if _, err := io.ReadFull(src, text); err != nil {
		return reply, err
	}
	if crc32.Update(crc32.Checksum(b[:helloReplySize-4], castagnoli), castagnoli, text) !=
		le.Uint32(b[helloReplySize-4:]) {
		return reply, errors.New("the handshake reply has a checksum mismatch")
	}
	return helloReply{
		version: b[5], code: RejectionCode(le.Uint16(b[6:])),
		node: ring.NodeID(b[8:]), cluster: ring.NodeID(b[24:]), boot: le.Uint64(b[40:]), text: printable(text),
	}, nil
}

// badReplyError is returned on the dialing side when the reply does not start with the magic bytes.
type badReplyError struct{ first [len(magic)]byte }

func (e *badReplyError) Error() string { return "the reply did not come from a node's peer port" }

// describe guesses from the first bytes of the reply what kind of server sent it. overTLS indicates
// whether the connection already uses TLS.
func (e *badReplyError) describe(overTLS bool) string {
	first := string(e.first[:])
	isTLSRecord := (first[0] == 0x15 || first[0] == 0x16) && first[1] == 3 // TLS alert or handshake
	switch {
	case strings.HasPrefix(first, "HTTP/"):
		return "it is an HTTP server, such as a node's metrics port; the default peer port is 8344"
	// A RESP error starts with '-', and a RESP simple string with '+'.
	case first[0] == '-' || first[0] == '+' || first[0] >= 0x80:
		return "it is the client port of a node, a router or a Redis server; the default peer port is 8344"
	case isTLSRecord && !overTLS:
		return "it uses TLS, but this node's peer port does not; check the port number (the default peer " +
			"port is 8344), and use the same peer TLS settings on both nodes"
	}
	return fmt.Sprintf("it replied in an unrecognized protocol (%q)", printable(e.first[:]))
}

// printable makes text from the network safe to log by replacing control characters and invalid
// UTF-8.
func printable(b []byte) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.ToValidUTF8(string(b), "?"))
}
