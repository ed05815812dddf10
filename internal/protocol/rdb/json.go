package rdb

// JSONType is the type name under which Redis's JSON module stores documents in RDB files and DUMP
// payloads.
const JSONType = "ReJSON-RL"

// JSONTextVersion is the encoding version of JSONType in which a document is stored as JSON text.
// Redis Stack and Redis 8 can read it.
const JSONTextVersion = 3

// JSON returns the Value for a JSON document with the given text.
func JSON(text []byte) Value {
	items := []Item{{Kind: ItemText, Text: text}}
	return Value{Type: Module, Module: &ModuleValue{Name: JSONType, Version: JSONTextVersion, Items: items}}
}

// JSONText returns the document's text if v is a JSON document in JSONTextVersion, and nil
// otherwise. It does not validate the text.
func (v *Value) JSONText() []byte {
	m := v.Module
	if v.Type != Module || m.Name != JSONType || m.Version != JSONTextVersion || len(m.Items) != 1 {
		return nil
	}
	return m.Items[0].Text
}
