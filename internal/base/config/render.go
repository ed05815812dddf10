package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// section is a list of settings under a heading.
type section[T any] struct {
	heading string
	rows    []*SettingOf[T]
}

// sections returns each setting once, in the order of --help and the documentation: first those of Main, then
// the others by group.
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

// Help returns the settings for --help, with type and default: those of Main, and the others. Each section
// begins with an empty line.
func (t *Table[T]) Help() (main, others string) {
	all := t.sections()
	return t.help(all[:1]), t.help(all[1:])
}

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
			if len(name) > 34 {
				fmt.Fprintf(&b, "  %s\n  %-34s", name, "")
			} else {
				fmt.Fprintf(&b, "  %-34s", name)
			}
			fmt.Fprintf(&b, "  %s%s\n", s.Help, shownDefault(s, &c))
		}
	}
	return b.String()
}

// shownDefault returns " (default …)", or nothing for "false", "" and "0", which the help text already
// explains.
func shownDefault[T any](s *SettingOf[T], c *T) string {
	switch text := s.Get(c); text {
	case "", "false", "0", "0s":
		return ""
	default:
		return " (default " + text + ")"
	}
}

// hiddenPassword is not valid TOML. So a server refuses a file that has it, and does not start without a
// password or with a known one.
const hiddenPassword = "<hidden>"

// FileText returns c as a configuration file, which Resolve reads back to the same settings. With from, each
// line has a comment with the source of the value. A password is replaced by hiddenPassword.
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

// ChangedText is FileText with only the settings that differ from their defaults, and with passwords.
func (t *Table[T]) ChangedText(c *T) string { return tomlLines(t.Differing(c, new(t.defaults())), c) }

// tomlLines returns a line of a configuration file for each row.
func tomlLines[T any](rows []*SettingOf[T], c *T) (text string) {
	for _, s := range rows {
		text += s.Name + " = " + tomlValue(s.bind(c)) + "\n"
	}
	return text
}

// tomlValue writes numbers and booleans without quotes, and all other values as strings. TOML and Go have
// the same escape sequences for them.
func tomlValue(v value) string {
	switch v.(type) {
	case boolValue, rangeValue[int]:
		return v.String()
	default:
		return strconv.Quote(strings.ToValidUTF8(v.String(), "\uFFFD"))
	}
}
