//go:build integration || long

package embedded

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func TestDevCluster_LogLinesNameTheirNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Logger = slog.New(slog.NewTextHandler(file, nil)) })
		log, _ := os.ReadFile(file.Name())
		first, second := strings.Count(string(log), " server=node1"), strings.Count(string(log), " server=node2")
		if first == 0 || second == 0 || first+second < strings.Count(string(log), "\n") {
			t.Errorf("not every line of the log names node1 or node2:\n%s", log)
		}
	})
}
