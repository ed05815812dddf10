package auth

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// This file reads and writes Redis's ACL file format, which has one line per user: the word "user",
// the name, and the rules. The cluster stores its users in the same format:
//
//	user default on #pbkdf2-sha256$600000$… ~* &* +@all
//	user shop on nopass ~shop:* resetchannels -@all +@read (~cart:* resetchannels -@all +set)
//
// As an extension, a word may be written as a quoted Go string literal. This keeps the file valid
// UTF-8 whatever bytes a pattern contains, and prevents a parenthesis in a pattern from ending a
// selector early.

const (
	// Limits on the size of a users file.
	maxFileBytes = 1 << 20
	maxUsers     = 10_000
)

// parseFile is like parse, for text that a person has written.
func (d dialect) parseFile(text string) (userSet, error) {
	if err := textfile.CheckLines(text); err != nil {
		return nil, err
	}
	return d.parse(text)
}

// parse parses the text of an ACL file. Its errors never quote a rule, because any word could be a
// misplaced password.
func (d dialect) parse(text string) (userSet, error) {
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("users file is too large: %d bytes (limit %d)", len(text), maxFileBytes)
	}
	d.lenient = true
	users := userSet{}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		line = strings.TrimFunc(line, isSeparator)
		if line == "" || line[0] == '#' {
			continue
		}
		line = strings.Clone(line) // a user must not retain the whole text
		user, err := d.parseLine(users, line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w%s", i+1, withoutRule(err), textfile.Remark(line))
		}
		if d.hasNotes && i > 0 {
			user.applyNote(lines[i-1])
		}
		users[user.Name] = user
	}
	return users, nil
}

// parseLine parses the line of a user who is to be added to users.
func (d dialect) parseLine(users userSet, line string) (*User, error) {
	words, err := splitWords(line)
	switch {
	case err != nil:
		return nil, err
	case len(words) < 2 || words[0] != "user":
		return nil, errors.New(`each line must begin with the word "user" and a name, as in a Redis ACL file, ` +
			"for example: user shop on #HASH ~shop:* +@all")
	case users[words[1]] != nil:
		return nil, constError(fmt.Sprintf("Duplicate user '%s' found", words[1]))
	case len(users) == maxUsers:
		return nil, fmt.Errorf("too many users (limit %d); nothing was changed", maxUsers)
	}
	return d.edit(words[1], nil, words[2:])
}

// ParseUser builds a user from the name and rules on one line of an ACL file, as a server with the
// given settings would interpret them.
func (s *Users) ParseUser(settings *config.Server, name string, rules []string) (*User, error) {
	d := s.fileDialect(settings)
	d.lenient = true
	user, err := d.edit(name, nil, rules)
	return user, withoutRule(err)
}

// fileDialect returns the dialect (the set of parsing options) for users files. Clear-text
// passwords in a file are hashed with plain SHA-256. A slow hash would not protect a password that
// is already on disk, and would delay every startup.
func (s *Users) fileDialect(settings *config.Server) dialect {
	return dialect{commands: s.commands, allChannels: settings.ACLPubSubDefault == config.AllChannels}
}

// withoutRule rewrites a RuleError so that it identifies the rule by position instead of quoting
// it, because any word could be a misplaced password. Other errors are returned unchanged.
func withoutRule(err error) error {
	if e, ok := errors.AsType[*RuleError](err); ok {
		return fmt.Errorf("rule %d: %w", e.Index, e.Err)
	}
	return err
}

// newDefault returns the default user of an unconfigured server, with any additional rules applied.
// The additional rules must be valid.
func (d dialect) newDefault(extraRules ...string) *User {
	user, _ := d.edit(DefaultName, nil, append([]string{"on", "nopass", "~*", "&*", "+@all"}, extraRules...))
	return user
}

// splitWords splits a line into words, unquoting any that are quoted.
func splitWords(line string) (words []string, err error) {
	for {
		line = strings.TrimLeftFunc(line, isSeparator)
		switch {
		case line == "":
			return words, nil
		// Stop early, so that an oversized line cannot allocate an unbounded number of words.
		case len(words) > maxRules+maxPasswords:
			return nil, errTooManyRules
		}
		var word string
		if line[0] == '"' {
			word, line, err = cutQuoted(line)
			if err != nil {
				return nil, errors.New("a word begins with a quote but is not a valid quoted string")
			}
		} else if end := strings.IndexAny(line, separators); end >= 0 {
			word = line[:end]
			line = line[end:]
		} else {
			word = line
			line = ""
		}
		words = append(words, word)
	}
}

// cutQuoted removes the quoted string at the start of line and returns it unquoted.
func cutQuoted(line string) (word, rest string, err error) {
	quoted, err := strconv.QuotedPrefix(line)
	if err != nil {
		return "", "", err
	}
	word, err = strconv.Unquote(quoted)
	return word, line[len(quoted):], err
}

// joinWords is the inverse of splitWords. To stay compatible with Redis, it quotes a word only if
// it is not valid UTF-8 or if Redis could not read it back either.
func joinWords(words []string) string {
	words = slices.Clone(words)
	for i, word := range words {
		// Unquoted, a selector ends at the first word that ends in ")", so a pattern such as "~a)"
		// inside it would cut it short.
		endsSelectorEarly := word[0] == '(' && strings.Contains(word, ") ")
		if word[0] == '"' || !utf8.ValidString(word) || endsSelectorEarly {
			words[i] = strconv.Quote(word)
		}
	}
	return strings.Join(words, " ")
}
