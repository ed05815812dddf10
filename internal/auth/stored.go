package auth

import (
	"fmt"
	"maps"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// This file parses the stored users. Most revisions change one user among many, so the server
// remembers the document that it parsed last, and parses only the part that differs from it.

// A parsedDocument is the text of a document together with its users. It is immutable.
type parsedDocument struct {
	text  string
	users userSet
}

// parseStored parses a document produced by editDocument or userSet.String. The caller must not
// modify the set or its users, which are shared with the results of other calls.
func (s *Users) parseStored(document string) (userSet, error) {
	users, ok := s.parseChanges(s.parsed.Load(), document)
	if !ok {
		var err error
		if users, err = s.parseLines(document); err != nil {
			return nil, err
		}
	}
	s.parsed.Store(&parsedDocument{document, users})
	return users, nil
}

// parseLines parses some or all of the lines of a stored document.
func (s *Users) parseLines(text string) (userSet, error) {
	users, err := dialect{commands: s.commands, anyName: true, hasNotes: true}.parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid cluster users: %w", err)
	}
	return users, nil
}

// parseChanges derives the users of document from last, which may be nil. It returns false if that
// would save nothing, or if document is invalid, in which case parseLines can explain why.
func (s *Users) parseChanges(last *parsedDocument, document string) (users userSet, ok bool) {
	switch {
	case last == nil || len(document) > maxFileBytes:
		return nil, false
	case last.text == document:
		return last.users, true
	}
	before, after := changedParts(last.text, document)
	if len(before)+len(after) >= len(document) {
		return nil, false
	}
	removed, _ := s.parseLines(before) // it has been parsed before
	added, err := s.parseLines(after)
	users = maps.Clone(last.users)
	for name := range removed {
		delete(users, name)
	}
	want := len(users) + len(added)
	maps.Copy(users, added)
	return users, err == nil && len(users) == want && want <= maxUsers
}

// changedParts returns what remains of two stored documents without the users with which both of
// them begin or end. A user stays together with its note.
func changedParts(a, b string) (partOfA, partOfB string) {
	head, tail := textfile.CommonLines(a, b)
	// The head may end with the note of a user who has changed.
	if head > 0 {
		if start := strings.LastIndexByte(a[:head-1], '\n') + 1; a[start] == '#' {
			head = start
		}
	}
	// The tail may begin with a user whose note has changed, or with a note.
	for line := range strings.Lines(a[len(a)-tail:]) {
		tail -= len(line)
		if line[0] != '#' {
			break
		}
	}
	return a[head : len(a)-tail], b[head : len(b)-tail]
}
