package index

// ValueKind is the type of a Value. The fields of a hash are strings.
type ValueKind uint8

// The kinds of values.
const (
	String ValueKind = iota
	Number
	Bool
	Null
	Array
	Object
)

// Value is a field of a hash, or a value in a JSON document.
type Value struct {
	Kind  ValueKind
	Bytes []byte // a string without quotes and escapes, or else JSON text. Valid only during the visit
}

// Document is a hash or a JSON value.
type Document interface {
	// Values calls visit for the value of a hash's field, or for each match of a JSONPath.
	Values(path string, visit func(Value))

	// Fields calls visit for all fields of a hash, or once with "$" and the whole JSON document.
	Fields(visit func(name, value []byte))
}

// Loader calls use with the document that the index has seen under a key.
type Loader func(key string, use func(Document)) (found bool)

// Scope is what a search needs from its caller. The zero value is enough for a search without
// vectors.
type Scope struct {
	Slots      func(slot int) bool  // the hash slots to search; nil: all
	Load       Loader               // for the exact vectors of hashes
	Spend      func(work int) error // counts documents and terms. An error ends the search. May be nil
	Statistics *Statistics          // of the whole cluster, for scores; nil: those of this index
}
