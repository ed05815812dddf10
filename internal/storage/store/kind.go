package store

// The kinds of value that an entry can hold. These numbers are part of the on-disk formats, so
// their meaning must never change.
const (
	KindString = iota
	KindHash
	KindSet
	KindSorted
	KindList
	KindStream
	// KindBloom is a Bloom filter. Like a string, it is stored as a blob.
	KindBloom
	// KindDocument is a collection of key-value records, sorted bytewise by key. Every key begins
	// with the byte 0 or 1.
	KindDocument

	// Kinds is the number of possible kinds. An entry's header reserves three bits for the kind
	// (see evict.go).
	Kinds = kindMask + 1
)

// IsBlob reports whether values of the given kind are byte strings that are opaque to this package.
func IsBlob(kind uint8) bool { return kind == KindString || kind == KindBloom }

// KeepsEmpty reports whether a collection of the given kind remains in the table after its last
// element is removed.
func KeepsEmpty(kind uint8) bool { return kind == KindStream }
