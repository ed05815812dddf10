package loader

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
)

// jsonWriter writes one record per line, optionally as the elements of an array. A key or value that
// is not valid UTF-8 is written in base64.
type jsonWriter struct {
	w       *bufio.Writer
	enc     *json.Encoder // writes to line
	line    bytes.Buffer
	isArray bool
	started bool
}

func newJSONWriter(w io.Writer, isArray bool) *jsonWriter {
	j := &jsonWriter{w: bufio.NewWriterSize(w, bufferBytes), isArray: isArray}
	j.enc = jsonescape.NewEncoder(&j.line)
	if isArray {
		j.w.WriteString("[\n")
	}
	return j
}

func (j *jsonWriter) Write(r *Record) error {
	out := struct {
		Key         *string `json:"key,omitempty"`
		KeyBase64   *string `json:"key_base64,omitempty"`
		ValueType   string  `json:"value_type,omitempty"`
		Value       any     `json:"value,omitempty"`
		ValueBase64 *string `json:"value_base64,omitempty"`
		ExpireAt    int64   `json:"expire_at_ms,omitempty"`
		Version     uint64  `json:"version,omitempty"`
	}{ExpireAt: r.ExpireAt, Version: r.Version}
	out.Key, out.KeyBase64 = jsonText(r.Key)
	if !r.Typed {
		var text *string
		text, out.ValueBase64 = jsonText(r.Value)
		if text != nil {
			out.Value = text
		}
		return j.encode(&out)
	}
	// Write the value as readable JSON if possible, and otherwise as its DUMP payload in base64.
	name, readable, err := typedJSON(r.Value)
	if err != nil {
		return err
	}
	out.ValueType = name
	if readable != nil {
		out.Value = readable
	} else {
		out.ValueBase64 = new(base64.StdEncoding.EncodeToString(r.Value))
	}
	return j.encode(&out)
}

// jsonText returns b as text if it is valid UTF-8, and in base64 otherwise. The other result is
// nil.
func jsonText(b []byte) (text, inBase64 *string) {
	if utf8.Valid(b) {
		return new(string(b)), nil
	}
	return nil, new(base64.StdEncoding.EncodeToString(b))
}

func (j *jsonWriter) encode(record any) error {
	j.line.Reset()
	if j.isArray && j.started {
		j.line.WriteString(",\n")
	}
	j.started = true
	if err := j.enc.Encode(record); err != nil {
		return err
	}
	if j.isArray {
		j.line.Truncate(j.line.Len() - 1) // a comma may have to precede the newline
	}
	_, err := j.w.Write(j.line.Bytes())
	return err
}

func (j *jsonWriter) Flush() error {
	if j.isArray {
		j.w.WriteString("\n]\n") // Flush reports any error
	}
	return j.w.Flush()
}
