//go:build integration || long

package clientcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
)

// The changes command prints writes as they happen. Given a key, it watches that key and prints
// each new value. Without a key, it follows the change feed, which lists the commands of every
// committed transaction. Each change has a position, which --from accepts in order to resume after
// that change.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. run executes vega-client in process, and want checks its exit code, standard
// output and standard error. An expected text that starts with "~" matches any output that contains
// the rest of it.

// The test watches a single key, first from the present and then from an earlier version. A key's
// version is a number that increases with each write to it.
func TestChanges_PrintsChanges(t *testing.T) {
	w := serve(t)
	// The node no longer has the changes since version 0. The next three commands have invalid
	// arguments.
	w.run(t, "changes", "k", "--from", "0").want(t, exitError, "", "~COMPACTED")
	w.run(t, "changes", "--from", "x").want(t, exitError, "", "~is not a position")
	w.run(t, "changes", "k", "--prefix", "k").want(t, exitUsage, "", "~argument")
	w.run(t, "changes", "k", "--from", "x").want(t, exitError, "", "~is not a position")
	done := make(chan result)
	go func() { done <- w.run(t, "changes", "k", "--limit", "1") }()
	for watched := false; !watched; { // keep writing until the watch has started
		w.run(t, "set", "k", "a\tb")
		select {
		case r := <-done:
			r.want(t, exitOK, "~\tk\ta\\tb\n", "")
			watched = true
		default:
		}
	}
	set := func(value string) (version string) {
		w.run(t, "set", "k", value)
		return strings.TrimSpace(w.run(t, "vega", "version", "k").out)
	}
	// A watch that resumes at the first version must report only the second. The position has the
	// form VERSION@TIMELINE, where the timeline identifies the log history that the version belongs
	// to. It is 1 on a new node.
	first := set("c")
	second := set("d")
	w.run(t, "--json", "changes", "k", "--from", first, "--limit", "1").want(t, exitOK,
		fmt.Sprintf(`{"key":"k","position":"%s@00000001","type":"modified","value":"d","version":%s}`+"\n", second, second), "")
}

// A watch cannot report the value of a hash, but the change feed shows the HSET that wrote it. The
// second half checks that an MSET appears in the feed as one transaction, with binary arguments
// escaped.
func TestChanges_PrintsTransactionsAndMarksOmittedHashValues(t *testing.T) {
	w := serve(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = t.TempDir()
		c.Fsync = "never"
		c.Partitions = 2
	})
	// first starts the changes command and keeps writing to a hash until the command has printed
	// one line.
	first := func(args ...string) result {
		done := make(chan result)
		go func() { done <- w.run(t, append([]string{"--json", "changes", "--limit", "1"}, args...)...) }()
		for n := 0; ; n++ {
			w.run(t, "hset", "h", "f", fmt.Sprint(n))
			select {
			case r := <-done:
				return r
			default:
			}
		}
	}
	first("h").want(t, exitOK, `~"value_left_out":"not a byte string"`, "")
	first().want(t, exitOK, `~"args":["HSET","h","f",`, "")

	db, err := client.Open(t.Context(), client.Options{Addresses: []string{w.env["VEGA_ADDR"]}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	feed, err := db.Feed(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.run(t, "-n", "2", "mset", "b", "x\ty", "a", "\xff")
	from := []string{"changes", "--limit", "1", "--from", feed.Position()}
	// The columns are the transaction number, the database and the command. Both SETs belong to
	// transaction 1.
	w.run(t, from...).want(t, exitOK, "~1\t2\tSET\tb\tx\\ty\n1\t2\tSET\ta\t", "")
	// The arguments are SET, a and "\xff" in base64.
	w.run(t, append(from, "--json")...).want(t, exitOK, `~"args_base64":["U0VU","YQ==","/w=="]}],"position":"`, "")
}
