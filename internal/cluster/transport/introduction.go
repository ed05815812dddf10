package transport

import (
	"bytes"
	"io"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Introduction gives Options.Introduce access to a connection between two cluster members, after
// the hello has been accepted and before the connection carries any other traffic. It lets the
// layer above extend the handshake with messages of its own. Nodes use it to compare their sets of
// users.
type Introduction struct {
	Peer ring.NodeID

	c *conn
}

// Swap sends a message to the peer and returns the message that the peer passed to its own Swap
// call. Both sides write before they read, so only one of the two messages may be large; otherwise
// both writes could block. A message may not exceed Limits.CallBytes.
func (in Introduction) Swap(message []byte) ([]byte, error) {
	if _, err := in.c.Write(appendFrame(nil, message)); err != nil {
		return nil, err
	}
	var header [frameHeader]byte
	if _, err := io.ReadFull(in.c, header[:]); err != nil {
		return nil, err
	}
	// Read exactly one frame, because any bytes after it belong to the connection's regular
	// traffic.
	payload := io.LimitReader(in.c, int64(le.Uint32(header[:])))
	frames := frameReader{src: io.MultiReader(bytes.NewReader(header[:]), payload), max: in.c.t.limits.CallBytes}
	return frames.next()
}

// introduce is the last step of the handshake on both sides. It runs Options.Introduce if both
// nodes are cluster members, and clears the handshake deadline.
func (c *conn) introduce(h hello, peer ring.NodeID) error {
	t := c.t
	if betweenMembers := !h.cluster.IsZero(); betweenMembers && t.options.Introduce != nil {
		if err := t.options.Introduce(Introduction{peer, c}); err != nil {
			return err
		}
		t.mu.Lock()
		c.member = peer
		t.mu.Unlock()
	}
	return c.SetDeadline(time.Time{})
}

// Introduced returns, in ascending order, the nodes that have an open connection that has passed
// Options.Introduce.
func (t *Transport) Introduced() (nodes []ring.NodeID) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for c := range t.conns {
		if !c.member.IsZero() && !slices.Contains(nodes, c.member) {
			nodes = append(nodes, c.member)
		}
	}
	slices.SortFunc(nodes, ring.NodeID.Compare)
	return nodes
}

// Disconnect closes all incoming and outgoing connections with node that have passed
// Options.Introduce. It reports whether there were any.
func (t *Transport) Disconnect(node ring.NodeID) (closed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.conns {
		if c.member == node {
			c.abort()
			c.member = ring.NodeID{}
			closed = true
		}
	}
	return closed
}
