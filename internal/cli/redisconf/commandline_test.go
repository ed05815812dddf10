package redisconf

import (
	"os"
	"strings"
	"testing"
)

// TestDirectives_AllOfRedisAndValkeyAreKnown checks that isDirective accepts every name in
// testdata/directives.txt, whose first line is a header, and rejects a misspelling of each.
func TestDirectives_AllOfRedisAndValkeyAreKnown(t *testing.T) {
	text, err := os.ReadFile("testdata/directives.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, names, _ := strings.Cut(string(text), "\n")
	for name := range strings.FieldsSeq(names) {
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
