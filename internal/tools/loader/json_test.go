package loader

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// A JSON document must survive export to the JSONL file format and import from it unchanged.
// typedJSON converts a DUMP payload to the type name and text that appear in the file, and
// typedPayload converts them back. Decoding and re-encoding the first document would reorder its
// fields, round 2^53+1, and turn 1.0 into 1.
func TestTypedJSON_PreservesDocuments(t *testing.T) {
	for _, text := range []string{`{"b":9007199254740993,"a":[1.0]}`, `null`, `"text"`} {
		v := rdb.JSON([]byte(text))
		name, readable, err := typedJSON(rdb.Dump(&v))
		if name != rdb.JSONType || string(readable) != text || err != nil {
			t.Errorf("typedJSON(%s) = %q, %s, %v, want the JSON type and the same text", text, name, readable, err)
		}
		if again, err := typedPayload(jsonType, readable); !bytes.Equal(again, rdb.Dump(&v)) {
			t.Errorf("typedPayload(%s) = %q, %v, want the original payload", text, again, err)
		}
	}
}
