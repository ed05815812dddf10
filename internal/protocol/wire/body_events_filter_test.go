package wire

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// FuzzEventFilter checks that a decoded filter matches exactly the keys that a linear search of the
// original lists finds. The prefixes are separated by commas.
func FuzzEventFilter(f *testing.F) {
	for _, key := range []string{"", "a", "ab", "ac", "b", "b1", "user:7", "listed", "z"} {
		f.Add("ab,abc,a,b1,user:,user:1", key, uint8(0))
		f.Add("abc,b1", key, uint8(3))
	}
	f.Fuzz(func(t *testing.T, prefixes, name string, db uint8) {
		sent := EventFilter{Reader: 7, Rewind: 9, Prefixes: strings.Split(prefixes, ",")}
		sent.Hashes = []uint32{^uint32(0), KeyHash([]byte("listed")), 0}
		var body WatchBody
		limits := DefaultLimits()
		// Arbitrary bytes must not cause a panic.
		_, _ = body.DecodeFiltered(append(body.Append(nil), prefixes...), &limits)
		filter, err := body.DecodeFiltered(sent.Append(body.Append(nil)), &limits)
		if err == errEventFilter {
			return
		}
		if err != nil || filter.Reader != 7 || filter.Rewind != 9 {
			t.Fatalf("DecodeFiltered() = %+v, %v, want %+v", filter, err, sent)
		}
		key := database.AppendKey(nil, int(db), []byte(name))
		want := slices.Contains(sent.Hashes, KeyHash(key)) ||
			slices.ContainsFunc(sent.Prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if got := filter.Matches(&Event{Key: key, Name: "set"}); got != want {
			t.Errorf("Matches(%q) = %v with the prefixes %q, want %v", key, got, prefixes, want)
		}
	})
}

// FuzzFilteredEvents checks that a reply that decodes successfully has a time for each event.
func FuzzFilteredEvents(f *testing.F) {
	times := EventTimes{Now: time.Second, Replayed: 1, Times: []time.Duration{1, 2}}
	valid := AppendEvent(AppendEvent(BeginEvents(times.Append(nil), 99, ""), &Event{}), &Event{Name: "set"})
	for n := range len(valid) + 1 {
		f.Add(valid[:n])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		reply, err := DecodeFilteredEvents(body)
		if slices.Equal(body, valid) && (err != nil || reply.Replayed != 1 || !slices.Equal(reply.Times, times.Times)) {
			t.Errorf("DecodeFilteredEvents() = %+v, %v, want the times %+v", reply, err, times)
		}
		if err == nil && len(reply.Times) != len(reply.List) {
			t.Errorf("the reply has %d times for %d events", len(reply.Times), len(reply.List))
		}
	})
}
