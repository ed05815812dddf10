package config

import (
	"errors"
	"fmt"
	"strings"

	toml "github.com/pelletier/go-toml/v2"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// A Literal is a TOML string, number or boolean as it was typed, so 1.10 keeps its last zero.
type Literal struct{ Text string }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *Literal) UnmarshalText(text []byte) error {
	l.Text = string(text)
	return nil
}

// DecodeTOML stores the contents of a TOML file in v. A key for which v has no field is an error.
// Errors are a single line, and name the line of the file.
func DecodeTOML(data []byte, v any) error {
	text := string(textfile.Decode(data))
	if err := textfile.CheckLines(text); err != nil {
		return err
	}
	err := toml.NewDecoder(strings.NewReader(text)).DisallowUnknownFields().Decode(v)
	if err == nil {
		return nil
	}
	message, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "toml: "), "\n")
	at, ok := errors.AsType[*toml.DecodeError](err)
	if !ok {
		return errors.New(excerpt(message))
	}
	if _, isUnknown := errors.AsType[*toml.StrictMissingError](err); isUnknown {
		message = fmt.Sprintf("unknown setting %q", strings.Join(at.Key(), "."))
	}
	number, _ := at.Position()
	lines := strings.Split(text, "\n")
	line := lines[min(max(number, 1), len(lines))-1]
	return fmt.Errorf("line %d: %s%s", number, excerpt(message), textfile.Remark(line))
}
