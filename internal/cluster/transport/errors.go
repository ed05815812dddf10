package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// ErrClosed is returned by a Transport's methods after Close has been called.
var ErrClosed = errors.New("the transport is closed")

// ErrUnknownNode is returned when Options.Resolve has no address for a node.
var ErrUnknownNode = errors.New("the address of this node is unknown")

// RejectionCode identifies the reason why a node rejected a connection. The codes are sent over the
// network, so their values must never change.
type RejectionCode uint16

const (
	WrongVersion RejectionCode = 1  // the nodes have no protocol version in common
	BadRequest   RejectionCode = 2  // the hello is invalid
	WrongCluster RejectionCode = 3  // the node belongs to another cluster
	WrongNode    RejectionCode = 4  // the address now belongs to another node
	OwnAddress   RejectionCode = 5  // the node dialed itself
	CopyRunning  RejectionCode = 6  // both sides have the same node ID (copied data directory)
	DuplicateID  RejectionCode = 7  // a newer process with the same node ID has connected
	NotAdmitted  RejectionCode = 8  // Options.Admit failed, for example for a removed member
	Busy         RejectionCode = 9  // a connection limit has been reached
	WrongSecret  RejectionCode = 10 // the two sides do not share the cluster secret
	SetBack      RejectionCode = 11 // the dialer's data directory is older than the state it was last seen in
)

var rejectionNames = map[RejectionCode]string{
	WrongVersion: "wrong version", BadRequest: "bad request", WrongCluster: "wrong cluster", WrongNode: "wrong node",
	OwnAddress: "own address", CopyRunning: "copy running", DuplicateID: "duplicate node id",
	NotAdmitted: "not admitted", Busy: "busy", WrongSecret: "not proved", SetBack: "set back",
}

func (c RejectionCode) String() string {
	return cmp.Or(rejectionNames[c], fmt.Sprintf("rejection %d", uint16(c)))
}

// RejectedError reports that the remote node rejected the connection during the handshake.
type RejectedError struct {
	Addr string // the address that was dialed
	Code RejectionCode
	Text string // the remote node's explanation
}

func (e *RejectedError) Error() string {
	text := fmt.Sprintf("%s rejected the connection (%s): %s", e.Addr, e.Code, e.Text)
	if e.Code == WrongVersion { // an older node cannot know which release this one needs
		text += " (this build needs peers of release " + clusterversion.OldestRelease +
			" or later; if a peer is older, " + clusterversion.SkipAdvice + ")"
	}
	return text
}

// NotAPeerError reports that the server at an address speaks some other protocol, and is therefore
// not a node's peer port. Retrying will not help.
type NotAPeerError struct {
	Addr string // the address that was dialed
	Text string // a guess at what kind of server it is
}

func (e *NotAPeerError) Error() string { return e.Addr + " is not a node's peer port: " + e.Text }

// RemoteError is an error returned by the remote node's Handler.
type RemoteError struct {
	Node ring.NodeID // the remote node
	Text string
}

func (e *RemoteError) Error() string { return fmt.Sprintf("node %s: %s", e.Node, e.Text) }

// ProvesRunning reports whether err, with which a connection or a call to a node has failed, can
// only come from a running node. An expired certificate is an example, whereas a refused connection
// or a timeout is not.
func ProvesRunning(err error) bool {
	if rejected, ok := errors.AsType[*RejectedError](err); ok {
		// With these codes, the reply came from another node that now has the address.
		code := rejected.Code
		return code != WrongCluster && code != WrongNode && code != OwnAddress && code != CopyRunning
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "remote error" {
		return true // this is how crypto/tls reports an alert from the other side
	}
	return errors.As(err, new(*RemoteError)) || errors.Is(err, errWrongSecret) ||
		errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, new(x509.CertificateInvalidError)) || errors.As(err, new(x509.UnknownAuthorityError))
}
