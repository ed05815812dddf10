package clientcmd

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// ttlVar defines the --ttl flag, which accepts a time to live such as 90s, 15m, 24h, 7d or a number
// of seconds.
func ttlVar(flags *pflag.FlagSet, ttl *time.Duration, usage string) {
	flags.Func("ttl", usage, func(s string) (err error) {
		*ttl, err = parseTTL(s)
		return err
	})
}

func parseTTL(s string) (time.Duration, error) {
	const day = 24 * time.Hour
	unit := time.Second
	number := s
	if n, found := strings.CutSuffix(s, "d"); found {
		number = n
		unit = day
	}
	if n, err := strconv.ParseInt(number, 10, 64); err == nil {
		if n <= 0 || n > int64(1<<63-1)/int64(unit) {
			return 0, fmt.Errorf("the time to live %q must be greater than zero and at most 292 years", s)
		}
		return time.Duration(n) * unit, nil
	}
	d, err := time.ParseDuration(s)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a time to live: use 90s, 15m, 24h, 7d or a number of seconds", s)
	}
	return d, nil
}

// parseTime parses a time given in RFC 3339 format or as Unix seconds.
func parseTime(s string) (time.Time, error) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return time.Unix(n, 0), nil
	}
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		return t, fmt.Errorf("%q is not a time: use a form such as 2030-01-31T12:00:00Z, or Unix seconds", s)
	}
	return t, nil
}

// formatDuration formats a duration using at most two units, such as "1h 5m".
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < 0:
		return "-" + formatDuration(-d)
	case d == 0:
		return "0s"
	case d < time.Millisecond:
		return strconv.FormatInt(d.Microseconds(), 10) + "µs"
	case d < time.Second:
		return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
	case d < time.Minute:
		return strconv.FormatFloat(d.Truncate(100*time.Millisecond).Seconds(), 'f', -1, 64) + "s"
	case d < time.Hour:
		return twoUnits(d, time.Minute, "m", time.Second, "s")
	case d < day:
		return twoUnits(d, time.Hour, "h", time.Minute, "m")
	}
	return twoUnits(d, day, "d", time.Hour, "h")
}

// twoUnits formats d as a number of large units followed by the remainder in small units, which is
// omitted if it is zero.
func twoUnits(d, large time.Duration, largeName string, small time.Duration, smallName string) string {
	s := strconv.FormatInt(int64(d/large), 10) + largeName
	if rest := d % large / small; rest > 0 {
		s += " " + strconv.FormatInt(int64(rest), 10) + smallName
	}
	return s
}
