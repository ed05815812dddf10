//go:build unix

package clustertest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"net"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Flood pipelines count requests to the node over one connection, using the native protocol
// (package wire), and calls reply for each response. It bypasses the client library, so nothing is
// retried or throttled. The request function returns the i-th request, which is sent with ID i. If
// the node rejects the handshake, reply is called only once, with the status of the rejection.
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
	sendErr := make(chan error, 1)
	// Send and receive concurrently, because the server may stop reading while its replies are
	// unread.
	go func() { sendErr <- send(conn, count, request) }()
	err = receive(conn, count, reply)
	conn.Close() // unblock the sender
	return cmp.Or(err, <-sendErr)
}

// send writes the client hello and count requests to conn.
func send(conn net.Conn, count int, request func(i int) wire.Request) error {
	hello := wire.ClientHello{MinVersion: wire.Version1, MaxVersion: wire.Version1, ClientName: "clustertest"}
	// The hello stays in the buffer and is sent in the same write as the first request.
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

// maxReply is the maximum size of a reply, in bytes.
const maxReply = 64 << 20

// receive reads the server hello and count responses from conn, and passes each response to reply.
func receive(conn net.Conn, count int, reply func(i int, r wire.Response)) error {
	// The hello is framed differently from the responses, so parse is replaced once it has been
	// read.
	parse := wire.ParseHello
	scanner := bufio.NewScanner(conn)
	scanner.Buffer(nil, 2*maxReply)
	scanner.Split(func(data []byte, _ bool) (int, []byte, error) {
		message, n, err := parse(data)
		return n, bytes.Clone(message), err
	})
	if !scanner.Scan() {
		return cmp.Or(scanner.Err(), io.EOF)
	}
	var hello wire.ServerHello
	if err := hello.Decode(scanner.Bytes()); err != nil {
		return err
	}
	if hello.Status != wire.OK {
		reply(0, wire.Response{Status: hello.Status})
		return nil
	}
	parse = func(b []byte) ([]byte, int, error) { return wire.ParseFrame(b, maxReply) }
	for range count {
		if !scanner.Scan() {
			return cmp.Or(scanner.Err(), io.EOF)
		}
		var r wire.Response
		if err := r.Decode(scanner.Bytes()); err != nil {
			return err
		}
		reply(int(r.ID), r)
	}
	return nil
}
