package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file implements the dialing side of the handshake. The dialer sends a hello that identifies
// it and states the connection's purpose, and then checks that the reply comes from the expected
// node. Much of the code diagnoses misconfigurations, such as a wrong port or mismatched TLS
// settings. The accepting side is in accept.go.

// open dials addr, performs the handshake, and returns the connection and the remote node's reply.
// The to argument is the ID that the remote node must have, or zero to accept any node.
func (t *Transport) open(ctx context.Context, addr string, to ring.NodeID, kind purpose) (*conn, helloReply, error) {
	dialCtx, cancel := context.WithTimeout(ctx, t.limits.Dial)
	defer cancel()
	// Closing the transport also cancels the dial.
	defer context.AfterFunc(t.ctx, cancel)()
	raw, err := t.options.Network.Dial(dialCtx, addr, t.keepAlive())
	if err != nil {
		return nil, helloReply{}, t.cause(ctx, err)
	}
	c := t.track(raw)
	if c == nil {
		return nil, helloReply{}, ErrClosed
	}
	stop := context.AfterFunc(ctx, c.abort)
	reply, err := c.sendHello(ctx, addr, to, kind)
	// If stop returns false, ctx is done and the connection is being closed, even if the handshake
	// succeeded.
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		c.release()
		return nil, helloReply{}, t.cause(ctx, err)
	}
	return c, reply, nil
}

// addressOf returns a node's current address, or an error that wraps ErrUnknownNode.
func (t *Transport) addressOf(node ring.NodeID) (string, error) {
	if addr, ok := t.options.Resolve(node); ok {
		return addr, nil
	}
	return "", fmt.Errorf("node %s: %w", node, ErrUnknownNode)
}

// cause returns ErrClosed if the transport is closed, the context's error if ctx is done, and err
// otherwise. In the first two cases, err is usually just a side effect of closing the connection.
func (t *Transport) cause(ctx context.Context, err error) error {
	switch {
	case t.ctx.Err() != nil:
		return ErrClosed
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return err
}

// sendHello performs the handshake on the dialing side, and verifies that the expected node
// replied.
func (c *conn) sendHello(ctx context.Context, addr string, to ring.NodeID, kind purpose) (helloReply, error) {
	t := c.t
	if err := c.SetDeadline(time.Now().Add(t.limits.Handshake)); err != nil {
		return helloReply{}, err
	}
	if err := c.upgrade(ctx, true); err != nil {
		return helloReply{}, tlsAdvice(addr, err)
	}
	if err := c.beginProof(true); err != nil {
		return helloReply{}, c.handshakeError(addr, err)
	}
	h := hello{
		lowest: t.oldest(), highest: t.newest(), purpose: kind,
		cluster: t.options.Cluster, from: t.options.Node, to: to, boot: t.options.Boot,
	}
	b := h.append(nil)
	if _, err := c.Write(append(b, c.proof.tag(b)...)); err != nil {
		return helloReply{}, fmt.Errorf("%s: sending the hello: %w", addr, err)
	}
	var received bytes.Buffer
	reply, err := readHelloReply(io.TeeReader(c, &received))
	if err == nil && reply.code != WrongSecret {
		// Every reply is tagged except a WrongSecret rejection, for which the two sides have no
		// shared key.
		err = c.proof.readTag(c, received.Bytes())
	}
	if err != nil {
		return helloReply{}, c.handshakeError(addr, err)
	}
	switch {
	case reply.code != 0:
		rejected := &RejectedError{Addr: addr, Code: reply.code, Text: reply.text}
		if t.options.Rejected != nil {
			t.options.Rejected(rejected)
		}
		return helloReply{}, rejected
	case reply.version < h.lowest || reply.version > h.highest:
		return helloReply{}, fmt.Errorf("%s: remote node chose peer protocol version %d, but only versions %d "+
			"to %d were offered",
			addr, reply.version, h.lowest, h.highest)
	case !to.IsZero() && reply.node != to:
		return helloReply{}, fmt.Errorf("%s: the reply came from node %s, not node %s", addr, reply.node, to)
	case !h.cluster.IsZero() && reply.cluster != h.cluster:
		return helloReply{}, fmt.Errorf("%s: the reply came from a node in another cluster", addr)
	}
	return reply, c.introduce(h, reply.node)
}

// handshakeError converts a failure to get a valid handshake reply into an error that helps the
// operator find the cause, such as a wrong port or mismatched TLS settings.
func (c *conn) handshakeError(addr string, err error) error {
	if rejected, ok := errors.AsType[*RejectedError](err); ok {
		rejected.Addr = addr
		return rejected
	}
	overTLS := c.t.options.TLS != nil
	if errors.Is(err, os.ErrDeadlineExceeded) && !overTLS {
		err = c.probeProtocol(err)
	}
	if badReply, ok := errors.AsType[*badReplyError](err); ok {
		return &NotAPeerError{Addr: addr, Text: badReply.describe(overTLS)}
	}
	hint := ""
	if !overTLS && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, errWrongSecret) {
		hint = " (if its peer port uses TLS, this node must use TLS too; development builds from before " +
			"the first release also do not reply)"
	}
	return fmt.Errorf("%s: no reply to the hello%s: %w", addr, hint, err)
}

// probeProtocol tries to identify a server that did not reply to the hello. Text protocols such as
// HTTP wait for the end of a line, so probeProtocol sends one and reads the first bytes of the
// response. It returns a *badReplyError holding those bytes, or err if the probe was inconclusive.
// The connection is unusable afterward.
func (c *conn) probeProtocol(err error) error {
	const lineEnd, timeout = "\r\n\r\n", 300 * time.Millisecond
	if c.SetDeadline(time.Now().Add(timeout)) != nil {
		return err
	}
	if _, writeErr := io.WriteString(c, lineEnd); writeErr != nil {
		return err
	}
	var b [len(magic)]byte
	if _, readErr := io.ReadFull(c, b[:]); readErr != nil || string(b[:]) == magic || string(b[:]) == proofMagic {
		// Either there is still no response, or the server is a node that was merely slow.
		return err
	}
	return &badReplyError{first: b}
}

// tlsAdvice wraps a TLS handshake error with advice for the operator.
func tlsAdvice(addr string, err error) error {
	if errors.As(err, new(tls.RecordHeaderError)) {
		return fmt.Errorf(
			"the peer port at %s does not use TLS, but this node does; use the same peer TLS settings "+
				"on all nodes: %w",
			addr, err)
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return fmt.Errorf("%s: no response to the TLS handshake: %w", addr, err)
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return fmt.Errorf("%s: TLS: %w", addr, err)
	}
	return fmt.Errorf("%s: TLS: %w (every node's certificate must be signed by a CA that all nodes trust)",
		addr, err)
}
