package loader

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
)

// This file turns a JSON object into a Record. These are the forms that dump, redis-dump and RIOT
// write:
//
//	{"key":"k","value_type":"hash","value":{"a":"1"},"expire_at_ms":1700000000000,"version":7}
//	{"db":1,"key":"k","ttl":3600,"type":"hash","value":{"a":"1"}}
//	{"key":"k","type":"HASH","ttl":1700000000000,"value":{"a":"1"}}

// jsonFields holds the members of a JSON object.
type jsonFields map[string]json.RawMessage

// find returns the member with the given name, in any letter case, or nil.
func (f jsonFields) find(name string) json.RawMessage {
	if value, ok := f[name]; ok {
		return value
	}
	found := "" // the smallest match, so that the order of the map does not matter
	for other := range f {
		if strings.EqualFold(other, name) && (found == "" || other < found) {
			found = other
		}
	}
	if found == "" {
		return nil
	}
	return f[found]
}

// jsonRecord holds the members of an object that say how to store its value.
type jsonRecord struct {
	keyBase64, valueBase64   json.RawMessage
	valueType, expireAt, ttl json.RawMessage
	version                  json.RawMessage
	// These members come from the exports of other tools.
	exportType, exportTTL, db, size json.RawMessage
	isBase64                        bool // the member "value" is in base64
}

// encodingField matches the members that reveal an encoded value, unless their own value matches
// plainEncoding. The exports of Consul (flags) and etcd (mod_revision) are always in base64.
var (
	encodingField = regexp.MustCompile(`base64|encod|^(flags|(mod|create)_revision)$`)
	plainEncoding = regexp.MustCompile(`(?i)^(false|"(|none|plain|text|utf-?8|string|raw|embstr|int)")$`)
)

// describe picks out the members that say how to store the value. The short names that other tools
// use are also common in an application's own records, so they do not count if the user has named
// the value's member.
func (f jsonFields) describe(o *Options) (rec jsonRecord, err error) {
	if o.ValueColumn == "." { // the whole object is data
		return rec, nil
	}
	hasPlainValue := o.ValueColumn == "" || strings.EqualFold(o.ValueColumn, "value")
	for name, value := range f {
		if isNull(value) || name == o.KeyColumn || name == o.ValueColumn {
			continue
		}
		switch lower := strings.ToLower(name); {
		case lower == "key_base64" && (o.KeyColumn == "" || strings.EqualFold(o.KeyColumn, "key")):
			rec.keyBase64 = value
		case lower == "value_type":
			rec.valueType = value
		case lower == "expire_at_ms":
			rec.expireAt = value
		case lower == "ttl_ms":
			rec.ttl = value
		case lower == "value_base64" && hasPlainValue:
			rec.valueBase64 = value
		case lower == "base64" && hasPlainValue && string(value) == "true": // Workers KV
			rec.isBase64 = true
		case o.ValueColumn != "":
		case lower == "version":
			rec.version = value
		case lower == "type":
			rec.exportType = value
		case lower == "ttl", lower == "absolutettl":
			rec.exportTTL = value
		case lower == "db":
			rec.db = value
		case lower == "size":
			rec.size = value
		case encodingField.MatchString(lower) && !plainEncoding.Match(value):
			return rec, fmt.Errorf("the field %q suggests that the value is encoded: decode it or put it in "+
				"value_base64, or store it as it is with --value-column value", name)
		case lower == "database":
			return rec, fmt.Errorf("the field %q looks like a database: call it db, or ignore it with "+
				"--value-column value", name)
		case slices.Contains([]string{"pttl", "ex", "px", "exat", "pxat"}, lower),
			strings.HasPrefix(lower, "ttl"), strings.HasPrefix(lower, "expir"):
			return rec, fmt.Errorf("the field %q looks like an expiry in an unknown unit: use "+
				"expire_at_ms or ttl_ms, or ignore it with --value-column value", name)
		}
	}
	return rec, nil
}

// fill validates the object, whose text is given, and decodes it into r.
func (f jsonFields) fill(r *Record, text []byte, o *Options) error {
	if err := checkUnicode(text); err != nil {
		return err
	}
	rec, err := f.describe(o)
	if err != nil {
		return err
	}
	column := cmp.Or(o.KeyColumn, "key")
	key := f.find(column)
	if len(key) > 0 && (key[0] == '{' || key[0] == '[') {
		return fmt.Errorf("the key in %q must be a string or a number", column)
	}
	r.Key, err = textOrBase64("key", column, key, rec.keyBase64)
	if err != nil {
		return err
	}
	if err := cmp.Or(rec.fillDatabase(r), rec.fillExpiry(r)); err != nil {
		return err
	}
	r.Version, _ = strconv.ParseUint(string(rec.version), 10, 64) // informational only
	column = cmp.Or(o.ValueColumn, "value")
	if column == "." {
		r.Value = jsonBytes(text)
		return nil
	}
	return rec.fillValue(r, column, f.find(column))
}

// fillValue decodes the value according to its type.
func (rec *jsonRecord) fillValue(r *Record, column string, value json.RawMessage) (err error) {
	kind := typeNamed(rec.valueType)
	if rec.valueType == nil {
		kind = typeNamed(rec.exportType)
		switch {
		case kind == "none" || (r.ExpireAt == longAgo && isNull(value) && rec.exportTTL != nil):
			r.ExpireAt = longAgo // the key disappeared during the export
			return nil
		case kind == jsonType && !isNull(value) && value[0] == '"':
			value = jsonBytes(value) // RIOT writes a document as a string
		case kind == "" || kind == "string" || kind == jsonType || collectionParsers[kind] != nil:
		default:
			return fmt.Errorf("cannot load the type %.32s: if it is not a Redis type, ignore it with "+
				"--value-column value", rec.exportType)
		}
	}
	r.Typed = kind != "" && kind != "string"
	if r.Typed && value != nil && rec.valueBase64 == nil {
		r.Value, err = typedPayload(kind, value)
		return err
	}
	r.Value, err = textOrBase64("value", column, value, rec.valueBase64)
	// redis-dump --base64 ends each string with a line break, but keeps the size of the original.
	isResized := rec.size != nil && rec.exportTTL != nil && bytes.HasSuffix(r.Value, []byte("\n")) &&
		string(rec.size) != strconv.Itoa(utf8.RuneCount(r.Value)) && string(rec.size) != strconv.Itoa(len(r.Value))
	if err == nil && (rec.isBase64 || isResized) {
		r.Value, err = base64.StdEncoding.AppendDecode(nil, r.Value)
		if err != nil {
			return fmt.Errorf(`the field "base64" or "size" says that the value is in base64: %w`, err)
		}
	}
	return err
}

// textOrBase64 decodes a key or a value, as role says, from the member named column or from its
// base64 counterpart.
func textOrBase64(role, column string, text, encoded json.RawMessage) ([]byte, error) {
	switch {
	case encoded != nil && !isNull(text):
		return nil, fmt.Errorf(`both %q and "%s_base64" are set: keep only one`, column, role)
	case encoded != nil:
		decoded, err := base64.StdEncoding.AppendDecode(nil, jsonBytes(encoded))
		if err != nil {
			return nil, fmt.Errorf("%s_base64: %w", role, err)
		}
		return decoded, nil
	case text == nil && role == "value":
		return nil, fmt.Errorf("no field %q (choose another with --value-column, or the whole record "+
			"with --value-column .)", column)
	case text == nil:
		return nil, fmt.Errorf("no field %q (choose another with --key-column)", column)
	case isNull(text):
		return nil, fmt.Errorf("%s is null", column)
	}
	return jsonBytes(text), nil
}

// fillDatabase converts r.Key to its stored form. A dump has no member "db", because it writes the
// stored form itself.
func (rec *jsonRecord) fillDatabase(r *Record) error {
	r.hasDatabase = rec.db != nil || !database.Plain(r.Key)
	if rec.db == nil {
		return nil
	}
	db, err := strconv.Atoi(string(jsonBytes(rec.db)))
	if err != nil || db < 0 || db >= database.Max {
		return fmt.Errorf("db is %.32s, which is not the number of a database", rec.db)
	}
	r.Key = database.AppendKey(nil, db, r.Key)
	return nil
}

// longAgo is the expiration time of a key that an export reports as gone.
const longAgo = 1

// fillExpiry sets r.ExpireAt or r.TTL.
func (rec *jsonRecord) fillExpiry(r *Record) (err error) {
	r.ExpireAt, err = milliseconds("expire_at_ms", rec.expireAt)
	if err != nil {
		return err
	}
	r.TTL, err = milliseconds("ttl_ms", rec.ttl)
	if err != nil || rec.exportTTL == nil || r.ExpireAt > 0 || r.TTL > 0 {
		return err
	}
	text := string(jsonBytes(rec.exportTTL))
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			return fmt.Errorf("ttl is %.40s, which is neither a number nor a time", rec.exportTTL)
		}
		r.ExpireAt = max(at.UnixMilli(), longAgo)
		return nil
	}
	// redis-dump, which also writes "db", has the reply to TTL: the remaining seconds. RIOT has a
	// Unix time in milliseconds, or 0 for none. From 1e12 (the year 2001), a number can only be such
	// a time, and below 1e9 (31 years) only a duration.
	switch inSeconds := rec.db != nil; {
	case n == -1, n == 0 && !inSeconds:
	case n == -2, n == 0:
		r.ExpireAt = longAgo
	case n >= 1e12 && n < math.MaxInt64:
		r.ExpireAt = int64(n)
	case n > 0 && (n < 1e9 || (inSeconds && n < 1e12)):
		r.TTL = int64(math.Ceil(n * 1000))
	default:
		return fmt.Errorf("the unit of ttl %.32s is unclear: use ttl_ms or expire_at_ms", text)
	}
	return nil
}

// milliseconds parses an optional member that holds a time or a duration.
func milliseconds(name string, value json.RawMessage) (int64, error) {
	if value == nil {
		return 0, nil
	}
	n, err := strconv.ParseInt(string(jsonBytes(value)), 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s is %.32s, but must be a whole number that is not negative", name, value)
	}
	return n, nil
}

// isNull reports whether a member is null or missing.
func isNull(value json.RawMessage) bool { return value == nil || string(value) == "null" }

// jsonBytes returns the contents of a valid JSON string, or the text of any other valid value, so
// that a number keeps its digits. A value that spans several lines loses its indentation.
func jsonBytes(value json.RawMessage) []byte {
	switch {
	case value[0] == '"' && bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1]
	case value[0] == '"':
		var s string
		_ = json.Unmarshal(value, &s) // the value is valid
		return []byte(s)
	case lineEnd(value) < len(value):
		var compact bytes.Buffer
		_ = json.Compact(&compact, value) // the value is valid
		return compact.Bytes()
	}
	return value
}

// checkUnicode rejects invalid UTF-8 and unpaired \uD800–\uDFFF escapes in valid JSON, which
// encoding/json would silently replace with U+FFFD.
func checkUnicode(text []byte) error {
	if !utf8.Valid(text) {
		return errors.New("not valid UTF-8: name the file's encoding with --encoding, or use key_base64 " +
			"or value_base64 for binary data")
	}
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return nil
		}
		_, size := jsonescape.Decode(text[i:])
		if size == 0 {
			return fmt.Errorf("%.6s is half of a surrogate pair", text[i:])
		}
		text = text[i+size:]
	}
}
