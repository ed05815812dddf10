//go:build integration || long

package clientcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTables_MoveACatalogInAndOut(t *testing.T) {
	w := serve(t)
	w.flags = []string{"-n", "2"}
	w.run(t, strings.Fields("ft.create shop prefix 1 p: schema price numeric")...).want(t, exitOK, "OK\n", "")
	columns := []string{"-", "--format", "csv", "--key-column", "sku", "--prefix", "p:"}
	run := func(command string, args ...string) result {
		return w.run(t, append(append([]string{command}, columns...), args...)...)
	}
	w.stdin = "sku;name;price\n007;=Mug;n/a\n"
	run("load", "--dry-run").want(t, exitOK, `"p:007"  hash {"sku":"007","name":"=Mug","price":"n/a"}; database 2`+"\n", "~stored nothing")
	w.run(t, "dbsize").want(t, exitOK, "0\n", "")
	run("load").want(t, exitOK, "", `~the search index shop leaves out 1 document, such as "p:007"`)
	w.stdin = "sku,price\n007,-1.50\n"
	run("load", "--merge").want(t, exitOK, "", "~loaded 1 record")
	const table = "sku,name,price\n007,'=Mug,-1.50\n"
	run("dump").want(t, exitOK, table, "~dumped 1 entry")

	for command, loss := range map[string]string{
		"expire p:007 100": "its TTL", "set p:007s x": "its type", "hset p:007 f \xff": "the binary data",
		"hexpire p:007 100 fields 1 name": "the TTL of the field", "-n 3 hset p:007 f v": "",
	} {
		w.run(t, strings.Fields(command)...)
		if loss != "" {
			run("dump").want(t, exitError, "", "~a table cannot carry "+loss)
		}
		run("dump", "--allow-loss").want(t, exitOK, table, "~dumped 1 entry")
		w.run(t, "del", "p:007s")
		w.stdin = table
		run("load").want(t, exitOK, "", "~loaded 1 record")
	}
}

func TestLoad_KeepsRecordsInTheirDatabase(t *testing.T) {
	w := serve(t)
	w.stdin = `{"db":1,"key":"k","value":"v"}`
	w.run(t, "-n", "2", "load", "-").want(t, exitError, "", "~belongs to database 1")
	w.stdin = jsonLine("plain", "v") + `{"db":2,"key":"k","value":"v"}`
	w.run(t, "-n", "2", "load", "-").want(t, exitError, "", "~would merge two databases")
	w.run(t, "-n", "2", "dump", "-").want(t, exitOK, "", "~dumped 0 entries")
	w.run(t, "-n", "99", "dump", "-").want(t, exitError, "", "~out of range")
	w.run(t, "-n", "0", "dump", "-").want(t, exitOK, "", "~dumped 0 entries")

	// A file is rejected before any record of database 0 reaches the selected database.
	name := filepath.Join(t.TempDir(), "dump.jsonl")
	if err := os.WriteFile(name, []byte(w.stdin), 0o600); err != nil {
		t.Fatal(err)
	}
	w.run(t, "-n", "3", "load", "--on-error", "skip", name).want(t, exitError, "", "~would merge two databases")
	w.run(t, "-n", "3", "dump", "-").want(t, exitOK, "", "~dumped 0 entries")
}

func TestLoad_ReportsTheHeaderAndOverwrittenRows(t *testing.T) {
	w := serve(t)
	w.stdin = "Prices\n\n,key,price\n0,a,1\n1,a,2\n2,b,3\n3,a,4\n"
	w.run(t, "load", "-", "--format", "csv").want(t, exitOK, "",
		"~the header is line 3; the first column was left out, because it has no name; 2 overwrote an earlier record")
	w.run(t, "hgetall", "a").want(t, exitOK, "price\n4\n", "")
}

func TestTables_KeepTheSpellingOfTheKeyColumn(t *testing.T) {
	w := serve(t)
	run := func(command string, args ...string) result {
		return w.run(t, append([]string{command, "-", "--format", "csv", "--key-column", "sku"}, args...)...)
	}
	for _, key := range []string{"007", "'=7", `"7"", é"`} {
		w.run(t, "flushall")
		w.stdin = "SKU,Name\n" + key + ",Mug\n"
		run("load").want(t, exitOK, "", "~loaded 1 record")
		run("dump").want(t, exitOK, w.stdin, "~dumped 1 entry")
	}
	// The keys keep a column of their own if a hash lacks the field, or has both spellings.
	w.run(t, "hset", "8", "Name", "Cup")
	run("dump").want(t, exitOK, "~\n8,", "~dumped 2 entries")
	w.run(t, "flushall")
	w.run(t, "hset", "9", "SKU", "9", "sku", "9")
	run("dump").want(t, exitOK, "sku,SKU\n9,9\n", "~dumped 1 entry")
}

func TestLoad_NamesThePermissionThatATableNeeds(t *testing.T) {
	w := serve(t)
	w.run(t, strings.Fields("acl setuser app on >secret ~* +@all -@dangerous")...).want(t, exitOK, "OK\n", "")
	w.env["VEGA_PASSWORD"] = "secret"
	w.stdin = "key,name\n1,Mug\n"
	if got := w.run(t, "load", "-", "--format", "csv", "--user", "app"); !strings.Contains(got.err, "+restore") {
		t.Errorf("load printed %q, want the name of the missing permission", got.err)
	}
}
