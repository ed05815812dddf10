//go:build integration || long

package clientcmd

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

// PUT and DELETE are commands of vega-client itself, which has to handle them because Redis's
// protocol, RESP, does not define them.
//
// Helpers from other files: inprocess.OneServer(t, 3) starts a three-node cluster and returns the
// address of one node. A fakeEditor supplies the lines that a user would type into the shell. run
// executes vega-client in process, and want checks its exit code, standard output and standard
// error. An expected text that starts with "~" matches any output that contains the rest of it.
// bubble.Test runs a test with a fake clock and a simulated network.

// The steps run in order against the same cluster. Each gives either command-line arguments or a
// script on standard input.
func TestPutAndDelete_WorkAsArgumentsOnStandardInputAndInTheShell(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := testEnv{env: map[string]string{"VEGA_ADDR": inprocess.OneServer(t, 3)}}
		for _, step := range []struct {
			args, stdin string
			code        int
			out, err    string
		}{
			{args: "PUT city Lisbon", out: "OK\n"},
			{args: "GET city", out: "Lisbon\n"},
			// The key is in database 0, so nothing is deleted in database 2.
			{args: "-n 2 delete city", out: "0\n"},
			{args: "DELETE city", out: "1\n"},
			// Arguments that start with a dash are data: this sets the key "-k" to "-1".
			{args: "--json put -k -1", out: `"OK"` + "\n"},
			{args: "get -k", out: "-1\n"},
			{args: "-x put photo", stdin: "a\x00b", out: "OK\n"},
			{args: "get photo", out: "a\x00b\n"},
			{args: "put k", code: exitUsage, err: "~usage: put KEY VALUE"},
			{args: "delete a b", code: exitUsage, err: "~usage: delete KEY"},
			{args: "put k --json", code: exitUsage, err: "~write --json before the command"},
			{args: "delete --help", out: "~vega-client delete KEY"},
			// In a script, --json after the command is an ordinary value.
			{stdin: "put a --json\nGET a\nselect 1\nDELETE a\nhset a f v\ndelete a\n", out: "OK\n--json\nOK\n0\n1\n1\n"},
			// RESP has no PUT command, so the whole transaction fails.
			{stdin: "multi\nset b 1\nput c 2\nexec\n", code: exitError, out: "OK\nQUEUED\n", err: "~EXECABORT"},
			{args: "exists b c", out: "0\n"},
		} {
			w.stdin = step.stdin
			w.run(t, strings.Fields(step.args)...).want(t, step.code, step.out, step.err)
		}

		// PUT uses a separate connection, which must run as the user chosen with AUTH.
		w.run(t, "acl", "setuser", "reader", "on", "nopass", "~*", "+@read").want(t, exitOK, "OK\n", "")
		w.stdin = "auth reader any\nput k v\n"
		w.run(t).want(t, exitDenied, "OK\n", "~PERMISSION")

		w.terminal = true
		w.editor = &fakeEditor{lines: []string{`Put k "a b"`, "get k", "Delete k"}}
		w.run(t, "--no-color").want(t, exitOK, "~OK\n\"a b\"\n(integer) 1\n", "")
	})
}
