package auth

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// An ACL file of Redis has one line for each user: "user", the name and the rules. A cluster stores its
// users in the same form:
//
//	user default on #pbkdf2-sha256$600000$… ~* &* +@all
//	user shop on nopass ~shop:* resetchannels -@all +@read (~cart:* resetchannels -@all +set)
//
// A word may have the quotes and escapes of Go, so that any pattern is valid UTF-8 and a selector ends
// where it should.

const (
	maxFileBytes = 1 << 20
	maxUsers     = 10_000
)

// parse reads an ACL file. Its errors quote no rule, because any word may be a misplaced password.
func (d dialect) parse(text string) (userSet, error) {
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%d bytes are too many for a users file (limit %d)", len(text), maxFileBytes)
	}
	d.lenient = true
	users := userSet{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimFunc(line, isSeparator)
		if line == "" || line[0] == '#' {
			continue
		}
		if err := d.parseLine(users, line); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, withoutRule(err))
		}
	}
	return users, nil
}

func (d dialect) parseLine(users userSet, line string) error {
	words, err := splitWords(line)
	switch {
	case err != nil:
		return err
	case len(words) < 2 || words[0] != "user":
		return errors.New("a line must begin with the word user and a name, as in an ACL file of Redis: " +
			"user shop on #HASH ~shop:* +@all")
	case users[words[1]] != nil:
		return reason(fmt.Sprintf("Duplicate user '%s' found", words[1]))
	case len(users) == maxUsers:
		return fmt.Errorf("too many users (limit %d)", maxUsers)
	}
	users[words[1]], err = d.edit(words[1], nil, words[2:])
	return err
}

// ParseUser returns the user that a line of an ACL file describes with a name and rules, for a server
// with these settings.
func (s *Users) ParseUser(settings *config.Server, name string, rules []string) (*User, error) {
	d := s.fileDialect(settings)
	d.lenient = true
	user, err := d.edit(name, nil, rules)
	return user, withoutRule(err)
}

// fileDialect is for files. A password that they have in clear text gets a fast hash: a slow one would
// not protect it, and would delay each start.
func (s *Users) fileDialect(settings *config.Server) dialect {
	return dialect{commands: s.commands, allChannels: settings.ACLPubSubDefault == config.AllChannels}
}

// withoutRule replaces the rule in an error by its place, because any word may be a misplaced password.
func withoutRule(err error) error {
	if e, ok := errors.AsType[*RuleError](err); ok {
		return fmt.Errorf("rule %d: %w", e.Place, e.Err)
	}
	return err
}

// newDefault returns the user that a server has if nothing else is configured, after more valid rules.
func (d dialect) newDefault(more ...string) *User {
	user, _ := d.edit(DefaultName, nil, append([]string{"on", "nopass", "~*", "&*", "+@all"}, more...))
	return user
}

// splitWords returns the words of a line.
func splitWords(line string) (words []string, err error) {
	for {
		line = strings.TrimLeftFunc(line, isSeparator)
		switch {
		case line == "":
			return words, nil
		case len(words) > maxRules+maxPasswords:
			return nil, errTooManyRules
		}
		var word string
		if line[0] == '"' {
			word, line, err = cutQuoted(line)
			if err != nil {
				return nil, errors.New("a word begins with a quote, but is no valid string")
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

func cutQuoted(line string) (word, rest string, err error) {
	quoted, err := strconv.QuotedPrefix(line)
	if err != nil {
		return "", "", err
	}
	word, err = strconv.Unquote(quoted)
	return word, line[len(quoted):], err
}

// joinWords is the reverse of splitWords. It quotes only what Redis could not read back either, or what
// is not UTF-8.
func joinWords(words []string) string {
	words = slices.Clone(words)
	for i, word := range words {
		endsSelectorEarly := word[0] == '(' && strings.Contains(word, ") ")
		if word[0] == '"' || !utf8.ValidString(word) || endsSelectorEarly {
			words[i] = strconv.Quote(word)
		}
	}
	return strings.Join(words, " ")
}
