//go:build integration || long

package clientcmd

import (
	"testing"
	"time"
)

func TestValues_TTLsAreParsed(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90": 90 * time.Second, "90s": 90 * time.Second, "15m": 15 * time.Minute, "1h30m": 90 * time.Minute,
		"7d": 7 * 24 * time.Hour, "250ms": 250 * time.Millisecond,
	} {
		if got, err := parseTTL(text); err != nil || got != want {
			t.Errorf("parseTTL(%s) = %v, %v, want %v", text, got, err, want)
		}
	}
	// A TTL must be positive, and days must be whole. The last two values overflow a time.Duration.
	for _, bad := range []string{"", "0", "-5", "-5s", "x", "d", "1.5d", "9223372036854775807", "200000d"} {
		if got, err := parseTTL(bad); err == nil {
			t.Errorf("parseTTL(%q) = %v, want an error", bad, got)
		}
	}
}

func TestValues_DurationsAreFormatted(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0s", 1500 * time.Nanosecond: "1µs", 12 * time.Millisecond: "12ms", 1234 * time.Millisecond: "1.2s",
		90 * time.Second: "1m 30s", time.Hour: "1h", 25*time.Hour + 59*time.Minute: "1d 1h", -time.Second: "-1s",
	} {
		if got := formatDuration(d); got != want {
			t.Errorf("formatDuration(%d) = %s, want %s", d, got, want)
		}
	}
}
