package schema

import (
	"strings"
)

// A rewrite describes a run of FT.CREATE arguments that Normalize replaces before the definition is
// stored. Parse records rewrites as it reads the arguments. It knows only how many arguments are
// still unread, so the position of the run is counted from the end.
type rewrite struct {
	count     int // number of arguments to replace
	following int // number of arguments that follow them
	// replacement holds the new arguments, or nil to remove the old ones.
	replacement []string
	// onlyJSON restricts the rewrite to indexes on JSON. It is checked at the end, because ON JSON
	// may follow the rewritten option.
	onlyJSON bool
}

// rewrite records that r applies to the arguments that were just read from a.
func (s *Schema) rewrite(a *Arguments, r rewrite) {
	r.following = len(a.Unread)
	s.rewrites = append(s.rewrites, r)
}

// Normalize returns the arguments of FT.CREATE in the form in which they are stored. It removes
// INDEXALL, which has no effect, and converts JSONPaths with StandardPath. Every release interprets
// the normalized form in the same way, so clients can safely use these spellings during a rolling
// upgrade or before a rollback.
func Normalize(args []string) ([]string, error) {
	s, err := Parse(args)
	if err != nil {
		return nil, err
	}
	var stored []string
	next := 0
	for _, r := range s.rewrites {
		if s.JSON || !r.onlyJSON {
			end := len(args) - r.following
			stored = append(stored, args[next:end-r.count]...)
			stored = append(stored, r.replacement...)
			next = end
		}
	}
	return append(stored, args[next:]...), nil
}

// StandardPath rewrites a JSONPath of the form $a to $.a, as Redis's query engine does. JSON.GET,
// by contrast, interprets $a as a member named "$a".
func StandardPath(path string) string {
	if rest, ok := strings.CutPrefix(path, "$"); ok && rest != "" && IsWordByte(rest[0]) {
		return "$." + rest
	}
	return path
}
