package monitoring

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
)

const rulesHead = `# Alerting rules for VegaDB, generated from the table of health checks in internal/base/health by
# go test ./packaging/monitoring -update.
#
# Severity "page" means that clients are affected or data is at risk. Severity "ticket" means that
# this will eventually happen unless someone intervenes. vega-client cluster status has the details
# of each alert whose expression uses vegadb_health.
groups:
  - name: vegadb
    rules:
`

// alertName returns the name of a check's alert, such as VegaDBNodeDown for node-down.
func alertName(code health.Code) string {
	name := "VegaDB"
	for word := range strings.SplitSeq(string(code), "-") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name
}

// ruleFor returns the alerting rule for a check, as an item of a YAML list.
func ruleFor(c health.Check) string {
	// Several nodes report the same problem of the cluster, which must raise only one alert.
	query := fmt.Sprintf(`max by (job, server) (vegadb_health{check=%q}) > 0`, c.Code)
	where := "{{ or $labels.server $labels.job }}"
	if c.Scope == health.OnPrometheus {
		query = c.Query
		where = `{{ or $labels.cronjob $labels.instance $labels.cluster $labels.job "VegaDB" }}`
	}
	severity := "ticket"
	if c.Severity == health.Critical {
		severity = "page"
	}
	return fmt.Sprintf(`      - alert: %s
        expr: %s
        for: %.0fs
        labels: {severity: %s}
        annotations:
          summary: %q
          description: %q
          runbook: %s
`, alertName(c.Code), query, c.AlertAfter.Seconds(), severity, where+": "+c.Condition,
		c.Effect+" "+c.Remedy, c.Code.Runbook())
}

func TestRules_AreGeneratedFromTheHealthChecks(t *testing.T) {
	want := rulesHead
	for _, c := range health.Checks() {
		want += ruleFor(c)
	}
	wantGenerated(t, "vegadb-rules.yml", want)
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
