//go:build integration || long

package clientcmd

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests "vega-client memory", which reports how much memory the keys under each prefix
// use.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. run executes vega-client in process, and want checks its exit code, standard
// output and standard error. An expected text that starts with "~" matches any output that contains
// the rest of it. bubble.Test runs a test with a fake clock and a simulated network.

// The memory command scans the keys and groups them by prefix, unless it is followed by a
// subcommand, in which case it is sent to the server as the Redis command.
func TestMemory_ScansUnlessItIsTheRedisCommand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := serve(t)
		w.run(t, "memory").want(t, exitOK, "~ in 0 keys\n", "")
		// A prefix that contains an escape character must be quoted in the output.
		w.run(t, "mset", "a/b/1", "v", "a/b/2", "v", "\x1b:", "v").want(t, exitOK, "OK\n", "")
		w.run(t, "memory").want(t, exitOK, `~"\x1b:"`, "")
		w.run(t, "memory", "--json", "--prefix", "a/", "--separators", "/").
			want(t, exitOK, `~"prefixes":[{"database":0,"name":"a/b/","keys":2,`, "")
		// Keys without a colon must still be grouped, under the text before their IDs.
		w.run(t, "mset", "celery-task-meta-1f-a", "v", "celery-task-meta-2e-b", "v").want(t, exitOK, "OK\n", "")
		w.run(t, "memory").want(t, exitOK, "~\n    celery-task-meta- ", "")
		// This is Redis's MEMORY USAGE, whose nil reply prints as an empty line.
		w.run(t, "memory", "usage", "absent").want(t, exitOK, "\n", "")
	})
}
