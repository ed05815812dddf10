package transport

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// ErrClosed is returned by all methods after Close.
var ErrClosed = errors.New("the transport is closed")

// ErrUnknownNode is returned if the address of a node is not known.
var ErrUnknownNode = errors.New("the address of this node is unknown")

// RefusalCode is the reason why a node has refused a connection. The meaning of a code never changes.
type RefusalCode uint16

const (
	WrongVersion RefusalCode = 1  // no common protocol version
	BadRequest   RefusalCode = 2  // the hello is invalid
	WrongCluster RefusalCode = 3  // the node belongs to another cluster
	WrongNode    RefusalCode = 4  // another node is at this address now
	OwnAddress   RefusalCode = 5  // the node has connected to itself
	CopyRunning  RefusalCode = 6  // the other side has the same node id: a copy of the data directory is running
	DuplicateID  RefusalCode = 7  // a newer process with the same node id has connected
	NotAdmitted  RefusalCode = 8  // Options.Admit returned false: not a member, or no longer one
	Busy         RefusalCode = 9  // a limit on connections is reached
	NotProved    RefusalCode = 10 // one side does not have the secret of the cluster
	SetBack      RefusalCode = 11 // the other side has seen this node in a later state than its data directory has
)

var refusalNames = map[RefusalCode]string{
	WrongVersion: "wrong version", BadRequest: "bad request", WrongCluster: "wrong cluster", WrongNode: "wrong node",
	OwnAddress: "own address", CopyRunning: "copy running", DuplicateID: "duplicate node id",
	NotAdmitted: "not admitted", Busy: "busy", NotProved: "not proved", SetBack: "set back",
}

func (c RefusalCode) String() string {
	return cmp.Or(refusalNames[c], fmt.Sprintf("refusal %d", uint16(c)))
}

// RefusedError means that the other side has refused the connection.
type RefusedError struct {
	Addr string // dialled address
	Code RefusalCode
	Text string // message of the other side
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s refused (%s): %s", e.Addr, e.Code, e.Text)
}

// NotAPeerError means that the server at an address is not a node's peer port, because it uses
// another protocol. Another attempt would not help.
type NotAPeerError struct {
	Addr string // dialled address
	Text string // what the server seems to be
}

func (e *NotAPeerError) Error() string { return e.Addr + " is no node's peer port: " + e.Text }

// RemoteError is an error that the Handler of another node has returned.
type RemoteError struct {
	Node ring.NodeID // the other node
	Text string
}

func (e *RemoteError) Error() string { return fmt.Sprintf("node %s: %s", e.Node, e.Text) }
