package optimistic

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/inplace"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

var (
	errManyScriptKeys   = resp.Err("Number of keys can't be greater than number of args")
	errNegativeKeys     = resp.Err("Number of keys can't be negative")
	errBadKeyNumber     = resp.Err("Bad number of keys provided")
	errWritesInReadOnly = resp.Err("Can not execute a script with write flag using *_ro command.")
	errNoClusterFlag    = resp.Err("Can not run script on cluster, 'no-cluster' flag is set.")
)

// compileSteps is the work of compiling one byte of a script.
const compileSteps = 4

// runScript executes EVAL script numkeys [key...] [arg...] or one of its relatives, such as FCALL. The
// script begins in the database of its keys.
func (ws *workspace) runScript(w *resp.Writer, cmd request.Command) error {
	e, args := ws.runner, cmd.Args
	function := ""
	db, keys, invalid := countScriptKeys(args)
	var s *script.Script
	var err error
	switch {
	case strings.HasPrefix(cmd.Spec.Name, "fcall"): // the first error is that of a missing function
		if ws.direct != nil && ws.direct.tables.HoldsLocks() { // Find may compile a library
			return ws.direct.fail(inplace.ErrUnsuitable)
		}
		s, err = e.Functions.Find(e.Ctx, args[1])
		if err == nil {
			function = s.Digest()
		}
		if errors.Is(invalid, request.ErrNotInteger) {
			invalid = errBadKeyNumber
		}
	case invalid != nil:
	case strings.HasPrefix(cmd.Spec.Name, "evalsha"):
		// It is looked up only now, because an EVAL earlier in the pipeline may have loaded it.
		s = e.Scripts.Find(args[1])
		if s == nil {
			return ws.answerUnknownScript(w)
		}
	case ws.direct != nil: // a job compiles a new script
		if len(args[1]) <= inPlaceBytes {
			s = e.Scripts.FindSource(args[1])
		}
		if s == nil {
			return ws.direct.fail(inplace.ErrUnsuitable)
		}
	default:
		s = e.Scripts.FindSource(args[1])
		if s == nil && !ws.MayContinue(compileSteps*len(args[1])) {
			return ws.abortErr
		}
		if s == nil {
			s, err = e.Scripts.Load(string(args[1]))
		}
		if err != nil {
			err = request.ScriptError(err)
		}
	}
	if err := cmp.Or(err, invalid); err != nil {
		return err
	}
	readOnly := cmd.Spec.Flags&command.FlagReadOnly != 0
	if err := ws.checkScriptFlags(s.Flags(), readOnly); err != nil {
		return err
	}

	in := ws.scriptInput
	ws.scriptKeys = slices.Grow(ws.scriptKeys[:0], keys)[:keys]
	defer clear(ws.scriptKeys)
	in.Keys = ws.scriptKeys
	in.Args = args[3+keys:]
	for i := range in.Keys {
		db, in.Keys[i] = database.Split(args[3+i])
	}
	if ws.caller.RedisCluster {
		ws.keepsSlot = s.Flags().Declared && !s.Flags().AllowCrossSlot
		ws.slot = request.OneSlot{}
		if err := ws.slot.Add(cmd); err != nil {
			return err
		}
	}
	outerDatabase := ws.Database
	ws.Database = db
	ws.inScript = true
	ws.readOnly = readOnly || s.Flags().NoWrites
	ws.allowOOM = s.Flags().AllowOOM
	ws.mayWrite = ws.mayWrite || !ws.readOnly && ws.userMayWrite()
	if ws.direct != nil {
		err = ws.direct.runLua(w, s, in)
	} else {
		ws.scriptRun.Function, ws.scriptRun.Command = function, args
		err = ws.runLua(w, s, in)
	}
	// A transaction goes on with its own state.
	ws.Database = outerDatabase
	ws.inScript = false
	ws.readOnly = false
	ws.allowOOM = false
	return err
}

// countScriptKeys returns the number of keys of EVAL and its relatives, 0 after an error, and the
// database in which the script begins if it has none.
func countScriptKeys(args [][]byte) (db, keys int, err error) {
	db, number := database.Split(args[2]) // see request.Keyspace.StoreKeys
	n, ok := resp.ParseInt(number)
	switch {
	case !ok || db >= database.Count:
		return 0, 0, request.ErrNotInteger
	case n > int64(len(args)-3):
		return db, 0, errManyScriptKeys
	case n < 0:
		return db, 0, errNegativeKeys
	}
	return db, int(n), nil
}

// checkScriptFlags returns an error if the flags in a script's first line do not allow this call.
func (ws *workspace) checkScriptFlags(flags script.Flags, readOnly bool) error {
	e := ws.runner
	switch {
	case !flags.Declared:
		return nil
	case readOnly && !flags.NoWrites:
		return errWritesInReadOnly
	case !flags.NoWrites && !flags.AllowOOM && ws.direct == nil && e.Node.OverMemoryLimitIn(ws.partition):
		return request.ErrOutOfMemory
	case flags.NoCluster && ws.caller.RedisCluster:
		return errNoClusterFlag
	}
	return nil
}

// answerUnknownScript answers an EVALSHA of a script that this node does not know. The client sends
// EVAL next. If the request can be a repetition, another leader may have executed it before it failed.
// So NOSCRIPT is only valid if the partition has not executed it: otherwise the script would run twice.
func (ws *workspace) answerUnknownScript(w *resp.Writer) error {
	j := ws.job
	keyless := j.partition == nil && j.slot == request.NoSlot
	if j.session != nil && keyless && ws.runner.Node.Clustered() && j.request.Form == request.Single {
		return ws.runner.answerFromAnyPartition(j, request.ErrNoScript)
	}
	w.Error(request.ErrNoScript)
	ws.mustConfirm = j.session != nil
	ws.mayWrite = true
	return nil
}

// runLua runs a script once. A script that fails keeps its earlier writes, as in Redis. A script that
// is killed does not.
func (ws *workspace) runLua(w *resp.Writer, s *script.Script, in script.Input) error {
	e, m := ws.runner, &ws.memory
	run, control := &ws.scriptRun, &ws.scriptRun.Control
	run.Account = &m.account
	e.Running.begin(run)
	m.control = control
	m.before = m.bytes
	m.largest = 0
	defer func() { m.control = nil }()
	for _, arg := range in.Args {
		m.noteValue(len(arg))
	}

	in.Seed = ws.keyless.seed(ws.job)
	in.Control = control
	err := e.Scripts.Run(w, s, in)
	e.Running.end(run)

	stop, stopped := err.(*script.StopError)
	switch {
	case errors.Is(err, request.ErrShutdown), request.LacksBuffers(err), endsAttempt(err):
		return stop.Cause
	case stopped:
		return errEnded
	case control.Cause() == nil:
		return nil
	case endsAttempt(control.Cause()):
		return control.Cause()
	}
	return resp.Errorf("ERR", "%s", control.Cause())
}

// newScriptInput returns the part of a script's input that is the same for all scripts of a workspace.
func (ws *workspace) newScriptInput() script.Input {
	scripts := ws.runner.Running
	return script.Input{
		Call: ws.callFromScript, Allowed: ws.allowed, Budget: &ws.memory, Elsewhere: ws.memory.outsideLua,
		Log: scripts.log,
		Elapsed: func() time.Duration {
			ws.keyless.noteVaryingInput(ws)
			return scripts.elapsed()
		},
		Stopped: func() error { return scripts.whyStop(ws, ws.scriptRun.Since) },
	}
}
