package optimistic

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// This file implements EVAL, EVALSHA and FCALL up to the point where Lua takes over. It finds or
// compiles the script, validates the keys and flags, and sets up the workspace in which the
// script's commands run. The script's calls are handled in workspace_commands.go, and
// script_control.go decides when to abort it.

var (
	errManyScriptKeys   = resp.Err("Number of keys can't be greater than number of args")
	errNegativeKeys     = resp.Err("Number of keys can't be negative")
	errBadKeyNumber     = resp.Err("Bad number of keys provided")
	errWritesInReadOnly = resp.Err("Can not execute a script with write flag using *_ro command.")
	errNoClusterFlag    = resp.Err("Can not run script on cluster, 'no-cluster' flag is set.")
)

// These constants estimate the work that precedes a script's execution. They are measured in steps,
// the unit of work that command.Limits uses.
const (
	compileSteps  = 4 // per byte of source code
	argumentSteps = 4 // per key or argument passed to Lua
)

// maxShortSource is the length of a script that compiles in about ten microseconds.
const maxShortSource = 256

// runScript executes "EVAL script numkeys [key...] [arg...]" or a related command, such as EVALSHA
// or FCALL. The keys in cmd are in their stored form, which includes a database prefix. The script
// starts out in that database, and sees the keys without the prefix.
func (ws *workspace) runScript(w *resp.Writer, cmd *request.Command) error {
	if err := ws.source.admit(cmd); err != nil {
		return err
	}
	e := ws.runner
	args := cmd.Args
	db, numKeys, numKeysErr := countScriptKeys(args)
	var s *script.Script
	var err error
	switch {
	case cmd.Spec.Has(command.CallsFunction):
		// As in Redis, a missing function takes precedence over an invalid number of keys.
		s, err = e.Functions.Find(e.Ctx, args[1])
		if errors.Is(numKeysErr, request.ErrNotInteger) {
			numKeysErr = errBadKeyNumber
		}
	case numKeysErr != nil:
	case cmd.Spec.Has(command.ScriptByDigest):
		// Look up the script only now, because an EVAL earlier in the client's pipeline may have
		// loaded it.
		s = e.Scripts.Find(args[1])
		if s != nil {
			break
		}
		source, found, findErr := e.Host.FindScript(e.Ctx, args[1], ws.caller.Now)
		if findErr != nil {
			return findErr
		}
		if !found {
			return ws.replyUnknownScript(w)
		}
		s, err = ws.compile(source)
	default:
		s, err = ws.compile(args[1])
	}
	if err := cmp.Or(err, numKeysErr); err != nil {
		return err
	}
	readOnly := cmd.Spec.Flags&command.FlagReadOnly != 0
	if err := ws.checkScriptFlags(s.Flags(), readOnly); err != nil {
		return err
	}

	if ws.caller.RedisCluster {
		ws.slotPerScript = s.Flags().Declared && !s.Flags().AllowCrossSlot
		ws.slot = request.OneSlot{}
		if err := ws.slot.Add(*cmd); err != nil {
			return err
		}
	}
	if cmd.Spec.Has(command.ScriptBySource) {
		ws.job.statistics.script = s.Digest()
	}
	in := &ws.scriptInput
	in.Keys = slices.Grow(in.Keys[:0], numKeys)[:numKeys]
	// The keys begin at args[3], after the command name, the script and numkeys.
	in.Args = args[3+numKeys:]
	for i := range in.Keys {
		db, in.Keys[i] = database.Split(args[3+i])
	}
	outerDatabase := ws.Database
	ws.Database = db
	ws.inScript = true
	ws.time = time.Time{}
	if numKeys > 0 {
		ws.firstScriptKey = args[3]
	}
	ws.readOnly = readOnly || s.Flags().NoWrites
	ws.allowOOM = s.Flags().AllowOOM
	ws.mayWrite = ws.mayWrite || (!ws.readOnly && ws.userMayWrite())
	err = ws.supervisor.runLua(w, s, cmd)
	// Reset the script's state, so that the next command in a transaction does not inherit it.
	clear(in.Keys)
	in.Args = nil
	ws.Database = outerDatabase
	ws.inScript = false
	ws.firstScriptKey = nil
	ws.scriptBegan = time.Time{}
	ws.readOnly = false
	ws.allowOOM = false
	return err
}

// compile returns the compiled script for source, from the cache if possible.
func (ws *workspace) compile(source []byte) (*script.Script, error) {
	if s := ws.runner.Scripts.FindSource(source); s != nil {
		return s, nil
	}
	// An in-place attempt, which has a quota, may compile a short script.
	steps, quota := compileSteps*len(source), ws.scriptInput.Quota
	paid := quota != nil && len(source) <= maxShortSource && quota.Charge(steps)
	if !paid && (ws.supervisor.beforeSideEffect() != nil || !ws.supervisor.MayContinue(steps)) {
		return nil, ws.abortErr
	}
	s, err := ws.runner.Scripts.LoadWithin(string(source), ws.scriptInput.Budget)
	if errors.Is(err, errShort) {
		return nil, errShort
	}
	if err != nil {
		return nil, request.ScriptError(err)
	}
	return s, nil
}

// countScriptKeys parses the numkeys argument of EVAL and related commands. It returns the number
// of keys, which is 0 on error, and the database in which the script starts if it has no keys.
func countScriptKeys(args [][]byte) (db, keys int, err error) {
	db, number := database.Split(args[2]) // see request.Keyspace.StoreKeys
	n, ok := resp.ParseInt(number)
	switch {
	case !ok || db >= database.Max:
		return 0, 0, request.ErrNotInteger
	case n > int64(len(args)-3):
		return db, 0, errManyScriptKeys
	case n < 0:
		return db, 0, errNegativeKeys
	}
	return db, int(n), nil
}

// checkScriptFlags returns an error if the flags in the script's "#!lua" line do not allow this
// call. readOnly is set for the _RO variants of the commands.
func (ws *workspace) checkScriptFlags(flags script.Flags, readOnly bool) error {
	switch {
	case !flags.Declared:
		return nil
	case readOnly && !flags.NoWrites:
		return errWritesInReadOnly
	case !flags.NoWrites && !flags.AllowOOM && ws.source.overMemoryLimit(command.KeyList{}):
		return ws.outOfMemory()
	case flags.NoCluster && ws.caller.RedisCluster:
		return errNoClusterFlag
	}
	return nil
}

// replyUnknownScript replies to an EVALSHA whose script this node does not have. A client reacts to
// NOSCRIPT by sending EVAL as a new request. However, this EVALSHA may be a retry of a request that
// a previous leader has already executed, in which case the script would run twice. NOSCRIPT may
// therefore be returned only after confirming that the partition has not executed the request.
func (ws *workspace) replyUnknownScript(w *resp.Writer) error {
	j := ws.job
	if j.session != nil && j.sessionPartition == nil && j.request.Form == request.Single { // see keyless.go
		return ws.runner.replyFromAnyPartition(j, request.ErrNoScript)
	}
	w.Error(request.ErrNoScript)
	if j.request.Form == request.Single { // in a transaction, the other commands still run
		j.statistics.reason = wire.MissingScript
	}
	ws.mustConfirm = j.session != nil
	ws.mayWrite = true
	return nil
}
