package status

import (
	"strconv"
	"strings"
)

// CountOf returns a number with its noun: "3 nodes".
func CountOf(n int, noun string) string { return Thousands(int64(n)) + " " + NounOf(n, noun) }

// NounOf returns the singular or plural of noun.
func NounOf(n int, noun string) string {
	if n != 1 {
		if stem, isY := strings.CutSuffix(noun, "y"); isY && !strings.HasSuffix(stem, "e") {
			// copy → copies, but key → keys
			noun = stem + "ies"
		} else {
			noun += "s"
		}
	}
	return noun
}

// Ranges formats ascending numbers as "3, 7–12, …" and shortens long lists.
func Ranges(numbers []int) string {
	const most = 8
	var parts []string
	for i := 0; i < len(numbers); {
		if len(parts) == most {
			return strings.Join(parts, ", ") + ", …"
		}
		end := i
		for end+1 < len(numbers) && numbers[end+1] == numbers[end]+1 {
			end++
		}
		part := strconv.Itoa(numbers[i])
		if end > i {
			part += "–" + strconv.Itoa(numbers[end])
		}
		parts = append(parts, part)
		i = end + 1
	}
	return strings.Join(parts, ", ")
}

// Thousands formats n with commas between groups of three digits.
func Thousands(n int64) string {
	s := strconv.FormatInt(n, 10)
	first := 1
	if n < 0 {
		first = 2
	}
	for i := len(s) - 3; i >= first; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
