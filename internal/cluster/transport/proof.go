package transport

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
)

// This file implements authentication with the cluster secret. When Options.Secret is set, both
// sides of a connection prove that they know the secret without sending it.
//
// Each side first sends a random nonce. After that, the hello, its reply, and the request and reply
// of a call are each followed by a tag, which is an HMAC-SHA-256 of the message. The HMAC key is
// derived from the secret, both nonces and all earlier tags. As a result, an attacker can neither
// replay a tag on another connection or for another message, nor modify the node IDs, cluster ID or
// purpose in a hello.
//
// Ordinary frames and snapshot data are not tagged. The secret keeps unknown nodes from connecting,
// but only TLS protects against an attacker who can modify the traffic between nodes. In a
// three-node cluster with 1,000 callers, TLS adds about one sixth to the CPU time per request.

const (
	proofMagic = "VPRF\x01" // same length as magic; the last byte is the version of this scheme
	nonceBytes = 32
	tagBytes   = sha256.Size
)

// direction is mixed into every tag, so that an attacker cannot reflect a message back to its
// sender. The value nextKey is used for key derivation.
type direction byte

const (
	fromDialer direction = 1
	toDialer   direction = 2
	nextKey    direction = 0
)

// proof holds the authentication state of one connection. The two sides stay in sync because they
// process the same messages in the same order. A nil *proof means that no secret is configured, in
// which case it adds and checks no tags.
type proof struct {
	key     []byte    // replaced after every message
	out, in direction // directions of outgoing and incoming messages
}

// errWrongSecret is returned when the two sides have different secrets, or only one side has a
// secret.
var errWrongSecret = errors.New(
	"the two nodes do not have the same cluster secret: use the same --cluster-secret-file on all nodes")

// sum returns the HMAC of d and parts under the current key.
func (p *proof) sum(d direction, parts ...[]byte) []byte {
	mac := hmac.New(sha256.New, p.key)
	mac.Write([]byte{byte(d)})
	for _, part := range parts {
		mac.Write(part)
	}
	return mac.Sum(nil)
}

// advance derives the next key from the current key and the tag of the last message.
func (p *proof) advance(tag []byte) { p.key = p.sum(nextKey, tag) }

// tag returns the tag for an outgoing message and advances the key. It returns nil if p is nil.
func (p *proof) tag(parts ...[]byte) []byte {
	if p == nil {
		return nil
	}
	tag := p.sum(p.out, parts...)
	p.advance(tag)
	return tag
}

// check verifies the tag of an incoming message in constant time, and advances the key if it is
// valid.
func (p *proof) check(message, tag []byte) error {
	if p == nil {
		return nil
	}
	if !hmac.Equal(p.sum(p.in, message), tag) {
		return errWrongSecret
	}
	p.advance(tag)
	return nil
}

// open verifies the tag at the end of message and returns the message without it.
func (p *proof) open(message []byte) ([]byte, error) {
	if p == nil {
		return message, nil
	}
	if len(message) < tagBytes {
		return nil, errWrongSecret
	}
	at := len(message) - tagBytes
	return message[:at], p.check(message[:at], message[at:])
}

// readTag reads the tag that follows message from src and verifies it.
func (p *proof) readTag(src io.Reader, message []byte) error {
	if p == nil {
		return nil
	}
	var tag [tagBytes]byte
	if _, err := io.ReadFull(src, tag[:]); err != nil {
		return err
	}
	return p.check(message, tag[:])
}

// beginProof exchanges nonces with the remote side and derives the connection's initial key. The
// dialing side sends its nonce first. beginProof does nothing if no secret is configured.
func (c *conn) beginProof(dialed bool) error {
	secret := c.t.options.Secret
	if secret == nil {
		return nil
	}
	localNonce := append([]byte(proofMagic), make([]byte, nonceBytes)...)
	rand.Read(localNonce[len(proofMagic):]) // never fails
	if dialed {
		if _, err := c.Write(localNonce); err != nil {
			return err
		}
	}
	remoteNonce, err := c.readNonce(dialed)
	if err != nil {
		return err
	}
	p := &proof{key: secret, out: fromDialer, in: toDialer}
	if !dialed {
		if _, err := c.Write(localNonce); err != nil {
			return err
		}
		p.out, p.in = p.in, p.out
		localNonce, remoteNonce = remoteNonce, localNonce // both sides hash the dialer's nonce first
	}
	p.key = p.sum(nextKey, localNonce, remoteNonce)
	c.proof = p
	return nil
}

// readNonce reads the remote side's magic bytes and nonce, and returns both.
func (c *conn) readNonce(dialed bool) ([]byte, error) {
	b := make([]byte, len(proofMagic)+nonceBytes)
	first := b[:len(magic)]
	if _, err := io.ReadFull(c, first); err != nil {
		return nil, err
	}
	switch {
	case string(first) == proofMagic:
		_, err := io.ReadFull(c, b[len(first):])
		return b, err
	case string(first) == magic && dialed:
		// The remote side has no secret, and has sent a handshake reply instead of a nonce.
		reply, err := readHelloReply(io.MultiReader(bytes.NewReader(first), c))
		if err == nil && reply.code != 0 {
			err = &RejectedError{Addr: c.RemoteAddr().String(), Code: reply.code, Text: reply.text}
		}
		return nil, cmp.Or(err, errWrongSecret)
	case string(first) == magic:
		return nil, errWrongSecret
	case dialed:
		return nil, &badReplyError{first: [len(magic)]byte(first)}
	}
	return nil, &notAPeerError{first: [len(magic)]byte(first)}
}
