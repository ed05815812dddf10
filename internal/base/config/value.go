package config

import (
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// value is a typed view of one settings field. It implements pflag.Value, so flags, environment
// variables, the configuration file and CONFIG SET all share the same parsing and validation code.
type value interface {
	Set(text string) error // parses, validates and stores text; stores nothing on error
	String() string        // returns the canonical text, which Set accepts
	Type() string          // returns the type name shown in --help
	check() error          // checks that the stored value is within its range
	redis() string         // returns the text that CONFIG GET shows for the Redis name
}

// maxTextBytes is the maximum length of a string setting, such as a path or an address.
const maxTextBytes = 4096

// stringValue is a string of at most maxTextBytes. It rejects control characters, which would
// garble error messages and logs.
type stringValue struct {
	p    *string
	kind string
}

func (v stringValue) Set(text string) error {
	if len(text) > maxTextBytes {
		return fmt.Errorf("the value is too long (%d bytes, limit %d)", len(text), maxTextBytes)
	}
	if !utf8.ValidString(text) {
		return fmt.Errorf("%q is not valid UTF-8", excerpt(text))
	}
	if err := textfile.CheckValue(text); err != nil {
		return fmt.Errorf("%q %w", excerpt(text), err)
	}
	*v.p = text
	return nil
}
func (v stringValue) String() string { return *v.p }
func (v stringValue) Type() string   { return v.kind }
func (v stringValue) check() error   { return nil }
func (v stringValue) redis() string  { return *v.p }

// passwordValue is a string that is never quoted in errors and is hidden by FileText.
type passwordValue struct{ stringValue }

func (v passwordValue) Set(text string) error {
	if err := textfile.CheckValue(text); err != nil {
		return err
	}
	if v.stringValue.Set(text) != nil {
		return fmt.Errorf("must be at most %d bytes of UTF-8", maxTextBytes)
	}
	return nil
}

// boolValue is a boolean that also accepts "yes" and "no", "on" and "off", and "1" and "0".
type boolValue struct{ p *bool }

func (v boolValue) Set(text string) error {
	switch strings.ToLower(text) {
	case "true", "yes", "on", "1":
		*v.p = true
	case "false", "no", "off", "0":
		*v.p = false
	default:
		return fmt.Errorf("%q is neither true nor false", excerpt(text))
	}
	return nil
}
func (v boolValue) String() string { return strconv.FormatBool(*v.p) }
func (v boolValue) Type() string   { return "bool" }
func (v boolValue) check() error   { return nil }
func (v boolValue) redis() string {
	if *v.p {
		return "yes"
	}
	return "no"
}

// rangeValue is a count, size or duration that must be between min and max, inclusive.
type rangeValue[N ~int | ~int64] struct {
	p         *N
	min, max  N
	kind      string
	parse     func(string) (N, error)
	format    func(N) string
	redisUnit N      // unit in which CONFIG GET reports the Redis alias
	zeroMeans string // meaning of 0, such as "never"; if set, 0 is allowed even below min
}

// intValue returns a value for an integer between min and max.
func intValue(p *int, min, max int) rangeValue[int] {
	return rangeValue[int]{p, min, max, "number", parseInt, strconv.Itoa, 1, ""}
}

// databasesValue is the number of databases. Redis installations often ask for fewer databases than
// VegaDB always has, so such a number is rounded up instead of being rejected.
func databasesValue(p *int) rangeValue[int] {
	v := intValue(p, database.Low, database.Max)
	v.parse = func(text string) (int, error) {
		n, err := parseInt(text)
		if n > 0 {
			n = max(n, database.Low)
		}
		return n, err
	}
	return v
}

// sizeValue returns a value for a size in bytes.
func sizeValue(p *int64, min, max int64) rangeValue[int64] {
	return rangeValue[int64]{p, min, max, "size", ParseSize, FormatSize, 1, ""}
}

// durationValue returns a value for a Go duration, such as "30s" or "2m". A number without a unit
// is in seconds, like Redis timeouts.
func durationValue(p *time.Duration, min, max time.Duration) rangeValue[time.Duration] {
	return rangeValue[time.Duration]{p, min, max, "duration", parseDuration, formatDuration, time.Second, ""}
}

// orZero returns a copy of v that also accepts 0, which has the given special meaning.
func (v rangeValue[N]) orZero(meaning string) value {
	v.zeroMeans = meaning
	return v
}

func (v rangeValue[N]) Set(text string) error {
	n, err := v.parse(text)
	if err == nil {
		err = v.checkRange(n)
	}
	if err == nil {
		*v.p = n
	}
	return err
}

func (v rangeValue[N]) String() string { return v.format(*v.p) }
func (v rangeValue[N]) Type() string   { return v.kind }
func (v rangeValue[N]) redis() string  { return fmt.Sprintf("%d", *v.p/v.redisUnit) }
func (v rangeValue[N]) check() error   { return v.checkRange(*v.p) }

func (v rangeValue[N]) checkRange(n N) error {
	inRange := v.min <= n && n <= v.max
	if inRange || (n == 0 && v.zeroMeans != "") {
		return nil
	}
	err := fmt.Errorf("%s is outside the range %s to %s", v.format(n), v.format(v.min), v.format(v.max))
	if v.zeroMeans != "" {
		return fmt.Errorf("%w (or 0 for %s)", err, v.zeroMeans)
	}
	return err
}

func parseInt(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a whole number", excerpt(text))
	}
	return n, nil
}

// modeValue holds file permissions, written in octal, with or without TOML's prefix 0o.
type modeValue struct{ p *fs.FileMode }

func (v modeValue) Set(text string) error {
	// Parse in base 8, and allow only the nine permission bits.
	n, err := strconv.ParseUint(strings.TrimPrefix(text, "0o"), 8, 9)
	if err != nil {
		return fmt.Errorf("%q is not an octal number up to 777", excerpt(text))
	}
	*v.p = fs.FileMode(n)
	return nil
}
func (v modeValue) String() string { return strconv.FormatUint(uint64(v.p.Perm()), 8) }
func (v modeValue) Type() string   { return "octal" }
func (v modeValue) check() error   { return nil }
func (v modeValue) redis() string  { return v.String() }

// parseDuration is like time.ParseDuration but also accepts a plain number of seconds.
func parseDuration(text string) (time.Duration, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if n < 0 || n > math.MaxInt64/int64(time.Second) {
			return 0, fmt.Errorf("%q seconds is out of range", excerpt(text))
		}
		return time.Duration(n) * time.Second, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration (examples: 500ms, 30s, 5m, 1h)", excerpt(text))
	}
	return d, nil
}

// formatDuration is like time.Duration.String but omits trailing zero units, returning "5m" instead
// of "5m0s".
func formatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// enumValue is a string restricted to a fixed set of words. It also accepts the synonyms that Redis
// uses for them, and reports those synonyms when the setting is read by its Redis name.
type enumValue struct {
	p        *string
	words    []string
	synonyms map[string]string // maps a Redis word to an element of words
}

func (v enumValue) Set(text string) error {
	w := strings.ToLower(text)
	if canonical, ok := v.synonyms[w]; ok {
		w = canonical
	}
	if !slices.Contains(v.words, w) {
		return fmt.Errorf("%q is not one of %s", excerpt(text), strings.Join(v.words, ", "))
	}
	*v.p = w
	return nil
}
func (v enumValue) String() string { return *v.p }
func (v enumValue) Type() string   { return strings.Join(v.words, "|") }
func (v enumValue) check() error {
	if slices.Contains(v.words, *v.p) {
		return nil
	}
	return fmt.Errorf("%q is not one of %s", *v.p, strings.Join(v.words, ", "))
}
func (v enumValue) redis() string {
	for redisWord, canonical := range v.synonyms {
		if canonical == *v.p {
			return redisWord
		}
	}
	return *v.p
}
