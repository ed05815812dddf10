//go:build integration || long

package server

import (
	"os"
	"strings"
	"testing"
)

func TestKeyspaceEvents_CommandsCauseTheEventsOfRedis(t *testing.T) {
	recorded, err := os.ReadFile("testdata/events.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, c := scriptClient(t, harnessOptions{})
	ctx := t.Context()
	c.ConfigSet(ctx, "notify-keyspace-events", "AKmn")
	events := c.PSubscribe(ctx, "*")
	defer events.Close()
	if _, err := events.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(recorded)) {
		request, want, ok := strings.Cut(line, " =>")
		if !ok {
			continue
		}
		var args []any
		for word := range strings.FieldsSeq(request) {
			if len(word) == 1 && "a" <= word && word <= "z" {
				word = "{one}" + word // all keys in one partition
			}
			args = append(args, word)
		}
		c.Do(ctx, args...)
		c.Publish(ctx, "end", "")
		var got []string
		for {
			m, err := events.ReceiveMessage(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if m.Channel == "end" {
				break
			}
			got = append(got, m.Payload+" "+m.Channel[len(m.Channel)-1:])
		}
		if got, want := strings.Join(got, ", "), strings.TrimSpace(want); got != want {
			t.Errorf("%s: %q, want %q", request, got, want)
		}
	}
}
