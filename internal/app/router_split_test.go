//go:build integration || long

package app_test

import (
	"context"
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A router is a proxy that accepts Redis commands and forwards them to a cluster over VegaDB's
// native binary protocol, whose replies carry a status. The router must translate each failure
// status into an error code that Redis clients understand.
func TestMultiKeyCommands_ClusterFailuresMapToRedisErrors(t *testing.T) {
	f := newFakeProxyClient(t)
	var status wire.Status
	var body string
	var failure error
	// f is a fake cluster. This hook intercepts every forwarded request and returns the current
	// case's result instead of executing it.
	f.before = func(_ context.Context, _ int, _ *wire.Request, reply *wire.Response) (bool, error) {
		reply.Status = status
		reply.Body = []byte(body)
		return true, failure
	}
	c := startRouter(t, f, withShortTimeout).dial()
	const noLeaderErr = "-CLUSTERDOWN partition 1 has no stable leader; nothing was executed, try again"
	// In each case, the fake cluster returns status, body and err, and the client must receive
	// want.
	for _, tc := range []struct {
		status wire.Status
		body   string
		err    error
		want   string
	}{
		// Ordinary replies and errors pass through unchanged.
		{wire.OK, "+fine\r\n", nil, "+fine"},
		{wire.OK, "-ERR no\r\n", nil, "-ERR no"},
		{wire.OK, "", nil, "-ERR the node's reply was empty"},
		// A native status becomes the matching Redis error code, followed by the cluster's message.
		{wire.Busy, "full", nil, "-BUSY full"},
		{wire.MemoryLimit, "no room", nil, "-OOM no room"},
		{wire.NoSpace, "disk", nil, "-MISCONF disk"},
		{wire.Loading, "soon", nil, "-LOADING soon"},
		{wire.UnknownOutcome, "", nil, "-ERR " + wire.UnknownOutcome.Description()},
		{wire.SessionExpired, "old", nil, "-ERR old"},
		// These two statuses mean that the request was routed with an outdated view of the cluster.
		{wire.NotLeader, "elsewhere", nil, noLeaderErr},
		{wire.WrongEpoch, "elsewhere", nil, noLeaderErr},
		{wire.OK, "", context.DeadlineExceeded, "-ERR " + wire.Timeout.Description()},
		// A line break would end the RESP error early, so it is replaced with spaces.
		{wire.OK, "", errors.New("odd\r\nend"), "-ERR odd  end"},
	} {
		status = tc.status
		body = tc.body
		failure = tc.err
		// Send a GET for a key in partition (shard) 1, and check that its reply is tc.want.
		c.Want(tc.want, "GET "+f.keyIn(1, 0))
	}
}
