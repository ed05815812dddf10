package ring

import (
	"bytes"
	"encoding/hex"
	"fmt"
)

// NodeID identifies a node. It consists of 128 random bits that are generated when the node's data
// directory is created, and it is never changed or reused.
type NodeID [16]byte

// String returns the ID as 32 hexadecimal digits.
func (id NodeID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether id is the zero NodeID, which does not identify any node.
func (id NodeID) IsZero() bool { return id == NodeID{} }

// Compare compares two IDs lexicographically, like bytes.Compare.
func (id NodeID) Compare(other NodeID) int { return bytes.Compare(id[:], other[:]) }

// ParseNodeID parses an ID in the format produced by String.
func ParseNodeID(s string) (NodeID, error) {
	var id NodeID
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("invalid node ID %q: expected %d hexadecimal digits", s, 2*len(id))
	}
	return NodeID(b), nil
}

// MarshalText encodes the ID in hexadecimal, for use in JSON and TOML.
func (id NodeID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (id *NodeID) UnmarshalText(text []byte) error {
	parsed, err := ParseNodeID(string(text))
	if err == nil {
		*id = parsed
	}
	return err
}
