package nodeclient_test

import (
	"bytes"
	"context"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests DoRaw, DoKey and Admin, which pass requests and replies through without
// interpreting them. In DoRaw(ctx, args, readOnly, respVersion), the last two arguments declare
// that the command only reads, and select RESP2 or RESP3 for the reply.
//
// bubble runs a test on a simulated clock, with a client c that is connected to a fake server s.
// The hook given to s.setIntercept plays the server's part: it inspects request r, appends a reply
// to fs.Out, and returns true to mark the request as handled.

// decodeCommand decodes the body of a COMMAND request into its RESP version and arguments.
func decodeCommand(t *testing.T, body []byte) (version uint8, args []string) {
	var iter wire.CommandArgs
	if err := iter.Decode(body); err != nil {
		t.Error(err)
		return 0, nil
	}
	for {
		arg, ok, err := iter.Next()
		if err != nil {
			t.Error(err)
		}
		if !ok {
			return iter.RESPVersion, args
		}
		args = append(args, string(arg))
	}
}

func TestDo_SendsACommandAndReturnsItsReply(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			version, args := decodeCommand(t, r.Body)
			if version != 3 || len(args) != 3 || args[0] != "GETRANGE" || args[2] != "" || r.Writes() {
				t.Errorf("the server got %+v with RESP%d and arguments %q, want a read-only RESP3 GETRANGE",
					r, version, args)
			}
			fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte("$2\r\nhi\r\n"))
			return true
		})
		// The last two arguments mark the command as read-only and request a RESP3 reply. The nil
		// argument must arrive as an empty string.
		reply, err := c.DoRaw(context.Background(), [][]byte{[]byte("GETRANGE"), []byte("k"), nil}, true, 3)
		if err != nil || string(reply) != "$2\r\nhi\r\n" {
			t.Errorf(`DoRaw(GETRANGE) = %q, %v, want the bulk string "hi"`, reply, err)
		}
		// A write that is larger than largeFrame is encoded separately, and must also arrive
		// intact.
		large := bytes.Repeat([]byte("x"), 100_000)
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			if _, args := decodeCommand(t, r.Body); len(args) != 3 || len(args[2]) != len(large) || !r.Writes() {
				t.Errorf("the server got %+v with %d arguments, want a write with 3 arguments and the whole value",
					r.Op, len(args))
			}
			fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte("+OK\r\n"))
			return true
		})
		_, err = c.DoKey(context.Background(), []byte("k"), [][]byte{[]byte("SET"), []byte("k"), large}, false, 2, WithAcks(AcksQuorum))
		must(t, err)
	})
}

// The invalid calls are an empty command, an unknown RESP version, a write option on a read, and a
// read option on a write.
func TestDo_RejectsInvalidCommands(t *testing.T) {
	c := open(t, newFakeServer(t))
	ctx := context.Background()
	get := [][]byte{[]byte("GET"), []byte("k")}
	_, err := c.DoRaw(ctx, nil, true, 2)
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.DoRaw(ctx, get, true, 4)
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.DoRaw(ctx, get, true, 2, WithAcks(AcksQuorum))
	wantErr(t, err, ErrInvalidArgument)
	_, err = c.DoRaw(ctx, get, false, 2, WithConsistency(Lease))
	wantErr(t, err, ErrInvalidArgument)
}

// The server closes the connection instead of replying to the first attempt. It does not support
// sessions, which would let it recognize a retried write, so only a read can be retried safely.
func TestDo_LostCommandIsRetriedOnlyIfReadOnly(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		for _, readOnly := range []bool{true, false} {
			lost := false
			s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
				if !lost {
					lost = true
					fs.Close()
					return true
				}
				fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte("+OK\r\n"))
				return true
			})
			_, err := c.DoRaw(context.Background(), [][]byte{[]byte("X"), []byte("k")}, readOnly, 2)
			if readOnly {
				must(t, err)
			} else {
				wantErr(t, err, ErrUnknownOutcome)
			}
		}
	})
}

func TestAdmin_CarriesJSON(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			if r.Op != wire.OpAdmin || string(r.Body) != `{"op":"status"}` {
				t.Errorf("the server got %v with %s, want ADMIN with the status request", r.Op, r.Body)
			}
			fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte(`{"nodes":[]}`))
			return true
		})
		reply, err := c.Admin(context.Background(), []byte(`{"op":"status"}`))
		if err != nil || string(reply) != `{"nodes":[]}` {
			t.Errorf("Admin() = %s, %v, want the server's empty list of nodes", reply, err)
		}
	})
}
