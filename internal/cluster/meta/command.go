package meta

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// CommandVersion is the version of the commands that this program writes. It understands no other version.
const CommandVersion = 1

// RequestID is the idempotency key of a command: 16 random bytes. The proposer uses the same id when it
// repeats the command.
type RequestID [16]byte

// String returns 32 hexadecimal digits.
func (id RequestID) String() string { return hex.EncodeToString(id[:]) }

// MarshalText makes JSON show the digits.
func (id RequestID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (id *RequestID) UnmarshalText(text []byte) error {
	if len(text) != 2*len(id) {
		return fmt.Errorf("%q is not a request id of %d hexadecimal digits", text, 2*len(id))
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// Op is the operation of a command: one of the types in newOp.
type Op interface {
	// Type returns the name of the operation in the log.
	Type() string
	// apply changes s, or refuses and changes nothing. changed reports whether anything visible has
	// changed.
	apply(s *State) (changed bool, r Result)
}

// VersionOf returns the cluster version that an Op needs. An Op that is newer than version 1, or has
// newer fields, says so with a method Needs.
func VersionOf(op Op) clusterversion.Version {
	if newer, ok := op.(interface{ Needs() clusterversion.Version }); ok {
		return newer.Needs()
	}
	return clusterversion.V1
}

// newOp returns an empty Op of that type, or nil if this version does not know the type.
func newOp(kind string) Op {
	for _, op := range []Op{
		&Join{}, &UpdateMember{}, &MarkDown{}, &MarkUp{}, &Drain{}, &Undrain{}, &Remove{}, &Forget{},
		&SetTargets{}, &Split{}, &Report{}, &Pause{}, &Resume{}, &SetReplicas{}, &RequestRebalance{},
		&SetSetting{}, &RaiseVersionOffset{}, &SetUsers{}, &SetLibraries{},
		&StartVerification{}, &RecordHashes{}, &ReplaceReplica{}, &AddScript{}, &FlushScripts{},
	} {
		if op.Type() == kind {
			return op
		}
	}
	return nil
}

// envelope is the format of a command in the log.
type envelope struct {
	Version int             `json:"v"`
	ID      RequestID       `json:"id"`
	Type    string          `json:"type"`
	Args    json.RawMessage `json:"args"`
}

// EncodeCommand returns the command in the format of the log.
func EncodeCommand(id RequestID, op Op) ([]byte, error) {
	if id == (RequestID{}) {
		return nil, fmt.Errorf("encode the command %s: it has no request id", op.Type())
	}
	args, err := json.Marshal(op)
	if err != nil {
		return nil, fmt.Errorf("encode the command %s: %w", op.Type(), err)
	}
	command, err := json.Marshal(envelope{CommandVersion, id, op.Type(), args})
	if err != nil {
		return nil, fmt.Errorf("encode the command %s: %w", op.Type(), err)
	}
	if len(command) > maxCommandBytes {
		return nil, fmt.Errorf("the command %s has %d bytes, at most %d are allowed",
			op.Type(), len(command), maxCommandBytes)
	}
	return command, nil
}

// ErrNotUnderstood is wrapped by the errors for commands that this version does not know.
var ErrNotUnderstood = errors.New("unknown to this version")

// DecodeCommand is the inverse of EncodeCommand. It refuses unknown fields, because they may be important.
// A command from another node must be decoded before it is proposed: every node would halt on a command in
// the log that cannot be decoded.
func DecodeCommand(command []byte) (RequestID, Op, error) {
	var e envelope
	fail := func(why any) (RequestID, Op, error) {
		return e.ID, nil, fmt.Errorf("meta command %.32q: %w: %v", e.Type, ErrNotUnderstood, why)
	}
	if len(command) > maxCommandBytes {
		return fail(fmt.Sprintf("it has %d bytes, at most %d are allowed", len(command), maxCommandBytes))
	}
	if err := decodeStrict(command, &e); err != nil {
		return fail(err)
	}
	if e.Version != CommandVersion {
		return fail(fmt.Sprintf("its version is %d, this program knows %d: upgrade it", e.Version, CommandVersion))
	}
	if e.ID == (RequestID{}) {
		return fail("it has no request id")
	}
	op := newOp(e.Type)
	if op == nil {
		return fail("its type is unknown: upgrade this program")
	}
	if err := decodeStrict(e.Args, op); err != nil {
		return fail(err)
	}
	return e.ID, op, nil
}

func decodeStrict(data []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return err
	}
	if _, err := dec.Token(); err != io.EOF {
		return errors.New("there are extra bytes at the end")
	}
	return nil
}
