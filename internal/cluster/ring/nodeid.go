package ring

import (
	"bytes"
	"encoding/hex"
	"fmt"
)

// NodeID identifies a node: 128 random bits, generated with its data directory, never changed and never
// reused.
type NodeID [16]byte

// String returns 32 hexadecimal digits.
func (id NodeID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether id is the zero NodeID, which no node has.
func (id NodeID) IsZero() bool { return id == NodeID{} }

// Compare orders ids by their bytes.
func (id NodeID) Compare(other NodeID) int { return bytes.Compare(id[:], other[:]) }

// ParseNodeID is the inverse of String.
func ParseNodeID(s string) (NodeID, error) {
	var id NodeID
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("%q is not a node id of %d hexadecimal digits", s, 2*len(id))
	}
	return NodeID(b), nil
}

// MarshalText returns the hexadecimal digits, for JSON and TOML.
func (id NodeID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (id *NodeID) UnmarshalText(text []byte) error {
	parsed, err := ParseNodeID(string(text))
	if err == nil {
		*id = parsed
	}
	return err
}
