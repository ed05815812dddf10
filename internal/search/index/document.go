package index

// ValueKind is the type of a Value. Hash fields are always strings.
type ValueKind uint8

// These are the possible kinds of Value.
const (
	String ValueKind = iota
	Number
	Bool
	Null
	Array
	Object
)

// A Value is the value of a hash field or a value inside a JSON document.
type Value struct {
	Kind ValueKind
	// Bytes holds the unquoted and unescaped contents of a string, or the JSON text of any other
	// value. It is valid only until the visit callback returns.
	Bytes []byte
}

// A Document gives the index read access to a hash or a JSON document. The caller implements it, so
// that the index does not depend on how values are stored.
type Document interface {
	// Values calls visit with the value of the hash field named path or, for a JSON document, with
	// each value that matches the JSONPath.
	Values(path string, visit func(Value))

	// Fields calls visit for every field of a hash. For a JSON document, it calls visit once with
	// the name "$" and the entire document.
	Fields(visit func(name, value []byte))
}
