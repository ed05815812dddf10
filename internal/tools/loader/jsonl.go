package loader

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
)

// jsonRecord is one line of the jsonl format, which stores one key per line as a JSON object:
//
//	{"key":"user:1","value":"Ada","expire_at_ms":1700000000000}
//
// A key or value that is not valid UTF-8 uses the corresponding base64 field instead. ValueType
// names the Redis type of a value that is not a string (see typed.go).
type jsonRecord struct {
	Key         *string         `json:"key,omitempty"`
	KeyBase64   *string         `json:"key_base64,omitempty"`
	Value       json.RawMessage `json:"value,omitempty"`
	ValueBase64 *string         `json:"value_base64,omitempty"`
	ExpireAt    int64           `json:"expire_at_ms,omitempty"`
	TTL         int64           `json:"ttl_ms,omitempty"`
	Version     uint64          `json:"version,omitempty"`
	ValueType   string          `json:"value_type,omitempty"`
}

// jsonlReader reads the jsonl format.
type jsonlReader struct {
	lines       *lineReader
	keyColumn   string // empty unless the caller selected custom fields
	valueColumn string
}

func newJSONLReader(r io.Reader, o Options) *jsonlReader {
	j := &jsonlReader{lines: newLineReader(r, o.Name, o.MaxRecordBytes)}
	if o.KeyColumn != "" || o.ValueColumn != "" {
		j.keyColumn = cmp.Or(o.KeyColumn, "key")
		j.valueColumn = cmp.Or(o.ValueColumn, "value")
	}
	return j
}

func (j *jsonlReader) Read(r *Record) error {
	for {
		line, err := j.lines.next()
		if err != nil {
			return err
		}
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		*r = Record{Line: j.lines.line}
		if err := j.parse(line, r); err != nil {
			return j.lines.lineError(err)
		}
		return nil
	}
}

// parse decodes one nonblank line into r.
func (j *jsonlReader) parse(line []byte, r *Record) error {
	// encoding/json would replace invalid bytes with U+FFFD, silently changing the key. Reject the
	// line instead.
	if !utf8.Valid(line) {
		return errors.New("not valid UTF-8: use key_base64 or value_base64 for binary data")
	}
	if err := checkSurrogates(line); err != nil {
		return err
	}
	if j.keyColumn != "" {
		return j.parseCustomFields(line, r)
	}
	var rec jsonRecord
	if err := json.Unmarshal(line, &rec); err != nil {
		return fmt.Errorf("not a JSON object in the record format: %w", err)
	}
	return rec.fill(r)
}

// fill validates rec and decodes it into r.
func (rec *jsonRecord) fill(r *Record) (err error) {
	switch {
	case rec.Key != nil && rec.KeyBase64 != nil:
		return errors.New(`both "key" and "key_base64" are set: keep only one`)
	case rec.Key != nil:
		r.Key = []byte(*rec.Key)
	case rec.KeyBase64 != nil:
		r.Key, err = base64.StdEncoding.DecodeString(*rec.KeyBase64)
		if err != nil {
			return fmt.Errorf("key_base64: %w", err)
		}
	default:
		return errors.New(`no field "key" (choose another with --key-column)`)
	}
	switch {
	case rec.Value != nil && rec.ValueBase64 != nil:
		return errors.New(`both "value" and "value_base64" are set: keep only one`)
	case rec.Value != nil && rec.ValueType != "" && rec.ValueType != "string":
		r.Value, err = typedPayload(rec.ValueType, rec.Value)
		if err != nil {
			return err
		}
		r.Typed = true
	case rec.Value != nil:
		r.Value, err = jsonBytes(rec.Value)
		if err != nil {
			return fmt.Errorf("value: %w", err)
		}
	case rec.ValueBase64 != nil:
		r.Value, err = base64.StdEncoding.DecodeString(*rec.ValueBase64)
		if err != nil {
			return fmt.Errorf("value_base64: %w", err)
		}
		r.Typed = rec.ValueType != "" && rec.ValueType != "string"
	default:
		return errors.New(
			`no field "value" (choose another with --value-column, or the whole line with --value-column .)`)
	}
	if rec.ExpireAt < 0 || rec.TTL < 0 {
		return errors.New("expire_at_ms and ttl_ms must not be negative")
	}
	r.ExpireAt = rec.ExpireAt
	r.TTL = rec.TTL
	r.Version = rec.Version
	return nil
}

// parseCustomFields takes the key and value from the fields that the caller selected. The value
// field "." selects the whole line.
func (j *jsonlReader) parseCustomFields(line []byte, r *Record) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(line, &fields); err != nil {
		return fmt.Errorf("not a JSON object: %w", err)
	}
	field := func(name string) ([]byte, error) {
		raw, ok := fields[name]
		if !ok {
			return nil, fmt.Errorf("no field %q", name)
		}
		text, err := jsonBytes(raw)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return text, nil
	}
	var err error
	r.Key, err = field(j.keyColumn)
	r.Value = bytes.TrimSpace(line)
	if err == nil && j.valueColumn != "." {
		r.Value, err = field(j.valueColumn)
	}
	return err
}

// jsonBytes returns the contents of a JSON string, or the JSON text of any other non-null value.
func jsonBytes(raw json.RawMessage) ([]byte, error) {
	if bytes.Equal(raw, []byte("null")) {
		return nil, errors.New("is null")
	}
	if len(raw) > 0 && raw[0] == '"' {
		var s string
		if err := json.Unmarshal(raw, &s); err != nil {
			return nil, err
		}
		return []byte(s), nil
	}
	return raw, nil
}

// checkSurrogates rejects unpaired \uD800–\uDFFF escapes, which do not represent a character.
func checkSurrogates(line []byte) error {
	for i := bytes.IndexByte(line, '\\'); i >= 0 && i+1 < len(line); {
		// An ordinary escape is skipped as 2 bytes, and a surrogate pair as 12. The high half,
		// which is below 0xDC00, must come first.
		step := 2
		if first, ok := surrogate(line[i:]); ok {
			second, paired := surrogate(line[min(i+6, len(line)):])
			if first >= 0xDC00 || !paired || second < 0xDC00 {
				return fmt.Errorf("%s is half of a surrogate pair", line[i:i+6])
			}
			step = 12
		}
		i = min(i+step, len(line))
		next := bytes.IndexByte(line[i:], '\\')
		if next < 0 {
			return nil
		}
		i += next
	}
	return nil
}

// surrogate parses the \uXXXX escape at the start of b, if there is one, and reports whether it is
// a surrogate.
func surrogate(b []byte) (rune, bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	r, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	return rune(r), err == nil && utf16.IsSurrogate(rune(r))
}

// jsonlWriter writes the jsonl format.
type jsonlWriter struct {
	w   *bufio.Writer
	enc *json.Encoder
}

func newJSONLWriter(w io.Writer) *jsonlWriter {
	j := &jsonlWriter{w: bufio.NewWriterSize(w, 64<<10)}
	j.enc = jsonescape.NewEncoder(j.w)
	return j
}

func (j *jsonlWriter) Write(r *Record) error {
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
		return j.enc.Encode(&out)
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
	return j.enc.Encode(&out)
}

// jsonText returns b as text if it is valid UTF-8, and in base64 otherwise. The other result is
// nil.
func jsonText(b []byte) (text, inBase64 *string) {
	if utf8.Valid(b) {
		return new(string(b)), nil
	}
	return nil, new(base64.StdEncoding.EncodeToString(b))
}

func (j *jsonlWriter) Flush() error { return j.w.Flush() }
