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

// ApplyFile sets the settings in the TOML text data, and returns their names, sorted. path is used only in
// errors. After an error some settings in c may have changed.
//
// The parser was chosen because its cost is linear in the size of the file. For 64 KiB of dotted keys it
// allocates 20 MB; BurntSushi/toml v1.6.0 allocated 40 GB (see TestLoad_HostileFilesCostLittle).
//
// The file is flat: one key per setting, with the same name as the flag. Numbers, booleans and strings are
// accepted if they can be parsed as the setting's type.
func (t *Table[T]) ApplyFile(c *T, path string, data []byte) ([]string, error) {
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s: %d bytes are too many for a configuration file (limit %d)",
			path, len(data), maxFileBytes)
	}
	raw := map[string]any{}
	if err := toml.Unmarshal(data, &raw); err != nil {
		var at *toml.DecodeError
		if errors.As(err, &at) {
			line, _ := at.Position()
			return nil, fmt.Errorf("%s: line %d: %s", path, line, excerpt(strings.TrimPrefix(at.Error(), "toml: ")))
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

// scalarText converts a TOML value to the text of a flag.
func scalarText(v any) (string, error) {
	switch v := v.(type) {
	case string, bool, int64:
		return fmt.Sprint(v), nil
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), nil
	default:
		return "", errors.New("needs a single value, not a table, a list or a date")
	}
}

// excerpt shortens a message of the parser to one line of reasonable length.
func excerpt(text string) string {
	const longest = 120
	if i := strings.IndexAny(text, "\r\n"); i >= 0 {
		text = text[:i]
	}
	if len(text) > longest {
		text = strings.ToValidUTF8(text[:longest], "") + "…"
	}
	return text
}
