package client

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestOptions_DocumentedDefaultsMatchTheConstants checks that the defaults and limits stated in the
// doc comments of Options agree with the constants that the code uses.
func TestOptions_DocumentedDefaultsAreTheOnesInUse(t *testing.T) {
	source, err := os.ReadFile("options.go")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(strings.ReplaceAll(string(source), "//", " ")), " ")
	for _, want := range []string{
		fmt.Sprintf("from 1 to %d. All goroutines share them. Default 1", maxConnections),
		fmt.Sprintf("Timeout limits calls whose context has no deadline. Default %.0f s", defaultTimeout.Seconds()),
		fmt.Sprintf("DialTimeout limits the time to connect, including the handshake. Default %.0f s", defaultDialTimeout.Seconds()),
		fmt.Sprintf("Defaults: %d and %d MiB", defaultMaxInFlight, defaultInFlightBytes>>20),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the comments of Options do not say %q", want)
		}
	}
	if o, err := (Options{Addresses: []string{"127.0.0.1:1"}}).withDefaults(); err != nil || o.Connections != 1 {
		t.Errorf("without a number of connections: %d, %v", o.Connections, err)
	}
}
