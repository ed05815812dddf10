//go:build integration || long

package clientcmd

import (
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// Metadata here means function libraries and search index definitions. They are not stored as keys,
// so a tool that copied only keys would lose them.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. Without arguments, the client executes the lines in the environment's stdin
// field. run executes vega-client in process, and want checks its exit code, standard output and
// standard error. An expected text that starts with "~" matches any output that contains the rest
// of it. bubble.Test runs a test with a fake clock and a simulated network.

// Every way of copying data (dump, load, backup, undo --into and --import) must either preserve
// function libraries and search indexes or warn that it omits them. "undo --before last --into DIR"
// writes the data as it was before the last flush to a backup in DIR.
func TestMetadata_EveryCopyKeepsItOrWarns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := serve(t, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() })
		from.stdin = `function load "#!lua name=one\nredis.register_function('answer', function() return 42 end)"
			select 3
			ft.create books schema title text
			ft.aliasadd shelf books
			hset book title Emma
			acl setuser app on nopass ~* +@all -@admin`
		from.run(t).want(t, exitOK, "~one", "")
		const index = `the search index "books" of database 3`
		checkCopy := func(w testEnv) {
			t.Helper()
			w.run(t, "fcall", "answer", "0").want(t, exitOK, "42\n", "")
			w.run(t, "-n", "3", "ft.search", "shelf", "emma", "nocontent").want(t, exitOK, "1\nbook\n", "")
			w.run(t, "-n", "3", "dbsize").want(t, exitOK, "1\n", "")
		}

		dir := t.TempDir()
		file := filepath.Join(dir, "dump.rdb")
		// A JSONL dump and a dump of one prefix omit both the index and the library, and must say
		// so.
		for _, args := range [][]string{{"dump", "-"}, {"dump", file, "--prefix", "b"}} {
			r := from.run(t, args...)
			r.want(t, exitOK, "~", "~left out: "+index)
			r.want(t, exitOK, "~", `~left out: the function library "one"`)
		}
		// A user without admin permissions cannot read the index definitions.
		from.run(t, "--user", "app", "-a", "any", "dump", "--live", file).want(t, exitOK, "", "~left out: any search indexes")
		// A complete RDB dump includes both. Loading it must preserve the target's existing index,
		// named "own".
		for _, format := range []string{"valkey", "rdb"} {
			from.run(t, "dump", file, "--format", format).want(t, exitOK, "", "~only VegaDB loads "+index)
			loaded := serve(t)
			loaded.run(t, "-n", "3", "ft.create", "own", "schema", "n", "numeric").want(t, exitOK, "OK\n", "")
			loaded.run(t, "load", file).want(t, exitOK, "", "~loaded "+index)
			loaded.run(t, "load", "--if-absent", file).want(t, exitOK, "", "~left out: Library 'one' already exists\n")
			loaded.run(t, "-n", "3", "ft._list").want(t, exitOK, "~own", "")
			checkCopy(loaded)
		}
		serve(t).run(t, "load", file, "--prefix", "old:").want(t, exitOK, "", "~left out: "+index)

		// A server started with --import must recover both from a dump, a backup or the output of
		// undo.
		from.run(t, "backup", dir+"/backup").want(t, exitOK, "~backed up", "")
		from.run(t, "flushall").want(t, exitOK, "OK\n", "")
		from.run(t, "undo", "--before", "last", "--into", dir+"/undo").want(t, exitOK, "~", "~")
		for _, source := range []string{file, dir + "/backup", dir + "/undo"} {
			checkCopy(serve(t, func(c *vegadb.Config) { c.Import = source }))
		}

		// An index must be copied even if there are no keys.
		from.run(t, "ft.create", "empty", "schema", "n", "numeric").want(t, exitOK, "OK\n", "")
		from.run(t, "dump", file).want(t, exitOK, "", "~dumped 0 entries")
		serve(t, func(c *vegadb.Config) { c.Import = file }).run(t, "ft._list").want(t, exitOK, "empty\n", "")
	})
}

// The source and the target each have a library named "one", whose function returns 42 and 1
// respectively. A restore must replace the target's library only with --overwrite.
func TestBackup_IncludesFunctionLibraries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		library := func(answer string) string {
			return "#!lua name=one\nredis.register_function('answer', function() return " + answer + " end)"
		}
		cluster, _ := serveCluster(t, 3)
		from := serve(t)
		to := testEnv{env: map[string]string{"VEGA_ADDR": cluster.Nodes()[1].Addr()}}
		dir := filepath.Join(t.TempDir(), "backup")
		for w, answer := range map[*testEnv]string{&from: "42", &to: "1"} {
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
