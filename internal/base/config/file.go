package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxFileBytes is the maximum size of a configuration file.
const maxFileBytes = 64 << 10

// ApplyFile parses data as TOML, stores the settings in c, and returns their names in sorted order.
// The path is used only in error messages. If ApplyFile fails, c may have been partially updated.
//
// The file must be flat, with one key per setting, named like the flag. A value may be a TOML
// number, boolean or string, provided that it can be parsed as the setting's type.
//
// The TOML library was chosen because its cost is linear in the size of the file. It allocates 20
// MB to parse 64 KiB of dotted keys, whereas BurntSushi/toml v1.6.0 allocated 40 GB. See
// TestLoad_HostileFilesCostLittle.
func (t *Table[T]) ApplyFile(c *T, path string, data []byte) ([]string, error) {
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s: the configuration file is too large (%d bytes, limit %d)",
			path, len(data), maxFileBytes)
	}
	var values map[string]any
	if err := DecodeTOML(data, &values); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	keys := slices.Sorted(maps.Keys(values))
	for _, k := range keys {
		if t.row(k) == nil {
			return nil, fmt.Errorf("%s: unknown setting %q%s", path, excerpt(k), t.suggestion(k, asWritten))
		}
		switch values[k].(type) {
		case string, bool, int64, float64:
		default:
			return nil, fmt.Errorf("%s: %s: must be a single value, not a table, list or date", path, k)
		}
	}
	var literals map[string]Literal
	if err := DecodeTOML(data, &literals); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, k := range keys {
		s := t.row(k)
		if err := s.Set(c, flagText(s.Type(), values[k], literals[k])); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return keys, nil
}

// flagText converts a TOML value to the text that a flag of the given type would take. A quantity
// may use any of TOML's notations, such as 1_000 or 1e9. For every other type, such as a password or
// a file mode, the digits themselves are the value.
func flagText(flagType string, value any, typed Literal) string {
	if flagType != "number" && flagType != "size" && flagType != "duration" {
		return typed.Text
	}
	if f, ok := value.(float64); ok {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return fmt.Sprint(value)
}

// excerpt truncates text for an error message. Format the result with %q, which shows line breaks
// and other invisible characters.
func excerpt(text string) string {
	const maxLen = 120
	if len(text) > maxLen {
		text = strings.ToValidUTF8(text[:maxLen], "") + "…"
	}
	return text
}
