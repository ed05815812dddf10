package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// This file contains no tests. It renders the settings tables as Markdown for the tests that
// generate and check docs/configuration.md and docs/router.md.

// ServerMarkdown and Golden are exported for reference_test.go. That test must be in an external
// test package, because it imports a package that imports this one.
func ServerMarkdown() string { return ServerTable().markdown("##") }

func Golden(t *testing.T, path, got string) { golden(t, path, got) }

// markdown renders the settings as one Markdown table per section. The level argument is the
// heading prefix, such as "##".
func (t *Table[T]) markdown(level string) string {
	var b strings.Builder
	c := t.defaults()
	for _, section := range t.sections() {
		for i, s := range section.rows {
			if i == 0 {
				fmt.Fprintf(&b, "\n%s %s\n\n", level, section.heading)
				b.WriteString("| Setting | Type | Default | Meaning |\n| --- | --- | --- | --- |\n")
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n",
				s.Name, strings.ReplaceAll(s.Type(), "|", ", "), codeSpan(s.Get(&c)), describe(s, &c))
		}
	}
	return b.String()
}

// codeSpan formats text as inline Markdown code, unless it is empty.
func codeSpan(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

// describe returns the description column for a setting. It combines the help text, the valid
// range, the details, an example and the Redis name.
func describe[T any](s *SettingOf[T], c *T) string {
	parts := []string{strings.ToUpper(s.Help[:1]) + s.Help[1:] + "."}
	if l := describeRange(s.bind(c)); l != "" {
		parts = append(parts, l+".")
	}
	if s.Detail != "" {
		parts = append(parts, s.Detail)
	}
	// Show an example only if neither the default nor the type makes the format clear.
	if s.Get(c) == "" && s.Type() != "file" && s.Type() != "password" {
		parts = append(parts, fmt.Sprintf("Example: `%s`.", s.Example))
	}
	if s.Redis != "" && s.Redis != s.Name {
		parts = append(parts, fmt.Sprintf("Redis name: `%s`.", s.Redis))
	}
	if s.Runtime {
		// The documentation uses this mark for settings that CONFIG SET can change.
		parts = append(parts, "*Live.*")
	}
	return strings.Join(parts, " ")
}

// describeRange describes the valid range of a numeric value. It returns "" for other values and
// for sizes without a meaningful bound.
func describeRange(v value) string {
	between := func(lo, hi string, unbounded bool) string {
		if unbounded {
			return "Minimum: " + lo
		}
		return lo + " to " + hi
	}
	switch v := v.(type) {
	case rangeValue[int]:
		return fmt.Sprintf("%d to %d", v.min, v.max)
	case rangeValue[int64]:
		if v.min == 1 && v.max == maxSize {
			return ""
		}
		return between(FormatSize(v.min), FormatSize(v.max), v.max == maxSize)
	case rangeValue[time.Duration]:
		return between(formatDuration(v.min), formatDuration(v.max), v.max == maxDuration)
	default:
		return ""
	}
}
