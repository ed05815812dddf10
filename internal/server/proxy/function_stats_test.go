//go:build integration || long

package proxy

import (
	"strings"
	"testing"
)

// The table maps a FUNCTION STATS reply to its redacted form, in which the running command is cut
// down to FCALL and the function name. The replies are RESP with each CRLF written as a space. The
// cases are a RESP2 reply, a RESP3 reply, a reply without a running function, and an error. The
// last two must be left unchanged.
func TestFunctionStats_HidesTheArgumentsOfACall(t *testing.T) {
	// In RESP, $n starts a string of n bytes, *n an array, %n a map and :n an integer, and _ is
	// null. The first row redacts "FCALL f 0 secret" to "FCALL f".
	const name, end = "$14 running_script ", "$11 duration_ms :7 $7 engines *0 "
	const call = "$4 name $1 f $7 command "
	for stats, want := range map[string]string{
		"*4 " + name + "*6 " + call + "*4 $5 FCALL $1 f $1 0 $6 secret " + end: "*4 " + name + "*6 " + call + "*2 $5 FCALL $1 f " + end,
		"%2 " + name + "%3 " + call + "*3 $5 FCALL $1 f $1 0 " + end:           "%2 " + name + "%3 " + call + "*2 $5 FCALL $1 f " + end,
		"%2 " + name + "_ $7 engines *0 ":                                      "%2 " + name + "_ $7 engines *0 ",
		"-CLUSTERDOWN ":                                                        "-CLUSTERDOWN ",
	} {
		got := withoutArguments([]byte(strings.ReplaceAll(stats, " ", "\r\n")))
		if got := strings.ReplaceAll(string(got), "\r\n", " "); got != want {
			t.Errorf("withoutArguments(%q) = %q, want %q", stats, got, want)
		}
	}
}
