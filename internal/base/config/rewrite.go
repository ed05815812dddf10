package config

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// rewriteHeader is the comment that Rewrite puts above the lines it appends.
const rewriteHeader = "# Added by CONFIG REWRITE\n"

// Rewrite implements CONFIG REWRITE. It returns the configuration file in data, updated to match
// the settings in c. Only the values that differ are replaced, so comments, ordering and formatting
// are preserved. A setting that is missing from the file is appended if it differs from defaults,
// which holds the values that the server would use without the file. The path is used only in error
// messages. If anything changes, the result is in UTF-8 without a byte order mark.
func (t *Table[T]) Rewrite(path string, data []byte, defaults T, c *T) ([]byte, error) {
	// Load the file to find out which settings it currently yields.
	old := defaults
	names, err := t.ApplyFile(&old, path, data)
	if err != nil {
		return nil, err
	}
	rows := t.Differing(&old, c) // settings that still need to be written
	if len(rows) == 0 {
		return data, nil
	}
	data = textfile.Decode(data)
	var out bytes.Buffer
	written := 0 // bytes of data already copied to out
	// Replace the values that changed in place. The TOML library's low-level parser reports the
	// byte range of each value, so everything between those ranges is copied unchanged. Each row
	// defines one setting, and bind(c) accesses its value in c. A row is removed once it has been
	// written, which leaves the settings that must be appended.
	var p unstable.Parser
	for p.Reset(data); p.NextExpression(); {
		e := p.Expression()
		if e.Kind != unstable.KeyValue {
			continue
		}
		key := e.Key()
		key.Next()
		name := string(key.Node().Data)
		if i := slices.Index(rows, t.row(name)); i >= 0 {
			span := e.Value().Raw
			out.Write(data[written:span.Offset])
			out.WriteString(tomlValue(rows[i].bind(c)))
			written = int(span.Offset + span.Length)
			rows = slices.Delete(rows, i, i+1)
		}
	}
	out.Write(data[written:])
	if len(rows) > 0 {
		appendLines(&out, tomlLines(rows, c))
	}
	// Parse the result again to verify that it yields the intended settings.
	reparsed := defaults
	if _, err := t.ApplyFile(&reparsed, path, out.Bytes()); err != nil {
		return nil, err
	}
	if mismatched := t.Differing(&reparsed, c); len(mismatched) > 0 {
		return nil, fmt.Errorf("%s: cannot update %s in this file, which contains %d settings",
			path, mismatched[0].Name, len(names))
	}
	return out.Bytes(), nil
}

// appendLines appends lines to the file in out, preceded by rewriteHeader unless the file already
// contains it.
func appendLines(out *bytes.Buffer, lines string) {
	if text := out.Bytes(); len(text) > 0 && text[len(text)-1] != '\n' {
		out.WriteByte('\n')
	}
	if !bytes.Contains(out.Bytes(), []byte(rewriteHeader)) {
		if out.Len() > 0 {
			out.WriteByte('\n')
		}
		out.WriteString(rewriteHeader)
	}
	out.WriteString(lines)
}
