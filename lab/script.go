package lab

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file parses Order.Script. The package documentation describes the language.

// script is a parsed Order.Script.
type script struct {
	people []string // in the order of their first lines
	lines  []line   // sorted by time
}

// line is a line of a script that describes an operation.
type line struct {
	world.Step
	number int // counted from 1
	person int // index in script.people
}

// lastStartMs returns the time for which the line's last repetition is scheduled.
func (l *line) lastStartMs() int64 { return l.AtMs + int64(max(l.Times-1, 0))*l.EachMs }

// word is a word of a script. A quoted word is never an option.
type word struct {
	text   string
	quoted bool
}

var (
	operations = []string{"get", "put", "incr", "delete", "swap", "lock", "transfer", "balances"}
	levels     = map[string]lincheck.Level{
		"linearizable": lincheck.Linearizable, "lease": lincheck.Lease, "session": lincheck.Session,
		"bounded": lincheck.Bounded, "local": lincheck.Local,
	}

	namePattern = regexp.MustCompile(`^\pL[\pL\pM\pN]{0,15}$`)
	// optionPattern matches every word that looks like an option, so that a mistyped option is
	// rejected instead of becoming part of a value.
	optionPattern = regexp.MustCompile(`^(@|ttl=|age=|x\d)`)
	// wordPattern matches the next word, which is either quoted or does not start with a quote.
	wordPattern = regexp.MustCompile(`^(?:"((?:[^"]|"")*)"|([^"\s]\S*))(?:\s+|$)`)
)

// parseScript parses a script, and reports every wrong line.
func parseScript(text string) (s script, problems Problems) {
	for i, typed := range strings.Split(text, "\n") {
		typed = strings.TrimSpace(typed)
		if typed == "" || typed[0] == '#' {
			continue
		}
		l, err := s.parseLine(typed)
		if err != nil {
			problems.add(fieldScript, i+1, err)
			continue
		}
		l.number = i + 1
		s.lines = append(s.lines, l)
	}
	slices.SortStableFunc(s.lines, func(a, b line) int { return cmp.Compare(a.AtMs, b.AtMs) })
	return s, problems
}

// splitWords splits a line at white space, except within double quotes.
func splitWords(text string) (words []word, err error) {
	for text != "" {
		m := wordPattern.FindStringSubmatch(text)
		switch {
		case m == nil:
			return nil, errors.New("a quoted text must end with a quote, followed by a space or the end of the line")
		case m[2] != "":
			words = append(words, word{text: m[2]})
		case strings.TrimSpace(m[1]) == "":
			return nil, errors.New("a quoted text must not be blank")
		default:
			words = append(words, word{text: strings.ReplaceAll(m[1], `""`, `"`), quoted: true})
		}
		text = text[len(m[0]):]
	}
	return words, nil
}

func (s *script) parseLine(text string) (l line, err error) {
	words, err := splitWords(text)
	switch {
	case err != nil:
		return l, err
	case len(words) < 3:
		return l, errors.New("a line needs a name, a time and an operation, as in “Ana 20 put note milk”")
	}
	l.AtMs, err = parseNumber(words[1].text, "the time in milliseconds", 0, maxEndMs)
	if err != nil {
		return l, err
	}
	l.Do = words[2].text
	if !slices.Contains(operations, l.Do) {
		return l, fmt.Errorf("“%s” is not an operation; use one of %s", l.Do, strings.Join(operations, ", "))
	}
	arguments, err := l.parseOptions(words[3:])
	if err != nil {
		return l, err
	}
	if err := l.parseArguments(words[0].text, arguments); err != nil {
		return l, err
	}
	if l.AgeMs != 0 && l.Level != lincheck.Bounded {
		return l, errors.New("“age=” applies only to a get at the level “bounded”")
	}
	l.person, err = s.personNamed(words[0].text)
	return l, err
}

// personNamed returns the index of a person, who is added if necessary.
func (s *script) personNamed(name string) (int, error) {
	i := slices.IndexFunc(s.people, func(other string) bool { return strings.EqualFold(other, name) })
	switch {
	case !namePattern.MatchString(name):
		return 0, fmt.Errorf("“%s” is not a name; use up to 16 letters and digits, starting with a letter", name)
	case i >= 0 && s.people[i] != name:
		return 0, fmt.Errorf("“%s” is spelled “%s” in an earlier line", name, s.people[i])
	case i >= 0:
		return i, nil
	case len(s.people) == maxPeople:
		return 0, fmt.Errorf("a script can have at most %d people", maxPeople)
	}
	s.people = append(s.people, name)
	return len(s.people) - 1, nil
}

// parseOptions stores the options among words in l, and returns the other words. The first word is
// not an option if the operation needs a key, so that a key such as x1 does not need quotes.
func (l *line) parseOptions(words []word) (arguments []string, err error) {
	seen := map[byte]bool{} // each option begins with a different character
	for i, w := range words {
		isKey := i == 0 && !l.UsesAccounts() && !strings.HasPrefix(w.text, "@")
		if w.quoted || isKey || !optionPattern.MatchString(w.text) {
			arguments = append(arguments, w.text)
			continue
		}
		if seen[w.text[0]] {
			return nil, fmt.Errorf("“%s” repeats an earlier option", w.text)
		}
		seen[w.text[0]] = true
		if err := l.parseOption(w.text); err != nil {
			return nil, fmt.Errorf("%w; put “%s” in double quotes if it is not an option", err, w.text)
		}
	}
	return arguments, nil
}

// parseOption parses a word that matches optionPattern.
func (l *line) parseOption(option string) (err error) {
	switch name, value, _ := strings.Cut(option, "="); {
	case option[0] == '@':
		l.Node = world.NodeNumber(option[1:])
		if l.Node < 1 {
			return errors.New("“@” must be followed by the number of a node")
		}
	case name == "age":
		l.AgeMs, err = parseNumber(value, "the age in milliseconds", 1, maxEndMs)
	case name == "ttl" && l.Do != "lock":
		return errors.New("“ttl=” applies only to a lock")
	case name == "ttl":
		l.TTLMs, err = parseNumber(value, "the lifetime in milliseconds", 1, maxEndMs)
	default:
		count, interval, hasInterval := strings.Cut(option[1:], "/")
		times, err := parseNumber(count, "the number of repetitions", 1, maxSteps)
		l.Times = int(times)
		if err == nil && hasInterval {
			l.EachMs, err = parseNumber(interval, "the interval in milliseconds", 0, maxEndMs)
		}
		return err
	}
	return err
}

// parseArguments stores the key, the value and the read level in l. who is the person's name.
func (l *line) parseArguments(who string, arguments []string) error {
	if !l.UsesAccounts() {
		if len(arguments) == 0 {
			return fmt.Errorf("“%s” needs a key", l.Do)
		}
		l.Key = arguments[0]
		arguments = arguments[1:]
	}
	rest := strings.Join(arguments, " ")
	if max(utf8.RuneCountInString(l.Key), utf8.RuneCountInString(rest)) > maxTextRunes {
		return fmt.Errorf("a key or a value can have at most %d characters", maxTextRunes)
	}
	switch l.Do {
	case "put", "swap":
		l.Value = rest
		if rest == "" {
			return fmt.Errorf("“%s” needs a value after the key", l.Do)
		}
	case "lock":
		l.Value = cmp.Or(rest, who)
	case "transfer":
		amount, err := parseNumber(rest, "the amount", 1, 1_000_000)
		l.Value = strconv.FormatInt(amount, 10)
		return err
	case "get":
		level, known := levels[cmp.Or(rest, "linearizable")]
		l.Level = level
		if !known {
			return fmt.Errorf("“%s” is not a read level; use linearizable, lease, session, bounded or local", rest)
		}
	default:
		if rest != "" {
			return fmt.Errorf("“%s” does not take a value, but is followed by “%s”", l.Do, rest)
		}
	}
	return nil
}

// parseNumber parses a whole number in the given range. what names the number in the error.
func parseNumber(text, what string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s must be a whole number from %d to %d%s",
			what, least, most, when(text != "", ", not “"+text+"”"))
	}
	return n, nil
}
