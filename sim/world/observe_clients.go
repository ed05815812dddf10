//go:build simulated

package world

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// clientConn tracks a connection between a simulated client and a node. The observer taps the
// simulated network and decodes the connection's traffic into Request and Response events, from
// which diagrams of the run are drawn. The client and node fields hold the numbers that identify
// the two ends in events.
type clientConn struct {
	client, node int
	up, down     flow // client to node, and node to client
	open         map[uint32]openRequest
}

type clientConnID struct{ client, node netip.AddrPort }

// openRequest is a request that is still waiting for its response.
type openRequest struct {
	*Request
	flags uint8
}

// flow is one direction of a clientConn. The network carries arbitrary segments of a byte stream,
// so a flow reassembles the frames as they are sent, and derives their arrival times by counting
// bytes. For example, a frame that ends at offset 120 has arrived once arrived reaches 120.
type flow struct {
	partial          []byte // bytes sent that do not yet form a complete frame
	foreign          bool   // whether the traffic is not the native protocol
	decoded, arrived int    // in bytes
	inFlight         []inFlightMessage
}

// inFlightMessage is a message that has been sent. It has arrived once the first end bytes of its
// flow have arrived.
type inFlightMessage struct {
	*Message
	end int
}

// segment is the network tap. It is called when a segment is sent and again when it arrives.
func (o *observer) segment(s simnet.Segment) {
	o.processes()
	if t := o.clientConnOf(s.From, s.To); t != nil {
		o.advance(&t.up, s, func(frame []byte) *Message { return o.request(t, frame) })
	} else if t := o.clientConnOf(s.To, s.From); t != nil {
		o.advance(&t.down, s, func(frame []byte) *Message { return o.response(t, frame) })
	}
}

// clientConnOf returns the connection between two addresses. It returns nil unless the first
// address belongs to a client (10.0.1.n) and the second to a node.
func (o *observer) clientConnOf(client, node netip.AddrPort) *clientConn {
	ip := client.Addr().As4()
	id := clientConnID{client, node}
	if ip[2] != 1 || int(ip[3]) > o.w.cfg.Clients || o.clientConns[id] != nil {
		return o.clientConns[id]
	}
	for _, m := range o.w.machines {
		if m.at(clientPort) == node.String() {
			o.clientConns[id] = &clientConn{client: FirstClient + int(ip[3]) - 1, node: m.number, open: map[uint32]openRequest{}}
		}
	}
	return o.clientConns[id]
}

// advance updates f with a segment that was sent or has arrived. It calls decode for each complete
// frame; decode returns the frame's message, or nil if the frame should be ignored.
func (o *observer) advance(f *flow, s simnet.Segment, decode func(frame []byte) *Message) {
	if s.Arrived {
		f.arrived += len(s.Data)
		for len(f.inFlight) > 0 && f.inFlight[0].end <= f.arrived {
			f.inFlight[0].Arrived = o.now()
			f.inFlight = f.inFlight[1:]
		}
		return
	}
	if f.foreign {
		return
	}
	for f.partial = append(f.partial, s.Data...); ; {
		// Each direction starts with a handshake, which has its own format and produces no event.
		hello := f.decoded == 0
		frame, n, err := wire.ParseFrame(f.partial, math.MaxUint32)
		if hello {
			_, n, err = wire.ParseHello(f.partial)
		}
		f.foreign = err != nil
		if f.foreign || n == 0 {
			return
		}
		f.partial = f.partial[n:]
		f.decoded += n
		if hello {
			continue
		}
		if m := decode(frame); m != nil {
			f.inFlight = append(f.inFlight, inFlightMessage{m, f.decoded})
		}
	}
}

// request decodes a request frame and records it as an event. It returns nil for operations that
// diagrams do not show.
func (o *observer) request(conn *clientConn, frame []byte) *Message {
	var req wire.Request
	if req.Decode(frame) != nil {
		return nil
	}
	// In a scripted run (a scenario), the only Redis commands are those that read or update its two
	// bank accounts.
	isAccountOp := req.Op == wire.OpCommand && o.w.scenario != nil
	isSingleKeyOp := slices.Contains([]wire.Op{wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement}, req.Op)
	if !isAccountOp && !isSingleKeyOp {
		return nil
	}
	r := &Request{
		Message: Message{To: conn.node},
		Op:      req.Op,
		Key:     string(wire.KeyOf(req.Op, req.OpFlags, req.Body)),
		Write:   Write{req.Session, req.Sequence},
	}
	if isAccountOp {
		r.Key = ""
	}
	if put := (wire.PutBody{}); req.Op == wire.OpPut &&
		put.Decode(req.OpFlags, req.Body, new(wire.DefaultLimits())) == nil {
		r.Value = excerpt(put.Value)
	}
	conn.open[req.ID] = openRequest{r, req.OpFlags}
	o.add(conn.client, r)
	if o.w.scenario != nil {
		o.w.scenario.clients[conn.client-FirstClient].requestSent(r)
	}
	return &r.Message
}

// response decodes a response frame and records it as an event. It returns nil unless the frame is
// the reply to a recorded request.
func (o *observer) response(conn *clientConn, frame []byte) *Message {
	var reply wire.Response
	if reply.Decode(frame) != nil || reply.Kind != wire.KindReply || conn.open[reply.ID].Request == nil {
		return nil
	}
	req := conn.open[reply.ID]
	delete(conn.open, reply.ID)
	r := &Response{Message: Message{To: conn.client}, Request: req.Request, Status: reply.Status}
	switch {
	case reply.Status != wire.OK:
	case req.Op == wire.OpIncrement:
		sum, _ := wire.DecodeInt(reply.Body)
		r.Value = strconv.FormatInt(sum, 10)
	case req.Op == wire.OpCommand:
		if v, _ := resp.NewReplyReader(bytes.NewReader(reply.Body)).ReadValue(); len(v.Elements) == 2 {
			r.Value = fmt.Sprintf("%s + %s", v.Elements[0].Bulk, v.Elements[1].Bulk) // the two balances
		}
	case req.Op == wire.OpGet:
		if req.flags&wire.GetMeta != 0 {
			reply.Body, _ = new(wire.EntryMeta).Decode(reply.Body)
		}
		r.Value = excerpt(reply.Body)
	}
	o.add(conn.node, r)
	if o.w.scenario != nil {
		o.w.scenario.clients[conn.client-FirstClient].reply = r
	}
	return &r.Message
}
