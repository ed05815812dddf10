package optimistic

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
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

// The work before a script runs, in the steps of command.Limits.
const (
	compileSteps  = 4 // to compile one byte of its source
	argumentSteps = 4 // to pass one key or argument to Lua
)

// runScript executes EVAL script numkeys [key...] [arg...] or one of its relatives, such as FCALL. The
// script begins in the database of its keys.
func (ws *workspace) runScript(w *resp.Writer, cmd request.Command) error {
	if err := ws.source.admit(cmd); err != nil {
		return err
	}
	e := ws.runner
	args := cmd.Args
	db, keys, invalid := countScriptKeys(args)
	var s *script.Script
	var err error
	switch {
	case cmd.Spec.Has(command.CallsFunction):
		// As in Redis, a missing function is reported before a wrong number of keys.
		s, err = e.Functions.Find(e.Ctx, args[1])
		if errors.Is(invalid, request.ErrNotInteger) {
			invalid = errBadKeyNumber
		}
	case invalid != nil:
	case cmd.Spec.Has(command.ScriptByDigest):
		// The script is looked up only now, because an EVAL earlier in the pipeline may have loaded it.
		s = e.Scripts.Find(args[1])
		if s != nil {
			break
		}
		source, found, findErr := e.Host.FindScript(e.Ctx, args[1], ws.caller.Now)
		if findErr != nil {
			return findErr
		}
		if !found {
			return ws.answerUnknownScript(w)
		}
		s, err = ws.compile(source)
	default:
		s, err = ws.compile(args[1])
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
	if cmd.Spec.Has(command.ScriptBySource) {
		ws.job.statistics.script = s.Digest()
	}
	outerDatabase := ws.Database
	ws.Database = db
	ws.inScript = true
	ws.time = time.Time{}
	if keys > 0 {
		ws.firstScriptKey = args[3]
	}
	ws.readOnly = readOnly || s.Flags().NoWrites
	ws.allowOOM = s.Flags().AllowOOM
	ws.mayWrite = ws.mayWrite || (!ws.readOnly && ws.userMayWrite())
	err = ws.supervisor.runLua(w, s, in, cmd)
	// The next command of a transaction must not inherit the state of the script.
	ws.Database = outerDatabase
	ws.inScript = false
	ws.firstScriptKey = nil
	ws.scriptBegan = time.Time{}
	ws.readOnly = false
	ws.allowOOM = false
	return err
}

// compile returns the script with this source from the cache, or compiles it.
func (ws *workspace) compile(source []byte) (*script.Script, error) {
	if s := ws.runner.Scripts.FindSource(source); s != nil {
		return s, nil
	}
	if ws.supervisor.beforeSideEffect() != nil || !ws.supervisor.MayContinue(compileSteps*len(source)) {
		return nil, ws.abortErr
	}
	s, err := ws.runner.Scripts.Load(string(source))
	if err != nil {
		return nil, request.ScriptError(err)
	}
	return s, nil
}

// countScriptKeys parses the argument numkeys of EVAL and its relatives. keys is 0 after an error. db is the
// database in which the script begins if it has no keys.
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
	switch {
	case !flags.Declared:
		return nil
	case readOnly && !flags.NoWrites:
		return errWritesInReadOnly
	case !flags.NoWrites && !flags.AllowOOM && ws.source.overMemoryLimit(command.KeyList{}):
		return ws.runner.OutOfMemory()
	case flags.NoCluster && ws.caller.RedisCluster:
		return errNoClusterFlag
	}
	return nil
}

// answerUnknownScript answers an EVALSHA of a script that this node does not know. After NOSCRIPT, the client
// sends EVAL as a new request. But this EVALSHA may be a retry, whose first attempt an earlier leader has
// executed. So NOSCRIPT is a valid reply only if the partition has not executed the request. Otherwise the script
// would run twice.
func (ws *workspace) answerUnknownScript(w *resp.Writer) error {
	j := ws.job
	if j.session != nil && j.sessionPartition == nil && j.request.Form == request.Single { // see keyless.go
		return ws.runner.answerFromAnyPartition(j, request.ErrNoScript)
	}
	w.Error(request.ErrNoScript)
	ws.mustConfirm = j.session != nil
	ws.mayWrite = true
	return nil
}
