package redisconf

import (
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// directives returns the names in testdata/directives.txt, and whether each is marked as ignored.
func directives(t *testing.T) map[string]bool {
	text, err := os.ReadFile("testdata/directives.txt")
	if err != nil {
		t.Fatal(err)
	}
	ignored := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); words[0] != "#" {
			ignored[words[0]] = len(words) > 1
		}
	}
	return ignored
}

// A setting may be ignored, in a configuration or by CONFIG SET, only after someone has checked that
// this is harmless and has marked it in testdata/directives.txt.
func TestDirectives_OnlyHarmlessOnesAreIgnored(t *testing.T) {
	for name, want := range directives(t) {
		verdict, _ := explain(name)
		if got := verdict == NotNeeded || listed(harmless, name); got != want {
			t.Errorf("%s is ignored: %v, want %v", name, got, want)
		}
		// A parameter that accepts nonsense cannot have an effect.
		if config.Lookup(name) == nil && !want && config.SetParameter(new(config.Default()), name, "?") == nil {
			t.Errorf("CONFIG SET %s ? succeeded, want an error", name)
		}
	}
}

func TestApply_RejectsEncryptedReplicationBetweenUnencryptedPeers(t *testing.T) {
	const tls = "tls-port 1\ntls-cert-file c\ntls-key-file k\ntls-auth-clients no\n"
	for _, name := range []string{"tls-replication", "tls-cluster"} {
		options := Options{ReadFile: func(string) ([]byte, error) { return []byte(tls + name + " yes"), nil }}
		for _, test := range []struct {
			join, certificate string
			wantError         bool
		}{{"", "", false}, {"db1:8344", "", true}, {"db1:8344", "peer.crt", false}} {
			settings := config.Default()
			settings.Join = test.join
			settings.PeerTLSCert = test.certificate
			commandLine := CommandLine{Files: []string{"redis.conf"}}
			if _, err := commandLine.Apply(settings, options); (err != nil) != test.wantError {
				t.Errorf("Apply(%s yes) returned %v for %+v", name, err, test)
			}
		}
	}
}

// TestDirectives_AllOfRedisAndValkeyAreKnown checks that isDirective accepts every name in
// testdata/directives.txt, and rejects a misspelling of each.
func TestDirectives_AllOfRedisAndValkeyAreKnown(t *testing.T) {
	for name := range directives(t) {
		if !isDirective(name) {
			t.Errorf("isDirective(%s) = false, want true", name)
		}
		if misspelled := name + "x"; isDirective(misspelled) {
			t.Errorf("isDirective(%s) = true, want false", misspelled)
		}
	}
}

// TestDirectives_ConvertedOnesGetASpecificVerdict checks that every directive in converted, the
// list of Redis directives that the converter claims to handle, gets a reason other than the
// generic one for an unknown directive.
//
// The convert helper takes a configuration in which semicolons separate the lines, followed by the
// name and contents of an extra file. Each directive is tested as the fourth line, after three
// lines that enable TLS. The empty file "1" serves as the target of include and aclfile.
func TestDirectives_ConvertedOnesGetASpecificVerdict(t *testing.T) {
	const tls = "tls-port 1;tls-cert-file c;tls-key-file k;"
	// These directives would reject the value "1", which is used for all others.
	values := map[string]string{
		"appendonly": "no", "appendfsync": "always", "protected-mode": "yes", "save": "1 1", "rename-command": "get ''",
		"shutdown-on-sigint": "save", "shutdown-on-sigterm": "nosave now",
	}
	for name := range strings.FieldsSeq(converted) {
		value, ok := values[name]
		if !ok {
			value = "1"
		}
		r, err := convert(tls+name+" "+value, "1", "")
		if err != nil {
			t.Errorf("converting %s %s returned %v, want no error", name, value, err)
		} else if line := r.Lines[3]; line.Reason == unknown {
			t.Errorf("line = %q, want a specific reason because the directive is listed in converted", line)
		}
	}
}
