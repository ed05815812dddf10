package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestChanges_PrintsChanges(t *testing.T) {
	w := serve(t)
	w.run(t, "changes", "k", "--from", "0").want(t, exitError, "", "~COMPACTED")
	w.run(t, "changes", "--from", "x").want(t, exitError, "", "~is not a position")
	w.run(t, "changes", "k", "--prefix", "k").want(t, exitUsage, "", "~argument")
	w.run(t, "changes", "k", "--from", "x").want(t, exitError, "", "~is not a position")
	done := make(chan result)
	go func() { done <- w.run(t, "changes", "k", "--limit", "1") }()
	for watched := false; !watched; { // until the watch is in place
		w.run(t, "set", "k", "a\tb")
		select {
		case r := <-done:
			r.want(t, exitOK, "~\tk\ta\\tb\n", "")
			watched = true
		default:
		}
	}
	set := func(value string) (version string) {
		w.run(t, "set", "k", value)
		return strings.TrimSpace(w.run(t, "vega", "version", "k").out)
	}
	first, second := set("c"), set("d")
	w.run(t, "--json", "changes", "k", "--from", first, "--limit", "1").want(t, exitOK,
		fmt.Sprintf(`{"key":"k","position":"%s","type":"modified","value":"d","version":%s}`+"\n", second, second), "")
}
