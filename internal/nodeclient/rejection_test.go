package nodeclient

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file tests how the client classifies rejections: errors, such as TRYAGAIN or a full disk,
// with which a server declines a request because of its current state. A rejection normally proves
// that a write did not happen. If an earlier attempt lost its reply, however, that attempt may have
// been executed, and the caller must receive ErrUnknownOutcome instead.

// A reply with status OK can contain a rejection in its body. On a first attempt, that rejection is
// simply the result. If an earlier attempt may have been executed, however, it says nothing about
// that attempt, so the outcome must be unknown. The want field is the status that the retry policy
// should see.
func TestRejection_InAReplyBodyReachesTheRetryPolicy(t *testing.T) {
	// batch encodes the reply to a write batch whose items have the given statuses.
	batch := func(statuses ...wire.Status) string {
		body := wire.BeginBatch(nil)
		for _, s := range statuses {
			body = wire.AppendItem(body, s, 0, nil)
		}
		wire.FinishBatch(body, 0, len(statuses))
		return string(body)
	}
	// Each case lists the operation, whether an earlier attempt may have been executed, the body of
	// the OK reply, and the expected status.
	for name, c := range map[string]struct {
		op              wire.Op
		mayHaveExecuted bool
		body            string
		want            wire.Status
	}{
		// TRYAGAIN is caused by the server's current state, so it does not reveal what an earlier
		// attempt did.
		"a rejected command":          {wire.OpCommand, false, "-TRYAGAIN later\r\n", wire.OK},
		"rejected after a lost reply": {wire.OpCommand, true, "-TRYAGAIN later\r\n", wire.UnknownOutcome},
		// BUSYGROUP depends only on the data, so it is a valid result even for a retry.
		"an error caused by the data": {wire.OpCommand, true, "-BUSYGROUP it exists\r\n", wire.OK},
		"a rejected item":             {wire.OpWriteBatch, false, batch(wire.OK, wire.NoSpace), wire.OK},
		"an item after a lost reply":  {wire.OpWriteBatch, true, batch(wire.OK, wire.NoSpace), wire.UnknownOutcome},
		// A batch as a whole reports an expired session only if every item does.
		"an expired session": {wire.OpWriteBatch, false, batch(wire.SessionExpired, wire.SessionExpired),
			wire.SessionExpired},
		"expired in one partition": {wire.OpWriteBatch, false, batch(wire.SessionExpired, wire.OK), wire.OK},
	} {
		db := new(Client) // a client without routes, as for a standalone server
		db.opts.ExportError = func(e Error) error { return &e }
		// Build a call in the state that it has just after its reply has arrived, without using a
		// server.
		cl := &Call{Dst: []byte(c.body), session: &session{conn: new(Conn)}}
		cl.Req.Op = c.op
		cl.Try = retry.State{Outcome: retry.Replied, MayHaveExecuted: c.mayHaveExecuted}
		// succeeded inspects the reply body in cl.Dst, and stores the status that it derives in
		// cl.Try.Status.
		if ok := db.succeeded(cl); ok != (c.want == wire.OK) || cl.Try.Status != c.want {
			t.Errorf("%s: status = %v, want %v", name, cl.Try.Status, c.want)
		} else if !ok && !errors.Is(db.failure(cl, nil), ErrUnknownOutcome) {
			t.Errorf("%s: failure() = %v, want ErrUnknownOutcome", name, db.failure(cl, nil))
		}
	}
}

// A server at its connection limit responds to the handshake with a Redis error. The client must
// not mistake this for a protocol error.
func TestRejection_ServerAtItsConnectionLimitIsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := Open(ctx, Options{Addresses: []string{"full:1"}, Dial: func(context.Context, string, string) (net.Conn, error) {
			clientEnd, serverEnd := net.Pipe()
			go io.Copy(io.Discard, serverEnd)
			go io.WriteString(serverEnd, "-ERR max number of clients reached\r\n")
			return clientEnd, nil
		}})
		if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrProtocol) {
			t.Error(err)
		}
	})
}
