package rows

import (
	"math"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
)

// A function is a built-in function that can be called from an APPLY or FILTER expression in
// FT.AGGREGATE. The parser handles exists() and case() specially, because they do not evaluate all
// of their arguments.
type function struct {
	minArgs, maxArgs int // number of arguments
	// growth is the maximum ratio of the result's size to the arguments' size. It is used to charge
	// the command for memory before the call.
	growth int
	call   func(e *execution, args []value) value
}

// functions maps each name to its implementation. Times are Unix timestamps in seconds, and are
// interpreted in UTC. The results of dayofyear and monthofyear start at 0.
var functions = map[string]function{
	"abs":       numberFunc(math.Abs),
	"ceil":      numberFunc(math.Ceil),
	"floor":     numberFunc(math.Floor),
	"exp":       numberFunc(math.Exp),
	"log":       numberFunc(math.Log),
	"log2":      numberFunc(math.Log2),
	"sqrt":      numberFunc(math.Sqrt),
	"to_number": numberFunc(func(n float64) float64 { return n }),

	"upper":  textFunc(strings.ToUpper),
	"lower":  textFunc(strings.ToLower),
	"to_str": textFunc(strings.Clone),
	// The positional values are minArgs, maxArgs, growth and call. A growth of 0 is used for
	// functions that return a number.
	"strlen": {1, 1, 0, func(_ *execution, args []value) value {
		return numberOf(float64(len(args[0].String())))
	}},
	"startswith": {2, 2, 0, func(_ *execution, args []value) value {
		return truthOf(strings.HasPrefix(args[0].String(), args[1].String()))
	}},
	"contains": {2, 2, 0, func(_ *execution, args []value) value {
		return numberOf(float64(strings.Count(args[0].String(), args[1].String())))
	}},
	"substr": {3, 3, 1, substring},
	// format accepts any number of arguments. An expression cannot contain more arguments than
	// bytes.
	"format": {1, maxExpressionBytes, 1, format},
	"split":  {1, 3, valueBytes, split},

	"minute":      timeFunc(func(t time.Time) int64 { return t.Truncate(time.Minute).Unix() }),
	"hour":        timeFunc(func(t time.Time) int64 { return t.Truncate(time.Hour).Unix() }),
	"day":         timeFunc(startOfDay),
	"month":       timeFunc(func(t time.Time) int64 { return startOfDay(t.AddDate(0, 0, 1-t.Day())) }),
	"year":        timeFunc(time.Time.Year),
	"dayofweek":   timeFunc(time.Time.Weekday),
	"dayofmonth":  timeFunc(time.Time.Day),
	"dayofyear":   timeFunc(func(t time.Time) int { return t.YearDay() - 1 }),
	"monthofyear": timeFunc(func(t time.Time) time.Month { return t.Month() - 1 }),
	"timefmt":     {1, 2, 16, formatTime},
	"parsetime":   {2, 2, 16, parseTime},

	"geodistance": {2, 4, 0, geoDistance},
	"case":        {minArgs: 3, maxArgs: 3},
}

// numberFunc adapts f to a built-in function with one numeric argument.
func numberFunc(f func(float64) float64) function {
	return function{1, 1, 0, func(e *execution, args []value) value { return numberOf(f(e.number(args[0]))) }}
}

// textFunc adapts f to a built-in function with one string argument. A null or absent argument is
// returned unchanged.
func textFunc(f func(string) string) function {
	return function{1, 1, 3, func(_ *execution, args []value) value {
		if args[0].isEmpty() {
			return args[0]
		}
		return textOf(f(args[0].String()))
	}}
}

// timeFunc adapts f to a built-in function whose argument is a Unix time in seconds.
func timeFunc[T ~int | ~int64](f func(time.Time) T) function {
	return numberFunc(func(seconds float64) float64 { return float64(f(timeAt(seconds))) })
}

func timeAt(seconds float64) time.Time { return time.Unix(int64(seconds), 0).UTC() }
func startOfDay(t time.Time) int64     { return t.Truncate(24 * time.Hour).Unix() }

// substring implements substr(text, offset, length), where offset and length are in bytes. A
// negative offset counts from the end of the text. A negative length omits that many bytes from the
// end.
func substring(e *execution, args []value) value {
	s := args[0].String()
	position := func(v value) int {
		n := int(max(-unlimited, min(e.number(v), unlimited)))
		if n < 0 {
			n += len(s)
		}
		return max(0, min(n, len(s)))
	}
	s = s[position(args[1]):]
	// Clone the substring so that it does not keep the whole text in memory.
	return textOf(strings.Clone(s[:position(args[2])]))
}

// expandFormat replaces each specifier in format, a "%" followed by a letter, with the string that
// replace returns for that letter. "%%" expands to "%".
func (e *execution) expandFormat(format string, replace func(letter byte) (s string, ok bool)) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(format, "%")
		out.WriteString(before)
		if !found {
			return out.String()
		}
		s := "%"
		ok := after != ""
		if ok && after[0] != '%' {
			s, ok = replace(after[0])
		}
		if !ok {
			e.Failf("Unknown format specifier or missing argument at '%%%.20s'", after)
			return ""
		}
		out.WriteString(s)
		format = after[1:]
	}
}

// format implements format(template, args...). The only specifier is %s.
func format(e *execution, args []value) value {
	return textOf(e.expandFormat(args[0].String(), func(letter byte) (string, bool) {
		args = args[1:]
		if letter != 's' || len(args) == 0 {
			return "", false
		}
		if args[0].isEmpty() {
			return "(null)", true
		}
		return args[0].String(), true
	}))
}

// split implements split(text, separators, characters to trim). By default, it splits at commas and
// trims spaces. Empty parts are omitted from the result.
func split(e *execution, args []value) value {
	options := [3]string{"", ",", " "}
	for i, arg := range args {
		options[i] = arg.String()
	}
	// Each character of the text may be compared with every separator and every character to trim.
	if !e.Work(len(options[0]) * len(options[1]+options[2]) / (16 * bytesPerWork)) {
		return value{}
	}
	parts := listOf()
	isSeparator := func(c rune) bool { return strings.ContainsRune(options[1], c) }
	for part := range strings.FieldsFuncSeq(options[0], isSeparator) {
		if part = strings.Trim(part, options[2]); part != "" {
			parts.list = append(parts.list, textOf(strings.Clone(part)))
		}
	}
	return parts
}

// timeLayouts maps the conversion specifiers of C's strftime to the equivalent layouts in package
// time.
var timeLayouts = map[byte]string{
	'Y': "2006", 'y': "06", 'm': "01", 'b': "Jan", 'B': "January", 'd': "02", 'e': "_2", 'j': "002",
	'a': "Mon", 'A': "Monday", 'H': "15", 'I': "03", 'p': "PM", 'M': "04", 'S': "05", 'z': "-0700",
	'Z': "MST", 'F': time.DateOnly, 'T': time.TimeOnly, 'D': "01/02/06", 'R': "15:04", 'c': time.ANSIC,
}

// formatTime implements timefmt(seconds, format). The format uses strftime specifiers, and defaults
// to ISO 8601.
func formatTime(e *execution, args []value) value {
	t := timeAt(e.number(args[0]))
	// The default format becomes args[1] only if the caller did not supply one.
	args = append(args, textOf("%FT%TZ"))
	return textOf(e.expandFormat(args[1].String(), func(letter byte) (string, bool) {
		layout, ok := timeLayouts[letter]
		return t.Format(layout), ok
	}))
}

// parseTime implements parsetime(text, format). It returns null if the text does not match the
// format.
func parseTime(e *execution, args []value) value {
	// Package time would interpret literal digits as part of the layout.
	if strings.ContainsAny(args[1].String(), "0123456789") {
		e.Failf("a digit in the format of parsetime is not supported by VegaDB")
		return value{}
	}
	layout := e.expandFormat(args[1].String(), func(letter byte) (string, bool) {
		layout, ok := timeLayouts[letter]
		return layout, ok
	})
	t, err := time.ParseInLocation(layout, args[0].String(), time.UTC)
	if err != nil {
		return value{kind: null}
	}
	return numberOf(float64(t.Unix()))
}

// geoDistance returns the distance between two locations in meters, rounded to the nearest
// centimeter. Each location is either two numbers or a string such as "2.35,48.85", with the
// longitude first.
func geoDistance(e *execution, args []value) value {
	var degrees []float64
	for _, arg := range args {
		lon, lat, isPair := strings.Cut(strings.Replace(arg.text, ",", " ", 1), " ")
		if isPair {
			degrees = append(degrees, e.number(textOf(lon)))
			arg = textOf(strings.TrimSpace(lat))
		}
		degrees = append(degrees, e.number(arg))
	}
	if len(degrees) != 4 {
		e.Failf("geodistance needs two locations")
		return value{}
	}
	return numberOf(math.Round(100*geohash.Distance(degrees[0], degrees[1], degrees[2], degrees[3])) / 100)
}
