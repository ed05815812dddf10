package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	toml "github.com/pelletier/go-toml/v2"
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
	raw := map[string]any{}
	if err := toml.Unmarshal(data, &raw); err != nil {
		var decodeErr *toml.DecodeError
		if errors.As(err, &decodeErr) {
			line, _ := decodeErr.Position()
			return nil, fmt.Errorf("%s: line %d: %s",
				path, line, excerpt(strings.TrimPrefix(decodeErr.Error(), "toml: ")))
		}
		return nil, fmt.Errorf("%s: %s", path, excerpt(err.Error()))
	}
	keys := slices.Sorted(maps.Keys(raw))

	for _, k := range keys {
		s := t.row(k)
		if s == nil {
			return nil, fmt.Errorf("%s: unknown setting %q%s", path, excerpt(k), t.suggestion(k, asWritten))
		}
		text, err := scalarText(raw[k])
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", path, k, err)
		}
		if err := s.Set(c, text); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return keys, nil
}

// scalarText converts a TOML value to the text that the equivalent flag would take.
func scalarText(v any) (string, error) {
	switch v := v.(type) {
	case string, bool, int64:
		return fmt.Sprint(v), nil
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), nil
	default:
		return "", errors.New("must be a single value, not a table, list or date")
	}
}

// excerpt truncates text to a single short line, so that it can be included in an error message.
func excerpt(text string) string {
	const maxLen = 120
	if i := strings.IndexAny(text, "\r\n"); i >= 0 {
		text = text[:i]
	}
	if len(text) > maxLen {
		text = strings.ToValidUTF8(text[:maxLen], "") + "…"
	}
	return text
}
