//go:build integration || long

package embedded

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func TestMigrate_MovesFromAClusterToASingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 4)
		target := vegadbtest.Start(t)
		at := strings.Replace(target.Addr(), ":", " ", 1)
		c := dialPlain(t, cluster.Nodes()[0].Addr())
		for _, step := range [][2]string{
			{"SET {t}a 1", "+OK"}, {"SET {t}b 2", "+OK"}, {"SET other 3", "+OK"}, {"MIGRATE " + at + " \"\" 1 5000 KEYS {t}a {t}b", "+OK"}, {"DBSIZE", ":1"},
			{"MIGRATE " + at + " other 1 5000", "+OK"}, {"MIGRATE " + at + " other 1 5000", "+NOKEY"},
		} {
			if reply, _ := c.ask(step[0]); reply != step[1] {
				t.Errorf("%s: %s, want %s", step[0], reply, step[1])
			}
		}
		there := dialPlain(t, target.Addr())
		there.ask("SELECT 1")
		if _, values := there.ask("MGET {t}a {t}b other"); strings.Join(values, " ") != "1 2 3" {
			t.Errorf("the target has %q", values)
		}
	})
}
