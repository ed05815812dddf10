package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file implements calls. A call is a single request and its reply, exchanged over a connection
// that is opened for that purpose and closed afterward.

// callHeader is the size of the header of a call request. A request is a single frame that holds a
// u8 kind, the caller's remaining time in milliseconds as a u32 (0 if unknown), and the body.
const callHeader = 5

// Call sends a request to the node at addr and returns its reply. Use it when the node's ID is not
// known, as with a --join address. The error is a *RemoteError if the remote Handler failed, or a
// *RejectedError if the node rejected the connection.
func (t *Transport) Call(ctx context.Context, addr string, kind uint8, body []byte) ([]byte, error) {
	return t.call(ctx, addr, ring.NodeID{}, kind, body)
}

// CallNode is like Call, but addresses the node by ID and looks up its address with
// Options.Resolve.
func (t *Transport) CallNode(ctx context.Context, to ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	addr, err := t.addressOf(to)
	if err != nil {
		return nil, err
	}
	return t.call(ctx, addr, to, kind, body)
}

// call implements Call and CallNode. If "to" is zero, any node at addr is accepted.
func (t *Transport) call(ctx context.Context, addr string, to ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	if len(body) > t.limits.CallBytes {
		return nil, fmt.Errorf("call request of %d bytes exceeds the limit of %d", len(body), t.limits.CallBytes)
	}
	c, peer, err := t.open(ctx, addr, to, purposeCall)
	if err != nil {
		return nil, err
	}
	defer c.release()
	defer context.AfterFunc(ctx, c.abort)()
	var header [callHeader]byte
	header[0] = kind
	if deadline, ok := ctx.Deadline(); ok {
		// Send at least 1 ms, because 0 means no deadline, and cap the value so that it fits in a
		// u32.
		le.PutUint32(header[1:], uint32(min(max(time.Until(deadline).Milliseconds(), 1), 1<<31)))
	}
	if err := c.send(appendFrame(nil, header[:], body, c.proof.tag(header[:], body))); err != nil {
		return nil, t.cause(ctx, err)
	}
	reply, err := c.awaitReply(peer)
	if err != nil {
		return nil, t.cause(ctx, err)
	}
	return reply, nil
}

// receiveCall reads one request from c, passes it to the Handler, and sends the reply. It sends
// keepalives while the Handler runs, so that the caller can tell a slow call from a dead node.
func (t *Transport) receiveCall(c *conn, h hello) error {
	from := h.from
	maxBytes := t.limits.CallBytes
	// A caller that has not joined the cluster is anonymous, and may send only small requests.
	if h.cluster.IsZero() {
		from = ring.NodeID{}
		maxBytes = t.limits.NonMemberCallBytes
	}
	frames := c.frames(maxBytes+callHeader+tagBytes, t.limits.Handshake)
	frames.frameTimeout = t.limits.Handshake
	request, err := frames.next()
	if err != nil {
		return err
	}
	// If a cluster secret is configured, verify and strip the authentication tag.
	if request, err = c.proof.open(request); err != nil {
		return err
	}
	if len(request) < callHeader {
		return fmt.Errorf("call request of %d bytes is too short to contain a header", len(request))
	}
	timeout := t.limits.Call
	if ms := le.Uint32(request[1:]); ms > 0 {
		timeout = min(timeout, time.Duration(ms)*time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	var reply []byte
	c.withKeepalives(ctx, func(ctx context.Context) {
		reply, err = t.options.Handler.Call(ctx, from, request[0], request[callHeader:])
	})
	if err == nil && len(reply) > t.limits.CallBytes {
		err = fmt.Errorf("call reply of %d bytes exceeds the limit of %d", len(reply), t.limits.CallBytes)
	}
	return c.sendReply(reply, err)
}
