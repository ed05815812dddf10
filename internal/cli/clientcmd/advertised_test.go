//go:build integration || long

package clientcmd

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The advertised addresses are unreachable, and the address host:N leads to node N.
func TestPublishedPorts_WorkOrNameTheAdvertisedAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 3).Nodes()
		run := func(args ...string) result {
			var out, errOut bytes.Buffer
			env := testEnv{}.newEnv(&out, &errOut, args)
			env.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if n, ok := strings.CutPrefix(address, "host:"); ok {
					return bubble.Dialer(t)(ctx, network, nodes[n[0]-'1'].Addr())
				}
				return nil, errors.New("no such host")
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(10*time.Second, cancel) // as if the user pressed Ctrl-C
			code := Run(ctx, env)
			return result{code, out.String(), errOut.String()}
		}
		const all = "host:3,host:1,host:2"
		run("--addr", all, "put", "k", "v").want(t, exitOK, "OK\n", "")
		run("--addr", all, "backup", t.TempDir()).want(t, exitOK, "~backed up", "")

		// Two of the three nodes do not lead partition 0 or the key's partition.
		var failures, warnings int
		for _, address := range []string{"host:1", "host:2", "host:3"} {
			if r := run("--addr", address, "put", "k", "v"); r.code != exitOK {
				r.want(t, exitUnreachable, "", "~, which a node advertises")
				failures++
			}
			if r := run("--addr", address, "backup", t.TempDir()); strings.Contains(r.err, advertisedHint[:30]) {
				warnings++
			}
		}
		if failures != 2 || warnings < 2 {
			t.Errorf("%d writes failed and %d backups warned, want 2 and at least 2", failures, warnings)
		}
	})
}
