package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file formats settings for output, either as --help text or as a TOML configuration file.

// section is a list of settings under a heading.
type section[T any] struct {
	heading string
	rows    []*SettingOf[T]
}

// sections groups the settings in the order used by --help and the documentation. The settings in
// Main come first, followed by the rest by group. Each setting appears exactly once.
func (t *Table[T]) sections() []section[T] {
	all := []section[T]{{heading: headingMain}}
	for _, name := range t.Main {
		all[0].rows = append(all[0].rows, t.row(name))
	}
	for _, group := range t.Groups {
		rows := slices.DeleteFunc(slices.Clone(t.Rows), func(s *SettingOf[T]) bool {
			return s.Group != group || slices.Contains(t.Main, s.Name)
		})
		all = append(all, section[T]{group, rows})
	}
	return all
}

// Help returns the --help text for the settings in Main and, separately, for all other settings.
// Each entry shows the setting's type, description and default. Each section begins with a blank
// line.
func (t *Table[T]) Help() (main, others string) {
	all := t.sections()
	return t.help(all[:1]), t.help(all[1:])
}

// help formats sections as lists of flags.
func (t *Table[T]) help(sections []section[T]) string {
	c := t.defaults()
	var b strings.Builder
	for _, section := range sections {
		for i, s := range section.rows {
			if i == 0 {
				fmt.Fprintf(&b, "\n%s:\n", section.heading)
			}
			name := "--" + s.Name
			if t := s.Type(); t != "bool" {
				name += " " + t
			}
			b.WriteString(HelpEntry(name, s.Help+shownDefault(s, &c)))
		}
	}
	return b.String()
}

// HelpEntry formats a flag or command and its description in two columns, as one or more lines of
// at most 100 characters. A name that is too wide for the first column gets a line of its own.
func HelpEntry(name, description string) string {
	const lineWidth, nameWidth, indent = 100, 34, 38
	name = wrap(name, "|", lineWidth-6, 6) // only a long list of choices needs this
	if utf8.RuneCountInString(name) > nameWidth {
		name += "\n" + strings.Repeat(" ", 2+nameWidth)
	}
	return fmt.Sprintf("  %-*s  %s\n", nameWidth, name, wrap(description, " ", lineWidth-indent, indent))
}

// wrap breaks text after separators into lines of at most width characters, and indents all lines
// but the first.
func wrap(text, separator string, width, indent int) string {
	var lines []string
	line := ""
	for word := range strings.SplitAfterSeq(text, separator) {
		if line != "" && utf8.RuneCountInString(strings.TrimSpace(line+word)) > width {
			lines = append(lines, strings.TrimSpace(line))
			line = ""
		}
		line += word
	}
	return strings.Join(append(lines, line), "\n"+strings.Repeat(" ", indent))
}

// shownDefault returns the " (default …)" suffix for a help line. It returns "" if the default is
// false, empty or zero, since the help text already explains those values.
func shownDefault[T any](s *SettingOf[T], c *T) string {
	switch text := s.Get(c); text {
	case "", "false", "0", "0s":
		return ""
	default:
		return " (default " + text + ")"
	}
}

// hiddenPassword replaces a password in printed settings. It is deliberately not valid TOML, so
// that a server rejects a file containing it rather than starting with no password or a well-known
// one.
const hiddenPassword = "<hidden>"

// FileText formats c as a configuration file from which Resolve reads back the same settings,
// except that a password is replaced by hiddenPassword. If from is not nil, each line ends with a
// comment showing the value's origin.
func (t *Table[T]) FileText(c *T, from Origins) string {
	var b strings.Builder
	for i, group := range t.Groups {
		if i > 0 {
			b.WriteByte('\n')
		}
		fmt.Fprintf(&b, "# %s\n", group)
		for _, s := range t.Rows {
			if s.Group != group {
				continue
			}
			line := s.Name + " = " + tomlValue(s.bind(c))
			if _, secret := s.bind(c).(passwordValue); secret && s.Get(c) != "" {
				line = s.Name + " = " + hiddenPassword
			}
			if from != nil {
				line = fmt.Sprintf("%-44s # %s", line, from[s.Name])
			}
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

// ChangedText is like FileText, but includes only the settings that differ from their defaults and
// does not hide passwords.
func (t *Table[T]) ChangedText(c *T) string { return tomlLines(t.Differing(c, new(t.defaults())), c) }

// tomlLines formats each row as a line of a configuration file.
func tomlLines[T any](rows []*SettingOf[T], c *T) (text string) {
	for _, s := range rows {
		text += s.Name + " = " + tomlValue(s.bind(c)) + "\n"
	}
	return text
}

// tomlValue formats v as a TOML value. Numbers and booleans are unquoted, and all other values are
// strings. It can use strconv.Quote because Go and TOML have the same escape sequences for the
// characters that settings allow.
func tomlValue(v value) string {
	switch v.(type) {
	case boolValue, rangeValue[int]:
		return v.String()
	default:
		return strconv.Quote(strings.ToValidUTF8(v.String(), "\uFFFD"))
	}
}
