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
