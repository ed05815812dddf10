package store

// The kinds of value that an entry (a key in a table) can hold. They correspond to the Redis data
// types, with KindSorted for sorted sets. These numbers are part of the on-disk formats, so their
// meaning must never change.
const (
	KindString = iota
	KindHash
	KindSet
	KindSorted
	KindList
	KindStream
	// KindBloom is a Bloom filter. Like a string, it is stored as a blob, meaning a plain byte
	// string. All other kinds are collections of elements.
	KindBloom
	// KindDocument is a collection of key-value records, sorted bytewise by key. Every key begins
	// with the byte 0 or 1, because the tree that sorts the records uses only one bit of the first
	// byte (see streamNumber).
	KindDocument

	// Kinds is the number of possible kinds. An entry's header reserves three bits for the kind
	// (see evict.go).
	Kinds = kindMask + 1
)

// IsBlob reports whether values of the given kind are byte strings that are opaque to this package.
func IsBlob(kind uint8) bool { return kind == KindString || kind == KindBloom }

// KeepsEmpty reports whether a collection of the given kind remains in the table after its last
// element is removed. As in Redis, only a stream does, so that it retains its last ID and its
// consumer groups.
func KeepsEmpty(kind uint8) bool { return kind == KindStream }
