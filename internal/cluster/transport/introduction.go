package transport

import (
	"bytes"
	"io"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Introduction is a connection between two members, after the hello and before it is used: see Options.Introduce.
type Introduction struct {
	Peer ring.NodeID

	c *conn
}

// Swap sends a message, and returns the one that the peer has sent with its own call of Swap. Both sides send
// first, so only one of the two messages may be large. The limit is Limits.CallBytes.
func (in Introduction) Swap(message []byte) ([]byte, error) {
	if _, err := in.c.Write(appendFrame(nil, message)); err != nil {
		return nil, err
	}
	var header [frameHeader]byte
	if _, err := io.ReadFull(in.c, header[:]); err != nil {
		return nil, err
	}
	payload := io.LimitReader(in.c, int64(le.Uint32(header[:]))) // later bytes belong to the connection's purpose
	frames := frameReader{src: io.MultiReader(bytes.NewReader(header[:]), payload), max: in.c.t.limits.CallBytes}
	return frames.next()
}

// introduce ends the handshake on both sides.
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

// Introduced returns the nodes with an open connection that has passed Options.Introduce, in ascending order.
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

// Disconnect closes those connections with a node, in both directions, and reports whether there were any.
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
