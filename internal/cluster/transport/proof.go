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

// Proof of the cluster secret. With Options.Secret, both sides of a connection prove that they know the
// secret, without sending it. First, each side sends a random number (a nonce). Then the hello, its answer,
// and the request and reply of a call are each followed by a tag. The tag is an HMAC-SHA-256 of the
// message. Its key depends on the secret, both nonces and all earlier tags. So an attacker cannot reuse a
// tag on another connection or for another message. An attacker also cannot change the hello (node ids,
// cluster, purpose) on its way.
//
// Other frames and snapshots have no tags. The secret keeps unknown nodes out. Only TLS protects against an
// attacker who can change the traffic between nodes. On three nodes with 1,000 callers, TLS costs about a
// sixth more CPU time per request.

const (
	proofMagic = "VPRF\x01" // the last byte is the version of the proof; same length as magic
	nonceBytes = 32
	tagBytes   = sha256.Size
)

// direction is part of each tag, so that a message cannot be sent back to its sender.
type direction byte

const (
	fromDialler direction = 1
	toDialler   direction = 2
	nextKey     direction = 0
)

// proof is the state of the proof on one connection; nil: the node has no secret. Both sides process the
// same messages in the same order.
type proof struct {
	key     []byte    // changes with each message
	out, in direction // of the messages that this side sends and receives
}

// errNotProved is the error if one side has another secret or none.
var errNotProved = errors.New(
	"the two nodes do not have the same cluster secret: use the same --cluster-secret-file on all nodes")

// sum returns the tag of a message.
func (p *proof) sum(d direction, parts ...[]byte) []byte {
	mac := hmac.New(sha256.New, p.key)
	mac.Write([]byte{byte(d)})
	for _, part := range parts {
		mac.Write(part)
	}
	return mac.Sum(nil)
}

// advance changes the key after each message.
func (p *proof) advance(tag []byte) { p.key = p.sum(nextKey, tag) }

// tag returns the tag for an outgoing message, or nothing without a secret.
func (p *proof) tag(parts ...[]byte) []byte {
	if p == nil {
		return nil
	}
	tag := p.sum(p.out, parts...)
	p.advance(tag)
	return tag
}

// check compares the tag of an incoming message in constant time.
func (p *proof) check(message, tag []byte) error {
	if p == nil {
		return nil
	}
	if !hmac.Equal(p.sum(p.in, message), tag) {
		return errNotProved
	}
	p.advance(tag)
	return nil
}

// open removes and checks the tag at the end of a message.
func (p *proof) open(message []byte) ([]byte, error) {
	if p == nil {
		return message, nil
	}
	if len(message) < tagBytes {
		return nil, errNotProved
	}
	at := len(message) - tagBytes
	return message[:at], p.check(message[:at], message[at:])
}

// readTag reads and checks the tag after a message.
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

// beginProof exchanges the nonces. The side that has dialled sends first.
func (c *conn) beginProof(dialled bool) error {
	secret := c.t.options.Secret
	if secret == nil {
		return nil
	}
	mine := append([]byte(proofMagic), make([]byte, nonceBytes)...)
	rand.Read(mine[len(proofMagic):]) // never fails
	if dialled {
		if _, err := c.Write(mine); err != nil {
			return err
		}
	}
	theirs, err := c.readNonce(dialled)
	if err != nil {
		return err
	}
	p := &proof{key: secret, out: fromDialler, in: toDialler}
	if !dialled {
		if _, err := c.Write(mine); err != nil {
			return err
		}
		p.out, p.in = p.in, p.out
		mine, theirs = theirs, mine // both sides hash the dialler's nonce first
	}
	p.key = p.sum(nextKey, mine, theirs)
	c.proof = p
	return nil
}

// readNonce reads the other side's magic bytes and nonce.
func (c *conn) readNonce(dialled bool) ([]byte, error) {
	b := make([]byte, len(proofMagic)+nonceBytes)
	first := b[:len(magic)]
	if _, err := io.ReadFull(c, first); err != nil {
		return nil, err
	}
	switch {
	case string(first) == proofMagic:
		_, err := io.ReadFull(c, b[len(first):])
		return b, err
	case string(first) == magic && dialled: // the other side has no secret, and this is its answer
		a, err := readAnswer(io.MultiReader(bytes.NewReader(first), c))
		if err == nil && a.code != 0 {
			err = &RefusedError{Addr: c.RemoteAddr().String(), Code: a.code, Text: a.text}
		}
		return nil, cmp.Or(err, errNotProved)
	case string(first) == magic:
		return nil, errNotProved
	case dialled:
		return nil, &notAnAnswerError{first: [len(magic)]byte(first)}
	}
	return nil, &notAPeerError{first: [len(magic)]byte(first)}
}
