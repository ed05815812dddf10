package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/script"
)

// scripts runs the scripts of all sessions, and other jobs that need copies of their keys (jobs.go).
type scripts struct {
	srv    *Server
	engine *script.Engine
	// slots bounds how many lanes run at once. Each slot has the tables of one lane; nil: not made yet.
	slots       chan *scriptData
	lanes       [lanes]lane
	next        atomic.Uint64 // the lane of the next job without keys
	patience    atomic.Int64  // scriptPatience; tests change it
	strictUntil atomic.Int64  // unix ns; until then shortPatience applies
	starved     atomic.Int32  // lanes that wait for a slot
	overdue     atomic.Int32  // scripts that have exceeded the setting busy-reply-threshold
	holding     chan struct{} // has an element while a job makes other writes wait: see script_hold.go
	holdFor     time.Duration

	mu      sync.Mutex
	running map[*script.Control]*scriptRun // guarded by mu
	stopped bool                           // guarded by mu
}

// scriptRun describes a script or function that is running.
type scriptRun struct {
	since    time.Time
	function string          // "": a script
	alarm    *time.Timer     // for busy-reply-threshold; may be nil
	account  *budget.Account // of its memory
	command  [][]byte        // with which the client has called it
}

const (
	// scriptTries is how often a script runs when other clients keep changing its keys.
	scriptTries = 1000
	// killAfter is how long a script in a cluster has run before SCRIPT KILL ends it. That command reaches all nodes, and most have only harmless scripts.
	killAfter = 100 * time.Millisecond
)

var (
	errScriptConflict   = &resp.Error{Code: "TRYAGAIN", Text: "other clients change the script's keys too often"}
	errNoScript         = &resp.Error{Code: "NOSCRIPT", Text: "No matching script. Please use EVAL."}
	errManyScriptKeys   = &resp.Error{Code: "ERR", Text: "Number of keys can't be greater than number of args"}
	errNegativeKeys     = &resp.Error{Code: "ERR", Text: "Number of keys can't be negative"}
	errBadKeyNumber     = &resp.Error{Code: "ERR", Text: "Bad number of keys provided"}
	errWritesInReadOnly = &resp.Error{Code: "ERR", Text: "Can not execute a script with write flag using *_ro command."}
	errNoClusterFlag    = &resp.Error{Code: "ERR", Text: "Can not run script on cluster, 'no-cluster' flag is set."}
	errBusyScript       = &resp.Error{Code: "BUSY", Text: "a script has been running for too long, and this command has to wait for it. SCRIPT KILL or FUNCTION KILL ends it."}
	errNotBusy          = &resp.Error{Code: "NOTBUSY", Text: "No scripts in execution right now."}
)

func newScripts(s *Server) *scripts {
	n := max(4, 2*runtime.GOMAXPROCS(0))
	x := &scripts{
		srv: s, slots: make(chan *scriptData, n), running: map[*script.Control]*scriptRun{},
		holding: make(chan struct{}, 1), holdFor: longestHold,
		engine: script.New(s.engineOptions(n)),
	}
	x.patience.Store(int64(scriptPatience))
	for range n {
		x.slots <- nil
	}
	context.AfterFunc(s.ctx, x.stop)
	return x
}

// take waits for a slot. It returns nil if the server stops.
func (x *scripts) take(ctx context.Context) *scriptData {
	if len(x.slots) == 0 {
		x.starved.Add(1)
		defer x.starved.Add(-1)
	}
	select {
	case d := <-x.slots:
		if d == nil {
			d = newScriptData(x.srv)
		}
		return d
	case <-ctx.Done():
		return nil
	}
}

func (x *scripts) release(d *scriptData) {
	d.releaseWrites()
	d.forget()
	d.taken = nil
	x.slots <- d
}

// close frees the tables. No script may run.
func (x *scripts) close() {
	for range cap(x.slots) {
		if d := <-x.slots; d != nil {
			d.copies.Close()
		}
	}
}

// stop ends all scripts, also later ones.
func (x *scripts) stop() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.stopped = true
	for c := range x.running {
		c.Stop(errShutdown)
	}
}

// longest returns the function, or the script, that has run for the longest time; nil: none is running.
func (x *scripts) longest(function bool) *scriptRun {
	x.mu.Lock()
	defer x.mu.Unlock()
	if c := x.oldest(function); c != nil {
		return x.running[c]
	}
	return nil
}

// oldest is longest for a caller that holds mu. It returns the control of the run.
func (x *scripts) oldest(function bool) (found *script.Control) {
	for c, run := range x.running {
		if (run.function != "") == function && (found == nil || run.since.Before(x.running[found].since)) {
			found = c
		}
	}
	return found
}

// kill ends the function, or the script, that has run for the longest time.
func (x *scripts) kill(function bool) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.oldest(function)
	if c != nil && x.srv.local.Clustered() {
		wait := killAfter - time.Since(x.running[c].since)
		x.mu.Unlock()
		time.Sleep(wait)
		x.mu.Lock()
	}
	switch {
	case x.running[c] != nil:
	case x.overdue.Load() > 0:
		return errBusyScript // the other command ends it
	default:
		return errNotBusy
	}
	cause := script.ErrKilled
	if function {
		cause = script.ErrFunctionKilled
	}
	if err := c.Kill(cause); err != nil { // it has ended, but for its reply
		return &resp.Error{Code: "UNKILLABLE", Text: err.Error()}
	}
	return nil
}

// begin returns the control of a new run.
func (x *scripts) begin(run *scriptRun) *script.Control {
	c := new(script.Control)
	run.since, run.alarm = time.Now(), nil
	if ms := x.srv.live.Current().BusyAfter; ms > 0 {
		run.alarm = time.AfterFunc(time.Duration(ms)*time.Millisecond, func() { x.overdue.Add(1) })
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.running[c] = run
	if x.stopped {
		c.Stop(errShutdown)
	}
	return c
}

func (x *scripts) end(c *script.Control) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if alarm := x.running[c].alarm; alarm != nil && !alarm.Stop() {
		x.overdue.Add(-1)
	}
	delete(x.running, c)
}

// parseEval returns the run of EVAL script numkeys [key...] [arg...] or one of its relatives, such as FCALL. The script begins in the database of its
// keys.
func (x *scripts) parseEval(spec *command.Spec, args [][]byte) (execute func(context.Context, *scriptData, *job) error, err error) {
	find, run := x.load, &scriptRun{command: args}
	db, keys, invalid := countScriptKeys(args)
	switch {
	case strings.HasPrefix(spec.Name, "fcall"): // the first error is that of a missing function
		find, run.function = x.srv.functions.function, string(args[1])
		if errors.Is(invalid, errNotInteger) {
			invalid = errBadKeyNumber
		}
	case invalid != nil:
		return nil, invalid
	case strings.HasPrefix(spec.Name, "evalsha"):
		find = x.cached
	}
	in := script.Input{Keys: make([][]byte, keys), Args: args[3+keys:], Elapsed: x.elapsed, Log: x.log}
	for i := range in.Keys {
		db, in.Keys[i] = database.Split(args[3+i])
	}
	readOnly := spec.Flags&command.FlagReadOnly != 0
	return func(ctx context.Context, d *scriptData, j *job) error {
		s, err := find(ctx, args[1])
		if errors.Is(err, errNoScript) {
			return unknownScript(d, j)
		}
		if err == nil {
			err = cmp.Or(invalid, x.mayRun(s, readOnly, d.home))
		}
		if err != nil {
			return err
		}
		defer func(readOnly bool, db int) { d.readOnly, d.database, d.allowOOM = readOnly, db, false }(d.readOnly, d.database) // for the next commands of a transaction
		d.database = db
		d.readOnly = d.readOnly || readOnly || s.Flags().NoWrites
		d.allowOOM = s.Flags().AllowOOM
		d.decides = d.decides || !d.readOnly && d.mayWrite()
		return x.run(d, j, s, in, run)
	}, nil
}

// load compiles a script that is not known yet.
func (x *scripts) load(_ context.Context, source []byte) (*script.Script, error) {
	s, err := x.engine.Load(string(source))
	if err != nil {
		return nil, errEngine(err)
	}
	return s, nil
}

// cached returns the script with a digest. It is looked up when its turn comes, because an EVAL earlier in the pipeline may load it.
func (x *scripts) cached(_ context.Context, digest []byte) (*script.Script, error) {
	if s := x.engine.Find(string(digest)); s != nil {
		return s, nil
	}
	return nil, errNoScript
}

// countScriptKeys returns the number of keys of EVAL and its relatives, 0 after an error, and the database in which the script begins if it has none.
func countScriptKeys(args [][]byte) (db, keys int, err error) {
	db, number := database.Split(args[2]) // see keyspace.storeKeys
	switch n, ok := resp.ParseInt(number); {
	case !ok:
		return db, 0, errNotInteger
	case n > int64(len(args)-3):
		return db, 0, errManyScriptKeys
	case n < 0:
		return db, 0, errNegativeKeys
	default:
		return db, int(n), nil
	}
}

// mayRun returns an error if the flags of a script do not allow this call.
func (x *scripts) mayRun(s *script.Script, readOnly bool, home *node.Partition) error {
	flags := s.Flags()
	switch {
	case !flags.Declared: // a script of the old kind
		return nil
	case readOnly && !flags.NoWrites:
		return errWritesInReadOnly
	case !flags.NoWrites && !flags.AllowOOM && x.srv.node.OverMemoryLimitIn(home):
		return errOOM
	case flags.NoCluster && x.srv.local.Clustered():
		return errNoClusterFlag
	}
	return nil
}

// unknownScript answers an EVALSHA of a script that this node does not know. If the request can be a repetition, another leader may have executed it
// before it failed, so the answer is only valid if the group has not. A client sends EVAL after it, which would execute the script twice.
func unknownScript(d *scriptData, j *job) error {
	if j.session != nil && j.home == nil && d.srv.local.Clustered() { // without keys, each group could have executed it
		return d.srv.scripts.askAll(j)
	}
	j.w.Error(errNoScript)
	d.confirm, d.decides = j.session != nil, true // the client sends an EVAL, and after it everybody knows the script
	return nil
}

// askAll answers a job whose script is not known here, if one of the partitions that this node leads has executed it before.
func (x *scripts) askAll(j *job) error {
	for _, p := range x.srv.partitions {
		if !x.srv.node.Leads(p) {
			continue
		}
		grant, err := x.srv.beginRead(p)
		if err == nil && x.answerFrom(p, j) {
			return nil
		}
		if err == nil && grant.Recheck {
			err = x.srv.node.EndRead(p, grant)
		}
		if err != nil && !errors.As(err, new(*node.NotLeaderError)) {
			return err
		}
	}
	return errNoScript
}

// run executes a script once. A script that fails keeps what it has written before, as in Redis, but not a script that was killed.
func (x *scripts) run(d *scriptData, j *job, s *script.Script, in script.Input, run *scriptRun) error {
	m := &d.memory
	run.account = &m.account
	control := x.begin(run)
	defer x.end(control)
	d.inScript, m.control, m.before, m.largest = true, control, m.bytes, 0
	defer func() { d.inScript, m.control = false, nil }()
	for _, arg := range in.Args {
		m.noteValue(len(arg))
	}
	in.Seed, in.Call, in.Allowed, in.Control = rand.Int32(), d.call, d.allowed, control
	if j.session != nil && j.outer == nil && j.slot == noSlot {
		in.Seed = seedOf(*j.session)
	}
	in.Budget, in.Elsewhere = m, m.elsewhere
	in.Stopped = func() error { return x.whyStop(d, j, run.since) }
	err := x.engine.Run(j.w, s, in)
	stop, stopped := err.(*script.StopError)
	switch {
	case errors.Is(err, errShutdown), lacksBuffers(err):
		return stop.Cause
	case stopped:
		return errEnded
	case !control.BeginWrite():
		return resp.Errorf("ERR", "%s", control.Cause())
	}
	return nil
}

// seedOf returns the same seed for all attempts of a request. A script that draws its first key with
// math.random then finds the partition that remembers an earlier attempt.
func seedOf(key command.Session) int32 {
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(key.ID[8:]), key.Seq)).Int32()
}

// elapsed is the time since the start of the server, for os.clock.
func (x *scripts) elapsed() time.Duration { return x.srv.opts.Clock().Sub(x.srv.stats.StartedAt) }

// log passes the texts of redis.log to the server's log.
func (x *scripts) log(level int, text string) {
	levels := [...]slog.Level{script.LogDebug: slog.LevelDebug, script.LogVerbose: slog.LevelDebug, script.LogNotice: slog.LevelInfo, script.LogWarning: slog.LevelWarn}
	x.srv.logger.Log(context.Background(), levels[level], "a script says: "+text)
}
