package server

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// statusOf converts any error to a status of the protocol and the message for the client.
func statusOf(err error) (wire.Status, string) {
	var limited *auth.LimitedError
	var coded *wire.Error
	switch {
	case errors.As(err, &coded) && coded.Status == wire.UnknownOutcome:
		return coded.Status, wire.UnknownText(coded.Text)
	case coded != nil:
		return coded.Status, coded.Text
	case errors.Is(err, auth.ErrWrong):
		return wire.Unauthenticated, "wrong user name or password"
	case errors.As(err, &limited):
		return wire.Busy, "too many failed logins from this address; try again later"
	case errors.Is(err, context.Canceled):
		return wire.ShuttingDown, "the server is shutting down"
	}
	if status, text, ok := node.StatusOf(err); ok {
		return status, text
	}
	return wire.Internal, err.Error()
}

// Errors of RESP commands, with Redis's messages where Redis has the same error. They are shared, so never
// change them.
var (
	errNoAuth        = &resp.Error{Code: "NOAUTH", Text: "Authentication required."}
	errNoKeys        = &resp.Error{Code: "NOPERM", Text: "No permissions to access a key"}
	ErrNoPerm        = &resp.Error{Code: "NOPERM", Text: "this user has no permissions to run this command"}
	errSyntax        = &resp.Error{Code: "ERR", Text: "syntax error"}
	errNotInteger    = &resp.Error{Code: "ERR", Text: "value is not an integer or out of range"}
	errWrongPassword = &resp.Error{Code: "WRONGPASS", Text: "invalid username-password pair or user is disabled."}
	// errHelloNoAuth is the reply to a HELLO without the necessary AUTH.
	errHelloNoAuth = &resp.Error{Code: "NOAUTH", Text: "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"}

	errNoPassword = &resp.Error{Code: "ERR", Text: "AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"}
	errClientName = &resp.Error{Code: "ERR", Text: "Client names cannot contain spaces, newlines or special characters."}
)

// noPartition returns the error for a partition that this node does not know. In a cluster, a recent split may have created the next two: the client then tries
// again. Other numbers are invalid.
func (s *Session) noPartition(number int, invalid error) error {
	if s.clustered && s.forwards == nil && number < min(s.srv.partitionCount()+2, len(s.srv.partitions)) {
		return node.ErrNotHere
	}
	return invalid
}

// noSlot is the slot of commands without a key.
const noSlot = 0xFFFF

// slotOf returns the slot of a command's first key.
func slotOf(spec *command.Spec, args [][]byte) uint16 {
	if keys := spec.KeysOf(args); keys.Len() > 0 {
		return ring.Slot(keys.At(0))
	}
	return noSlot
}

// Errors in a cluster. They are shared, so never change them.
var (
	errCrossSlot   = &resp.Error{Code: "CROSSSLOT", Text: "Keys in request don't hash to the same slot"}
	errClusterDown = &resp.Error{Code: "CLUSTERDOWN", Text: "The cluster is down"}
	errTryAgain    = &resp.Error{Code: "TRYAGAIN", Text: "The partition's leader is changing, or its address is not known yet: try again in a moment"}
)

// respError converts err to a RESP error. slot is the slot of the command's keys.
//
// Redirections. If this node does not lead the partition, a Redis Cluster client gets a MOVED reply and a
// native client NOT_LEADER. There is no ASK. Redis needs ASK while the keys of a slot move from one node to
// another. In VegaDB, a partition moves as a replica that catches up with the log, so there is always one
// leader with all keys. ASKING is accepted, because some clients send it.
func respError(err error, slot uint16) *resp.Error {
	var e *resp.Error
	if errors.As(err, &e) {
		return e
	}
	status, text := statusOf(err)
	switch status {
	case wire.NotLeader:
		var elsewhere *node.NotLeaderError
		if errors.As(err, &elsewhere) && elsewhere.Addr != "" && slot != noSlot {
			return &resp.Error{Code: "MOVED", Text: fmt.Sprintf("%d %s", slot, redisAddr(elsewhere.Addr))}
		}
		return errTryAgain
	case wire.Unavailable:
		return errClusterDown
	}
	return &resp.Error{Code: status.RESPCode(), Text: text}
}

// redisAddr returns an address in the form that Redis uses: IPv6 addresses without brackets.
func redisAddr(addr string) string {
	host, port := splitAddr(addr)
	return host + ":" + port
}

// splitAddr splits host:port. If there is no port, everything is the host.
func splitAddr(addr string) (host, port string) {
	i := strings.LastIndexByte(addr, ':')
	if i < 0 {
		return addr, "0"
	}
	return strings.TrimSuffix(strings.TrimPrefix(addr[:i], "["), "]"), addr[i+1:]
}

// writeError writes any error as a RESP error. If the error depends on the command's keys, use respError.
func writeError(w *resp.Writer, err error) { w.Error(respError(err, noSlot)) }
