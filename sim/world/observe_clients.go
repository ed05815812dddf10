//go:build faketime

package world

import (
	"bytes"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// clientConn tracks a connection between a client and a node. The observer decodes the connection's
// traffic into Request and Response events.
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

// flow is one direction of a clientConn.
type flow struct {
	rest             []byte // bytes sent that do not yet form a complete frame
	foreign          bool   // whether the traffic is not the native protocol
	decoded, arrived int    // in bytes
	underWay         []underWay
}

// inFlightMessage is a message that has been sent. It has arrived once the first end bytes of its
// flow have arrived.
type underWay struct {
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
		for len(f.underWay) > 0 && f.underWay[0].end <= f.arrived {
			f.underWay[0].Arrived = o.now()
			f.underWay = f.underWay[1:]
		}
		return
	}
	if f.foreign {
		return
	}
	for f.rest = append(f.rest, s.Data...); ; {
		hello := f.decoded == 0
		frame, n, err := wire.ParseFrame(f.rest, math.MaxUint32)
		if hello {
			_, n, err = wire.ParseHello(f.rest)
		}
		f.foreign = err != nil
		if f.foreign || n == 0 {
			return
		}
		f.rest = f.rest[n:]
		f.decoded += n
		if hello {
			continue
		}
		if m := decode(frame); m != nil {
			f.underWay = append(f.underWay, underWay{m, f.decoded})
		}
	}
}

// request decodes a request frame and records it as an event. It returns nil for operations that
// diagrams do not show.
func (o *observer) request(t *clientConn, frame []byte) *Message {
	var q wire.Request
	if q.Decode(frame) != nil {
		return nil
	}
	ofAccounts := q.Op == wire.OpCommand && o.w.scenario != nil
	ofOneKey := slices.Contains([]wire.Op{wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement}, q.Op)
	if !ofAccounts && !ofOneKey {
		return nil
	}
	r := &Request{
		Message: Message{To: t.node},
		Op:      q.Op,
		Key:     string(wire.KeyOf(q.Op, q.OpFlags, q.Body)),
		Write:   Write{q.Session, q.Sequence},
	}
	if ofAccounts {
		r.Key = ""
	}
	if put := (wire.PutBody{}); q.Op == wire.OpPut && put.Decode(q.OpFlags, q.Body, new(wire.DefaultLimits())) == nil {
		r.Value = excerpt(put.Value)
	}
	t.open[q.ID] = openRequest{r, q.OpFlags}
	o.add(t.client, r)
	if o.w.scenario != nil {
		o.w.scenario.clients[t.client-FirstClient].requestSent(r)
	}
	return &r.Message
}

// response decodes a response frame and records it as an event. It returns nil unless the frame is
// the reply to a recorded request.
func (o *observer) response(t *clientConn, frame []byte) *Message {
	var a wire.Response
	if a.Decode(frame) != nil || a.Kind != wire.KindReply || t.open[a.ID].Request == nil {
		return nil
	}
	q := t.open[a.ID]
	delete(t.open, a.ID)
	r := &Response{Message: Message{To: t.client}, Request: q.Request, Status: a.Status}
	switch {
	case a.Status != wire.OK:
	case q.Op == wire.OpIncrement:
		sum, _ := wire.DecodeInt(a.Body)
		r.Value = strconv.FormatInt(sum, 10)
	case q.Op == wire.OpCommand:
		if text, _ := readPlain(resp.NewReplyReader(bytes.NewReader(a.Body))); strings.HasPrefix(text, "[") {
			r.Value = strings.ReplaceAll(strings.Trim(text, "[]"), " ", " + ")
		}
	case q.Op == wire.OpGet:
		if q.flags&wire.GetMeta != 0 {
			a.Body, _ = new(wire.EntryMeta).Decode(a.Body)
		}
		r.Value = excerpt(a.Body)
	}
	o.add(t.node, r)
	if o.w.scenario != nil {
		o.w.scenario.clients[t.client-FirstClient].reply = r
	}
	return &r.Message
}
