//go:build unix && (integration || long)

package processes

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// The configuration page is generated from the settings tables, but a server can override their
// defaults at startup. These tests therefore compare the page with running servers.

// settingRow matches a row of the page, and captures the name, the default and the description.
var settingRow = regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\| [^|]+ \\| (?:`([^`]*)`)?[^|]*\\| (.*)")

// documentedDefaults returns the matches of settingRow for a node's and for a cluster's settings.
func documentedDefaults(t *testing.T) (node, cluster [][]string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	first, second, _ := strings.Cut(string(page), "\n## Cluster settings\n")
	node = settingRow.FindAllStringSubmatch(first, -1)
	cluster = settingRow.FindAllStringSubmatch(second, -1)
	if rows := strings.Count(string(page), "\n| `"); rows == 0 || len(node)+len(cluster) != rows {
		t.Fatalf("settingRow matches %d of the page's %d rows", len(node)+len(cluster), rows)
	}
	return node, cluster
}

func TestDefaults_OfARunningNodeMatchTheConfigurationPage(t *testing.T) {
	t.Parallel()
	p := start(t, clustertest.Server(t), "--data-dir="+t.TempDir())
	c := resptest.Dial(t, p.addr)
	// CONFIG GET reports these defaults in another form than the page.
	reportedAs := map[string]string{"partitions 0": "1", "tcp-keepalive 5m": "300"}
	rows, _ := documentedDefaults(t)
	for _, row := range rows {
		name, want, description := row[1], row[2], row[3]
		if name == "addr" || name == "admin-addr" || name == "data-dir" {
			continue // set above; the tests of the guides use their defaults
		}
		if other, ok := reportedAs[name+" "+want]; ok {
			want = other
		}
		got := resptest.Strings(c.Do("CONFIG", "GET", name))
		if len(got) != 2 {
			t.Errorf("CONFIG GET %s = %q, want one setting", name, got)
			continue
		}
		// Some defaults follow the size of a container or a small machine, and the page says so.
		followsMemory := strings.Contains(description, "(sizing.md#the-memory-budget)") ||
			strings.Contains(description, "(memory.md#large-values)")
		if got[1] != want && !followsMemory {
			t.Errorf("CONFIG GET %s = %q, but the page says %q", name, got[1], want)
		}
	}
}

func TestDefaults_OfARunningClusterMatchTheConfigurationPage(t *testing.T) {
	t.Parallel()
	p := start(t, clustertest.Server(t), "--dev=3", "--data-dir="+t.TempDir())
	addr := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(strings.Join(p.lines, "\n")) // node1
	list := exec.Command(clustertest.Client(t), "--addr="+addr, "--json", "cluster", "settings")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%v: %v", list, err)
	}
	got := map[string]string{}
	for line := range strings.Lines(string(out)) {
		var s wire.AdminSetting
		if err := json.Unmarshal([]byte(line), &s); err != nil {
			t.Fatalf("%v printed %q: %v", list, line, err)
		}
		got[s.Key] = s.Value
	}
	_, rows := documentedDefaults(t)
	if len(got) != len(rows) {
		t.Errorf("the cluster has %d settings, but the page lists %d", len(got), len(rows))
	}
	for _, row := range rows {
		if name, want := row[1], row[2]; got[name] != want {
			t.Errorf("the cluster setting %s is %q, but the page says %q", name, got[name], want)
		}
	}
}
