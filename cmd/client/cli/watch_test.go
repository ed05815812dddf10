package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestWatch_PrintsChanges(t *testing.T) {
	w := serve(t)
	w.run(t, "watch", "k", "--from", "0").want(t, exitError, "", "~COMPACTED")
	w.run(t, "watch").want(t, exitUsage, "", "~KEY")
	w.run(t, "watch", "k", "--prefix", "k").want(t, exitUsage, "", "~argument")
	w.run(t, "watch", "k", "--from", "x").want(t, exitError, "", "~is not a position")
	done := make(chan result)
	go func() { done <- w.run(t, "watch", "k", "--limit", "1") }()
	for watched := false; !watched; { // until the watch is in place
		w.run(t, "put", "k", "a\tb")
		select {
		case r := <-done:
			r.want(t, exitOK, "~\tk\ta\\tb\n", "")
			watched = true
		default:
		}
	}
	first := strings.TrimSpace(w.run(t, "put", "k", "c").out)
	second := strings.TrimSpace(w.run(t, "put", "k", "d").out)
	w.run(t, "--json", "watch", "k", "--from", first, "--limit", "1").want(t, exitOK,
		fmt.Sprintf(`{"key":"k","position":"%s","type":"modified","value":"d","version":%s}`+"\n", second, second), "")
}
