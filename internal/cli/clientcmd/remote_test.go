//go:build integration || long

package clientcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests how vega-client chooses a node when --addr lists several.
//
// Helpers from other files: run executes vega-client in process, and want checks its exit code,
// standard output and standard error. An expected text that starts with "~" matches any output that
// contains the rest of it. exitBusy means that the request was rejected and is safe to retry.
// bubble.Test runs a test with a fake clock and a simulated network.

// Given several addresses, the client must prefer a node that is serving over one that is still
// starting up. If there is no such node, it falls back to the starting node.
func TestAddresses_StartingNodeIsSkipped(t *testing.T) {
	t.Parallel()
	for _, password := range []string{"", "pw"} {
		bubble.Test(t, func(t *testing.T) {
			users := func(c *vegadb.Config) {
				c.Partitions = 1
				c.ACLPasswordHash = "sha256"
				if password != "" {
					c.UsersFile = filepath.Join(t.TempDir(), "users.acl")
					if err := os.WriteFile(c.UsersFile, []byte("user default on >pw ~* +@all\n"), 0o600); err != nil {
						t.Fatal(err)
					}
				}
			}
			cluster := vegadbtest.StartCluster(t, 3, users)
			// Stop all three nodes and restart only one, to obtain a node that accepts connections
			// but cannot serve.
			for i := range 3 {
				if err := cluster.Stop(t.Context(), i); err != nil {
					t.Fatal(err)
				}
			}
			alone, err := cluster.Restart(0) // stays in startup, waiting for a majority
			if err != nil {
				t.Fatal(err)
			}
			starting := alone.Addr()
			serving := vegadbtest.Start(t, users).Addr()
			dead := "127.0.0.1:1"
			w := testEnv{env: map[string]string{"VEGA_PASSWORD": password}}
			// The SET must reach the serving node, although it is listed second.
			w.run(t, "--addr", starting+","+serving, "set", "k", "v").want(t, exitOK, "OK\n", "")
			// If the only alternative is unreachable, the client reports the starting node's
			// LOADING error (a leading "~" means "contains").
			w.run(t, "--addr", starting+","+dead, "get", "k").want(t, exitBusy, "", "~LOADING")
			if password == "" {
				w.run(t, "--addr", starting+","+dead, "info").want(t, exitOK, "~loading:1", "")
			}
		})
	}
}

func TestConnect_ShowsWhyTheServerClosedTheConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t, func(c *vegadb.Config) { c.MaxConnections = 1 }).Addr()
		resptest.Dial(t, addr).Want("+PONG", "PING")
		var w testEnv
		w.run(t, "--addr", addr, "get", "k").want(t, exitUnreachable, "", "~max number of clients reached")
	})
}
