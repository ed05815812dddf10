package status

import (
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

// CountOf formats a count followed by the singular or plural form of noun, such as "3 nodes".
func CountOf[N Integer](n N, noun string) string { return Thousands(n) + " " + NounOf(int(n), noun) }

// Integer is the set of integer types that are used for counts.
type Integer interface{ int | int64 | uint64 }

// NounOf returns noun if n is 1, and its plural otherwise.
func NounOf(n int, noun string) string {
	if n == 1 {
		return noun
	}
	if stem, isY := strings.CutSuffix(noun, "y"); isY && !strings.HasSuffix(stem, "e") {
		return stem + "ies" // copy → copies, but key → keys
	}
	return noun + "s"
}

// Ranges formats ascending numbers as a list of ranges, such as "3, 7–12". A long list is truncated
// with an ellipsis.
func Ranges(numbers []int) string {
	const maxParts = 8
	parts := AllRanges(numbers)
	if len(parts) > maxParts {
		parts = append(parts[:maxParts], "…")
	}
	return strings.Join(parts, ", ")
}

// partitionList formats partition numbers as "partition 3" or "partitions 3, 7–12".
func partitionList(numbers []int) string {
	return NounOf(len(numbers), "partition") + " " + Ranges(numbers)
}

// AllRanges formats each run of consecutive values in an ascending list of numbers, such as "3" and
// "7–12".
func AllRanges(numbers []int) (parts []string) {
	for i := 0; i < len(numbers); {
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
	return parts
}

// Thousands formats n with commas between groups of three digits.
func Thousands[N Integer](n N) string { return humanize.Comma(int64(n)) }

// ByteSize formats a number of bytes using binary units, such as "1.5 MiB".
func ByteSize[N Integer | float64](bytes N) string {
	n := float64(bytes)
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	i := 0
	for n >= 1024 && i < len(units)-1 {
		n /= 1024
		i++
	}
	decimals := 1
	if i == 0 || n >= 100 {
		decimals = 0
	}
	return strconv.FormatFloat(n, 'f', decimals, 64) + " " + units[i]
}
