package ring

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Slots is the number of hash slots, fixed by the Redis Cluster specification.
const Slots = 16384

// Slot returns the slot of a key, in the range [0, Slots). If the key contains a hash tag, only the
// tag is hashed. The tag consists of the bytes between the first '{' and the next '}', and must not
// be empty. For example, "{user42}:name" and "{user42}:mail" map to the same slot.
//
// key is in its stored form (see package database). The database that it belongs to does not affect
// the slot.
func Slot(key []byte) uint16 {
	return crc16(hashTag(key)) & (Slots - 1)
}

// hashTag returns the bytes that determine the key's slot: its hash tag if it has one, and
// otherwise the whole key without its database prefix.
func hashTag(key []byte) []byte {
	// Strip the prefix that encodes the key's database, if there is one.
	if !database.Plain(key) {
		_, key = database.Split(key)
	}
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return key
	}
	length := bytes.IndexByte(key[open+1:], '}')
	// The brace is never closed (-1) or the tag is empty (0).
	if length <= 0 {
		return key
	}
	return key[open+1 : open+1+length]
}

// HasTag reports whether the key contains a hash tag, which then determines its slot.
func HasTag(key []byte) bool { return len(hashTag(key)) < len(key) }
