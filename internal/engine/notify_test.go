package engine_test

import (
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// Each line of testdata/events.txt contains a command, the separator "=>", and the keyspace events
// that Redis emits for the command. The same commands must emit the same events here. Single
// lowercase letters in the file are key names, and each event is written as its name followed by
// its key.
func TestKeyspaceEvents_MatchRedis(t *testing.T) {
	recorded, err := os.ReadFile("testdata/events.txt")
	if err != nil {
		t.Fatal(err)
	}
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	// In "AKmn", K selects the keyspace channels, and A the standard event classes. m and n add the
	// key-miss and new-key events, which A excludes.
	c.Want("+OK", "CONFIG SET notify-keyspace-events AKmn")
	// The subscriber listens on all channels, and takeMessages returns what it has received since
	// the previous call.
	subscriber := subscribeToAll(h)
	for line := range strings.Lines(string(recorded)) {
		request, want, ok := strings.Cut(line, " =>")
		if !ok {
			continue
		}
		args := strings.Fields(request)
		for i, word := range args {
			if len(word) == 1 && "a" <= word && word <= "z" {
				args[i] = "{one}" + word // keep all keys in one partition
			}
		}
		c.Do(args)
		var events []string
		for _, m := range takeMessages(subscriber, c) {
			// The payload is the event's name, and the channel name ends with the key's letter.
			events = append(events, m.payload+" "+m.channel[len(m.channel)-1:])
		}
		if got, want := strings.Join(events, ", "), strings.TrimSpace(want); got != want {
			t.Errorf("%s emitted the events %q, want %q", request, got, want)
		}
	}
}
