package config

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"
	"unicode"
)

// sizeUnits maps each suffix that ParseSize accepts to its multiplier. As in redis.conf, single
// letters are powers of 1000, while "kb", "mb" and "gb" are powers of 1024. FormatSize writes only
// the unambiguous IEC suffixes, such as "KiB". The map must not be modified.
var sizeUnits = map[string]uint64{
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
	"kb": 1 << 10, "mb": 1 << 20, "gb": 1 << 30, "tb": 1 << 40,
	"k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12,
	"b": 1, "": 1,
}

// ParseSize parses a size in bytes, such as "1048576", "64MiB", "1.5GiB", "100mb" or "1g". It
// returns an error if the size is negative or overflows an int64.
func ParseSize(text string) (int64, error) {
	lower := strings.ToLower(strings.TrimSpace(text))
	number := strings.TrimRightFunc(lower, unicode.IsLetter)
	factor, knownUnit := sizeUnits[lower[len(number):]]
	s := strings.TrimSpace(number)
	if n, err := strconv.ParseUint(s, 10, 64); err == nil && knownUnit {
		// Multiply in 128 bits to detect overflow.
		hi, lo := bits.Mul64(n, factor)
		if hi != 0 || lo > math.MaxInt64 {
			return 0, fmt.Errorf("size %q is too large", excerpt(text))
		}
		return int64(lo), nil
	}
	// The number is not an integer, so try a plain decimal fraction such as "1.5". The digit checks
	// exclude the signs and exponents that ParseFloat would accept. A fraction needs a unit, or
	// else "1.000" would be a single byte.
	if whole, frac, ok := strings.Cut(s, "."); ok && factor > 1 && isDigits(whole) && isDigits(frac) && len(s) <= 24 {
		f, err := strconv.ParseFloat(s, 64)
		if b := f * float64(factor); err == nil && b < 1<<62 {
			return int64(b), nil
		}
	}
	return 0, fmt.Errorf("%q is not a size (examples: 64MiB, 2GiB, 500mb, or a number of bytes)", excerpt(text))
}

// isDigits reports whether s consists of one or more decimal digits.
func isDigits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// FormatSize formats n without rounding, using the largest unit that divides it evenly. For
// example, 2048 is formatted as "2KiB" but 1536 as "1536".
func FormatSize(n int64) string {
	if n <= 0 {
		return strconv.FormatInt(n, 10)
	}
	names := [...]string{"", "KiB", "MiB", "GiB", "TiB"}
	unit := 0
	for n%1024 == 0 && unit < len(names)-1 {
		n /= 1024
		unit++
	}
	return strconv.FormatInt(n, 10) + names[unit]
}
