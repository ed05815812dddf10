//go:build unix

package clustertest

import (
	"cmp"
	"context"
	"net"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Flood sends requests to this node over one connection, without waiting for replies, and calls reply for
// each reply. request returns the i-th request, with the ID i. If the node refuses the connection,
// the refusal is the only reply.
func (n *Node) Flood(
	ctx context.Context,
	count int,
	request func(i int) wire.Request,
	reply func(i int, r wire.Response),
) error {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", n.Addr)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	sent := make(chan error, 1)
	go func() { sent <- send(conn, count, request) }()
	err = receive(conn, count, reply)
	conn.Close() // makes the sender stop
	return cmp.Or(err, <-sent)
}

func send(conn net.Conn, count int, request func(i int) wire.Request) error {
	hello := wire.ClientHello{MinVersion: wire.Version1, MaxVersion: wire.Version1, ClientName: "clustertest"}
	out := hello.Append(nil)
	for i := range count {
		r := request(i)
		r.ID = uint32(i)
		if _, err := conn.Write(r.Append(out)); err != nil {
			return err
		}
		out = out[:0]
	}
	return nil
}

func receive(conn net.Conn, count int, reply func(i int, r wire.Response)) error {
	in := reader{conn: conn}
	payload, err := in.next(wire.ParseHello)
	if err != nil {
		return err
	}
	var hello wire.ServerHello
	if err := hello.Decode(payload); err != nil {
		return err
	}
	if hello.Status != wire.OK {
		reply(0, wire.Response{Status: hello.Status})
		return nil
	}
	for range count {
		frame, err := in.next(func(b []byte) ([]byte, int, error) { return wire.ParseFrame(b, maxReply) })
		if err != nil {
			return err
		}
		var r wire.Response
		if err := r.Decode(frame); err != nil {
			return err
		}
		reply(int(r.ID), r)
	}
	return nil
}
