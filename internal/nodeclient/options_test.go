package nodeclient

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestOptions_DocumentedDefaultsMatchTheConstants checks that the defaults and limits stated in the
// doc comments of client.Options agree with the constants that the code uses.
func TestOptions_DocumentedDefaultsMatchTheConstants(t *testing.T) {
	source, err := os.ReadFile("../../client/options.go")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(strings.ReplaceAll(string(source), "//", " ")), " ")
	for _, want := range []string{
		fmt.Sprintf("from 1 to %d. The default is 1,", maxConnections),
		fmt.Sprintf("calls whose context has no deadline. The default is %.0f seconds", defaultTimeout.Seconds()),
		fmt.Sprintf("including the handshake. The default is %.0f seconds", defaultDialTimeout.Seconds()),
		fmt.Sprintf("The defaults are %d requests and %d MiB", defaultMaxInFlight, defaultInFlightBytes>>20),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the comments in options.go do not contain %q", want)
		}
	}
	if o, err := (Options{Addresses: []string{"127.0.0.1:1"}}).withDefaults(); err != nil || o.Connections != 1 {
		t.Errorf("withDefaults() set Connections = %d, error %v, want 1 and no error", o.Connections, err)
	}
}
