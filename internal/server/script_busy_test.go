//go:build integration || long

package server_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// reportedEngine wraps the engine, which executes commands, so that the test can set the result of
// ScriptOverdue. A script is overdue once it has run for so long that other commands receive a BUSY
// error. In a cluster, a server learns about overdue scripts on other nodes only from delayed
// reports, which this type simulates.
type reportedEngine struct {
	request.Engine
	overdue atomic.Bool
}

func (e *reportedEngine) ScriptOverdue(bool) bool { return e.overdue.Load() }

// Reports of overdue scripts arrive late. A client that has just received the reply to its own
// script must not get BUSY because of a stale report about that script.
func TestBusy_ClearsOnceTheClientsOwnScriptHasReplied(t *testing.T) {
	reported := new(reportedEngine)
	h := harness.New(t, harness.Options{Server: func(o *server.Options) {
		newEngine := o.NewEngine
		o.NewEngine = func(env request.Environment) request.Engine {
			reported.Engine = newEngine(env)
			return reported
		}
	}})
	// Open the server's TCP port and connect two clients. The runner starts an endless script with
	// a PING pipelined behind it.
	listen(h, "streams")
	runner := dialRESP(h)
	other := dialRESP(h)
	runner.SendAll(`EVAL "while true do end" 0`, "PING")
	h.AwaitScripts(1)
	// Report the running script as overdue, and never withdraw the report. The other client must
	// get BUSY ("..." matches any suffix), and then kills the script.
	reported.overdue.Store(true)
	other.Pipelined(func(p *resptest.Pipeline) {
		p.Want("-BUSY...", "PING")
		p.Want("+OK", "SCRIPT KILL")
	})
	// The runner receives its script's error. Its PING must succeed even though the report is still
	// set.
	runner.WantNext("-ERR...", "+PONG")
	h.Clock.Advance(time.Second) // by now, the report must be about a different script
	runner.Want("-BUSY...", "PING")
}
