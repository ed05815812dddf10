package monitoring

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// promtool runs the tests in vegadb-rules-test.yml, but does not notice a rule that they omit.
func TestRules_AreTestedWithHealthyAndUnhealthySeries(t *testing.T) {
	rules := strings.Split(readFile(t, "vegadb-rules.yml"), "- alert: ")[1:]
	if len(rules) == 0 {
		t.Fatal("vegadb-rules.yml has no alerts")
	}
	tests := readFile(t, "vegadb-rules-test.yml")
	_, healthy, _ := strings.Cut(tests, "- name: healthy\n")
	healthy, _, _ = strings.Cut(healthy, "\n\n")
	metricName := regexp.MustCompile(`\b(up|vegadb_\w+)\b`)
	for _, rule := range rules {
		name, rest, _ := strings.Cut(rule, "\n")
		_, expression, _ := strings.Cut(rest, "expr:")
		expression, _, _ = strings.Cut(expression, "labels:")
		metrics := metricName.FindAllString(expression, -1)
		if len(metrics) == 0 {
			t.Errorf("%s: found no metric in the expression %q", name, expression)
		}
		for _, metric := range metrics {
			if !strings.Contains(healthy, "- {series: '"+metric+"{") {
				t.Errorf("%s: the test group \"healthy\" has no series for %s", name, metric)
			}
		}
		fires := regexp.MustCompile(`alertname: ` + name + `\s+exp_alerts:\s+- exp_labels:`)
		if !fires.MatchString(tests) {
			t.Errorf("%s: no test expects the alert to fire", name)
		}
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	// A checkout on Windows may have CRLF line endings.
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}
