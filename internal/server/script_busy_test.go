//go:build integration || long

package server

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
)

// reportedEngine knows of overdue scripts only by reports, as a client port does of those on other nodes.
type reportedEngine struct {
	testEngine
	overdue atomic.Bool
}

func (e *reportedEngine) ScriptOverdue(bool) bool { return e.overdue.Load() }

func TestBusy_EndsForAClientWithTheReplyToItsScript(t *testing.T) {
	reported := new(reportedEngine)
	h := newHarness(t, harnessOptions{server: func(o *Options) {
		plain := o.NewEngine
		o.NewEngine = func(env request.Environment) request.Engine {
			reported.testEngine = plain(env).(testEngine)
			return reported
		}
	}})
	h.listen("streams")
	runner := h.talker(t)
	other := h.talker(t)
	runner.say("EVAL \"while true do end\" 0\r\nPING\r\n")
	h.await("the script runs", func() bool { return reported.Running.Len() == 1 })
	reported.overdue.Store(true)
	other.asks("PING\r\nSCRIPT KILL\r\n", "-BUSY", "+OK")
	runner.hears("-ERR", "+PONG")
	h.clock.Advance(time.Second) // by now, the report is about another script
	runner.asks("PING\r\n", "-BUSY")
}
