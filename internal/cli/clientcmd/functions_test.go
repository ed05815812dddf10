//go:build integration || long

package clientcmd

import (
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

func TestFunctions_MoveWithSnapshotFiles(t *testing.T) {
	from := serve(t)
	file := filepath.Join(t.TempDir(), "dump.rdb")
	from.run(t, "set", "k", "v")
	from.run(t, "function", "load", "#!lua name=one\nredis.register_function('answer', function() return 42 end)").want(t, exitOK, "one\n", "")
	from.run(t, "dump", file).want(t, exitOK, "", "~dumped 1 entry")
	from.run(t, "dump", "-").want(t, exitOK, `~"k"`, "~left out: 1 function library")
	loaded := serve(t)
	imported := serve(t, func(c *vegadb.Config) { c.Import = file })
	loaded.run(t, "load", file).want(t, exitOK, "", "~loaded 1 function library\n")
	loaded.run(t, "load", "--if-absent", file).want(t, exitOK, "", "~left out: Library 'one' already exists\n")
	for _, w := range []world{loaded, imported} {
		w.run(t, "get", "k").want(t, exitOK, "v\n", "")
		w.run(t, "fcall", "answer", "0").want(t, exitOK, "42\n", "")
	}
}

func TestBackup_CarriesFunctionLibraries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		library := func(answer string) string {
			return "#!lua name=one\nredis.register_function('answer', function() return " + answer + " end)"
		}
		cluster, _ := serveCluster(t, 3)
		from := serve(t)
		to := world{env: map[string]string{"VEGA_ADDR": cluster.Nodes()[1].Addr()}}
		dir := filepath.Join(t.TempDir(), "backup")
		for w, answer := range map[*world]string{&from: "42", &to: "1"} {
			w.run(t, "function", "load", library(answer)).want(t, exitOK, "one\n", "")
		}
		from.run(t, "backup", dir).want(t, exitOK, "~backed up", "")
		restore := []string{"restore", dir, "--into-other-cluster"}
		to.run(t, restore...).want(t, exitCondition, "", "~already has a function library")
		to.run(t, append(restore, "--overwrite")...).want(t, exitOK, "", "~1 function library")
		to.run(t, "fcall", "answer", "0").want(t, exitOK, "42\n", "")
		to.run(t, "hset", "h", "f", "v").want(t, exitOK, "1\n", "")
		to.run(t, restore...).want(t, exitCondition, "", "~the cluster is not empty")
	})
}
