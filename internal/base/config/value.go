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
)

// value is a typed view of one field of the settings. It implements pflag.Value, so flags, environment
// variables, the file and CONFIG SET all use the same code to parse and check a value.
type value interface {
	Set(text string) error // parses, checks and stores the text; stores nothing after an error
	String() string        // canonical text; Set(String()) gives the same value
	Type() string          // type name shown in --help
	check() error          // checks that the stored value is within its limits
	redis() string         // value as shown by CONFIG GET under the Redis name
}

// maxTextBytes is the maximum length of a text, such as a path or an address.
const maxTextBytes = 4096

// stringValue accepts any text of limited length without control characters, which would make errors and
// logs unreadable.
type stringValue struct {
	p    *string
	kind string
}

func (v stringValue) Set(text string) error {
	if len(text) > maxTextBytes {
		return fmt.Errorf("%d bytes are too long (limit %d)", len(text), maxTextBytes)
	}
	if !utf8.ValidString(text) {
		return fmt.Errorf("%q is not valid UTF-8", excerpt(text))
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r < 0x20 || r == 0x7f }) {
		return fmt.Errorf("%q contains control characters", excerpt(text))
	}
	*v.p = text
	return nil
}
func (v stringValue) String() string { return *v.p }
func (v stringValue) Type() string   { return v.kind }
func (v stringValue) check() error   { return nil }
func (v stringValue) redis() string  { return *v.p }

// passwordValue is text that no error quotes, and that FileText hides.
type passwordValue struct{ stringValue }

func (v passwordValue) Set(text string) error {
	if v.stringValue.Set(text) != nil {
		return fmt.Errorf("must be at most %d bytes of UTF-8 without control characters", maxTextBytes)
	}
	return nil
}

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

// rangeValue is a number between two limits: a count, a size or a duration.
type rangeValue[N ~int | ~int64] struct {
	p         *N
	min, max  N
	kind      string
	parse     func(string) (N, error)
	format    func(N) string
	redisUnit N      // CONFIG GET counts in this unit
	zeroMeans string // such as "never"; if it is set, 0 is accepted although it is below min
}

func intValue(p *int, min, max int) rangeValue[int] {
	return rangeValue[int]{p, min, max, "number", parseInt, strconv.Itoa, 1, ""}
}

// sizeValue is a number of bytes.
func sizeValue(p *int64, min, max int64) rangeValue[int64] {
	return rangeValue[int64]{p, min, max, "size", ParseSize, FormatSize, 1, ""}
}

// durationValue is a Go duration ("30s", "2m"). A number without a unit means seconds, as for timeouts in Redis.
func durationValue(p *time.Duration, min, max time.Duration) rangeValue[time.Duration] {
	return rangeValue[time.Duration]{p, min, max, "duration", parseDuration, formatDuration, time.Second, ""}
}

// orZero also accepts 0, with a special meaning.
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
	err := fmt.Errorf("%s is outside %s to %s", v.format(n), v.format(v.min), v.format(v.max))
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

// modeValue is the permissions of a file, as an octal number.
type modeValue struct{ p *fs.FileMode }

func (v modeValue) Set(text string) error {
	n, err := strconv.ParseUint(text, 8, 9)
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

func parseDuration(text string) (time.Duration, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if n < 0 || n > math.MaxInt64/int64(time.Second) {
			return 0, fmt.Errorf("%q seconds is out of range", excerpt(text))
		}
		return time.Duration(n) * time.Second, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration (write 500ms, 30s, 5m or 1h)", excerpt(text))
	}
	return d, nil
}

// formatDuration omits the zero units that time.Duration prints: 5m, not 5m0s.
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

// enumValue is one of several words. synonyms are the words that Redis uses for the same values: they are
// accepted, and shown under the setting's Redis name.
type enumValue struct {
	p        *string
	words    []string
	synonyms map[string]string // Redis's word → ours
}

func (v enumValue) Set(text string) error {
	w := strings.ToLower(text)
	if ours, ok := v.synonyms[w]; ok {
		w = ours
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
	for theirs, ours := range v.synonyms {
		if ours == *v.p {
			return theirs
		}
	}
	return *v.p
}
