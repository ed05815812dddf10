//go:build integration || long

package follow

import (
	"net"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// rejectingServer starts a fake server that holds back its reply to RESTORE until release is
// closed, and then rejects the command with TRYAGAIN.
func rejectingServer(t *testing.T, release chan struct{}) redis.Server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		p := resp.Parser{Limits: resp.DefaultLimits()}
		var in []byte
		for block := make([]byte, 4096); ; {
			args, n, _ := p.Next(in, nil)
			switch {
			case n == 0:
				n, err := conn.Read(block)
				if err != nil {
					return
				}
				in = append(in, block[:n]...)
				continue
			case strings.EqualFold(string(args[0]), "TIME"):
				// openTarget needs a well-formed TIME reply: zero seconds and zero microseconds.
				conn.Write([]byte("*2\r\n$1\r\n0\r\n$1\r\n0\r\n"))
			case strings.EqualFold(string(args[0]), "RESTORE"):
				<-release
				conn.Write([]byte("-TRYAGAIN no leader\r\n"))
			default:
				conn.Write([]byte("+OK\r\n"))
			}
			in = in[n:]
		}
	}()
	return redis.Server{Address: l.Addr().String()}
}

// A repair overwrites a key in VegaDB with a value fetched from the source. The saved offset must
// not advance past a key whose repair is still in flight or has failed, because a restarted
// Follower would then never repair that key.
func TestRepair_StateWaitsForRepairs(t *testing.T) {
	release := make(chan struct{})
	f := New(Options{Target: rejectingServer(t, release), Logf: t.Logf})
	f.ctx = t.Context()
	// saveState does nothing without a replication ID; any value will do.
	f.id = "history"
	f.offset = 200
	var err error
	f.target, err = openTarget(f.ctx, &f.o.Target, &f.status.applied)
	if err != nil {
		t.Fatal(err)
	}
	defer f.target.close()
	// The key was fetched at offset 150 and the replay has reached 200, so restoreDue sends the
	// RESTORE.
	key := databaseKey{0, "k"}
	f.repairs.stale[key], f.repairs.fetched = 150, []fetchedValue{
		{databaseKey: key, offset: 150, payload: []byte("value")},
	}
	f.target.applied.Store(f.offset)
	f.restoreDue()
	f.target.flush()
	// The state must stay unsaved while the RESTORE is in flight, and also after it has been
	// rejected.
	for _, when := range []string{"before the reply", "after the reply"} {
		if err := f.saveState(); err != nil || f.saved != 0 {
			t.Errorf("%s: saved offset = %d, error = %v, want 0 and no error", when, f.saved, err)
		}
		if when == "before the reply" {
			close(release)
			f.target.drain()
		}
	}
	// The rejection must queue the key to be fetched again.
	if err := f.handleFailures(); err != nil || len(f.repairs.toFetch) != 1 {
		t.Errorf("after handleFailures(), %d keys are queued for refetching, error = %v, want 1 and no error",
			len(f.repairs.toFetch), err)
	}
}
