package auth

import (
	"fmt"
	"slices"
	"strings"
)

// This file adds notes to the document that the cluster stores, for the facts that all servers must
// agree on but that an ACL file cannot express:
//
//	#steps=1f0c…-77ab…,77ab…-03d2…
//	#since=12,fromfile=1
//	user shop on #… ~shop:* resetchannels -@all +get
//
// The first note is the lineage of the users file. The second describes the user on the next line.
// It holds User.AccessSince, and a bit for each password that an edit of a users file has granted.
//
// A note is a comment of one word, so releases up to 0.5.0 ignore it, and drop it when they write
// the users. The notes then start over.

const (
	stepsNote = "#steps="
	userNote  = "#since=%d,fromfile=%x"
)

// editDocument returns the text that the cluster stores after the users in removed have been
// replaced by those in added. It copies the other users' lines from document, the previous revision.
func editDocument(document string, removed, added userSet, steps lineage) string {
	var text strings.Builder
	text.Grow(len(document) + 1<<10) // usually enough for one more user
	if len(steps) > 0 {
		var words []string
		for _, s := range steps {
			words = append(words, string(s.from+"-"+s.to))
		}
		text.WriteString(stepsNote + strings.Join(words, ",") + "\n")
	}
	pending := added.sorted()
	note := ""
	for line := range strings.Lines(document) {
		if strings.HasPrefix(line, stepsNote) {
			continue
		}
		if line[0] == '#' {
			note = line
			continue
		}
		name := nameOnLine(line)
		for len(pending) > 0 && pending[0].Name < name {
			pending[0].encode(&text)
			pending = pending[1:]
		}
		if removed[name] == nil {
			text.WriteString(note)
			text.WriteString(line)
		}
		note = ""
	}
	for _, u := range pending {
		u.encode(&text)
	}
	return text.String()
}

// nameOnLine returns the name of the user on a line that joinWords has written.
func nameOnLine(line string) string {
	rest := strings.TrimPrefix(line, "user ")
	name, _, _ := strings.Cut(rest, " ")
	if strings.HasPrefix(rest, `"`) {
		name, _, _ = cutQuoted(rest) // the line has been parsed before
	}
	return name
}

// encode writes the user's line of a stored document, preceded by its note if it needs one.
func (u *User) encode(text *strings.Builder) {
	var fromFile uint64 // wide enough for maxPasswords
	for i, p := range u.passwords {
		if p.fromFile {
			fromFile |= 1 << i
		}
	}
	if u.accessSince != 0 || fromFile != 0 {
		fmt.Fprintf(text, userNote+"\n", u.accessSince, fromFile)
	}
	text.WriteString(joinWords(u.words()) + "\n")
}

// lineageOf decodes the lineage at the start of a stored document.
func lineageOf(document string) (steps lineage) {
	line, _, _ := strings.Cut(document, "\n")
	list, found := strings.CutPrefix(line, stepsNote)
	if !found {
		return nil
	}
	for word := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(word, "-")
		steps = append(steps, step{fileVersion(from), fileVersion(to)})
	}
	return steps
}

// applyNote completes a newly parsed user from the preceding line, if that line is a note.
func (u *User) applyNote(line string) {
	var since, fromFile uint64
	if _, err := fmt.Sscanf(line, userNote, &since, &fromFile); err != nil {
		return
	}
	u.accessSince = since
	for i := range u.passwords {
		u.passwords[i].fromFile = fromFile>>i&1 != 0
	}
}

// AccessSince returns the revision in which the user was created or disabled, or last lost
// permission to watch some key. Together with the name, it identifies a period of uninterrupted
// access on every server. It is zero if none of this has happened since the first revision.
func (u *User) AccessSince() uint64 { return u.accessSince }

// stamped returns the changed users in s with their AccessSince set, for a revision that replaces
// stored.
func (s userSet) stamped(stored userSet, revision uint64) userSet {
	next := userSet{}
	for name, u := range s {
		before := stored[name]
		u = new(*u)
		u.accessSince = revision
		if before != nil && u.keepsWatching(before) {
			u.accessSince = before.accessSince
		}
		next[name] = u
	}
	return next
}

// keepsWatching reports whether u is certain to be allowed every watch that before was allowed.
func (u *User) keepsWatching(before *User) bool {
	if before.enabled && !u.enabled {
		return false
	}
	if u.perms == before.perms {
		return true
	}
	for _, old := range before.selectors {
		for _, action := range []Action{Get, Scan} {
			keeps := func(s *selector) bool { return s.actions.has(action) && s.readsAllOf(old) }
			if old.actions.has(action) && !slices.ContainsFunc(u.selectors, keeps) {
				return false
			}
		}
	}
	return true
}

// readsAllOf reports whether s is certain to allow reading every key that other allows.
func (s *selector) readsAllOf(other *selector) bool {
	lostDatabase := func(db int) bool { return !s.allowsDatabase(db) }
	if s.limitsDatabases && (!other.limitsDatabases || slices.ContainsFunc(other.databases, lostDatabase)) {
		return false
	}
	for _, old := range other.keys {
		same := func(p pattern) bool { return p.text == old.text && p.use&UseRead != 0 }
		isCovered := s.allowsPrefix([]byte(old.prefix), UseRead) || slices.ContainsFunc(s.keys, same)
		if old.use&UseRead != 0 && !isCovered {
			return false
		}
	}
	return true
}
