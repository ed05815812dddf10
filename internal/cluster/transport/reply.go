package transport

import (
	"errors"
	"fmt"
	"io"
)

// This file implements the reply that ends a call (a single request to another node) or a snapshot
// transfer. Each of those has a connection to itself, so a reply needs no request ID.
//
// Data is sent in frames, which are length-prefixed, checksummed messages. While the receiver's
// Handler is working, it sends empty frames as keepalives, so that the waiting side can tell a slow
// node from a dead one.

// The reply to a call or snapshot is a single frame, which may be preceded by any number of
// keepalives. It holds a u8 status, followed by either the body or the error text.
const (
	replyOK    = 0
	replyError = 1

	maxErrorText = 4 << 10
)

// sendReply sends the Handler's result: body if err is nil, and otherwise the text of err,
// truncated to maxErrorText bytes. If a cluster secret is configured, c.proof.tag appends an HMAC,
// which awaitReply verifies and strips with c.proof.open.
func (c *conn) sendReply(body []byte, err error) error {
	status := []byte{replyOK}
	if err != nil {
		status[0] = replyError
		body = []byte(err.Error())
		body = body[:min(len(body), maxErrorText)]
	}
	return c.send(appendFrame(nil, status, body, c.proof.tag(status, body)))
}

// awaitReply reads the reply, skipping any keepalives before it. from is the remote node's
// handshake response, and serves only to name that node in errors. The caller owns the returned
// body.
func (c *conn) awaitReply(from helloReply) ([]byte, error) {
	// In addition to the body, the frame holds a status byte and possibly an authentication tag.
	frames := c.frames(c.t.limits.CallBytes+1+tagBytes, c.t.limits.Idle)
	for {
		frame, err := frames.next()
		switch {
		case err == io.EOF:
			return nil, fmt.Errorf("node %s closed the connection before it replied", from.node)
		case err != nil:
			return nil, fmt.Errorf("reading the reply from node %s: %w", from.node, err)
		case len(frame) == 0:
			continue
		}
		if frame, err = c.proof.open(frame); err != nil {
			return nil, fmt.Errorf("authenticating the reply from node %s: %w", from.node, err)
		}
		switch {
		case len(frame) == 0:
			return nil, errors.New("the reply has no status byte")
		case frame[0] == replyOK:
			return frame[1:], nil
		case frame[0] == replyError:
			return nil, &RemoteError{Node: from.node, Text: printable(frame[1:])}
		}
		return nil, errors.New("the reply has an unknown status")
	}
}
