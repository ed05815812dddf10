package schema

import (
	"strings"
)

// A rewrite replaces some arguments of FT.CREATE before they are stored.
type rewrite struct {
	count     int // of the replaced arguments
	following int // the number of arguments after them
	with      []string
	onlyJSON  bool
}

// rewrite records a rewrite of the arguments that were read last.
func (s *Schema) rewrite(a *Arguments, r rewrite) {
	r.following = len(a.Unread)
	s.rewrites = append(s.rewrites, r)
}

// Normalize returns the arguments of FT.CREATE as they are stored: without TEMPORARY and INDEXALL,
// which have no effect, and with the paths of StandardPath. Every release understands the result in
// the same way, so these spellings are safe during a rolling upgrade and after a rollback.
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
			stored = append(stored, r.with...)
			next = end
		}
	}
	return append(stored, args[next:]...), nil
}

// StandardPath turns the JSONPath $a into $.a, as Redis's query engine does. In JSON.GET, it would
// name the member "$a".
func StandardPath(path string) string {
	if rest, ok := strings.CutPrefix(path, "$"); ok && rest != "" && IsWordByte(rest[0]) {
		return "$." + rest
	}
	return path
}
