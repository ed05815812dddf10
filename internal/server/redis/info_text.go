package redis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// infoText builds the reply to INFO and similar commands, which consists of name:value lines.
type infoText struct{ strings.Builder }

// Add appends one line for each pair of arguments, which are alternating names and values. A bool
// is written as 1 or 0.
func (b *infoText) Add(namesAndValues ...any) {
	for pair := range slices.Chunk(namesAndValues, 2) {
		value := pair[1]
		if flag, ok := value.(bool); ok {
			value = boolToInt(flag)
		}
		fmt.Fprintf(b, "%s:%v\r\n", pair[0], value)
	}
}

// boolToInt returns 1 for true and 0 for false.
func boolToInt(v bool) int {
	if v {
		return 1
	}
	return 0
}

// infoSection is one section of INFO.
type infoSection struct {
	Name  string
	Write func(of infoView, b *infoText) // writes the fields, but not the heading
	Extra bool                           // shown only by name, or with "all" or "everything"
}

// sectionNames is the set of arguments to INFO, in lower case.
type sectionNames map[string]bool

// requestedSections returns the section names in an INFO command.
func requestedSections(args [][]byte) sectionNames {
	names := sectionNames{}
	for _, arg := range args[1:] {
		names[strings.ToLower(string(arg))] = true
	}
	return names
}

// include reports whether the section belongs in the reply. No arguments, or "default", selects
// every section that is not marked Extra.
func (n sectionNames) include(section infoSection) bool {
	byDefault := !section.Extra && (len(n) == 0 || n["default"])
	return byDefault || n["all"] || n["everything"] || n[strings.ToLower(section.Name)]
}

// writeInfo writes the reply to INFO [section …].
func writeInfo(w *resp.Writer, args [][]byte, view infoView, sections []infoSection) {
	requested := requestedSections(args)
	var b infoText
	for _, section := range sections {
		if !requested.include(section) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", section.Name)
		section.Write(view, &b)
	}
	w.Verbatim("txt", b.String())
}
