package redis

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// transaction is what a connection has sent since MULTI, and the keys that it watches.
//
//	WATCH stock        version 7 is noted
//	GET stock          executed immediately
//	MULTI
//	DECR stock         QUEUED, after the checks that do not depend on the data
//	EXEC               one Request: is stock still at version 7?, DECR stock
//
// The backend executes the Request. Commands that need no data, such as PING and CLIENT SETNAME, are
// executed here afterwards, and their replies are put into their places.
type transaction struct {
	open     bool
	broken   bool // a command was refused, so EXEC will execute nothing
	lost     bool // the watched keys have another leader, so EXEC will answer nil
	database int  // of the connection at MULTI. It has that one again if nothing is executed
	bytes    int  // memory of the queued commands and of the watched keys

	queue    []request.Command
	buffers  *transactionBuffers
	keyless  int  // number of commands in the queue that need no data
	stateful bool // one of them reads or changes the state of the connection or the server, other than the database

	watched []request.Check
	// watchedBy has the partitions at the time of the first WATCH.
	watchedBy *ring.Table
	// watchedIn has the partitions of the watched keys in that table, each once.
	watchedIn []int
}

// transactionBuffers is the memory of a transaction. Allocating it each time would take half of the time.
type transactionBuffers struct {
	arena request.Arena
	queue []request.Command
}

var transactionPool = sync.Pool{New: func() any { return new(transactionBuffers) }}

const (
	maxQueuedCommands = 1 << 16
	maxWatchedKeys    = 1 << 16
	argOverhead       = 32 // memory of an argument beside its bytes
	// keepTransactionBytes is the size of the commands above which the buffers are not used again.
	keepTransactionBytes = 8 << 10
)

var (
	errExecWithoutMulti    = resp.Err("EXEC without MULTI")
	errDiscardWithoutMulti = resp.Err("DISCARD without MULTI")
	errNestedMulti         = resp.Err("MULTI calls can not be nested")
	errWatchInMulti        = resp.Err("WATCH inside MULTI is not allowed")
	errExecAbort           = resp.NewError("EXECABORT", "Transaction discarded because of previous errors.")
	errTransactionTooLarge = resp.Err("the transaction is too large: see max-query-bytes")
	errTooManyWatched      = resp.Errf("too many watched keys: a connection may have %d", maxWatchedKeys)
)

// memoryOf returns the memory of a copy of arguments, in bytes.
func memoryOf(args [][]byte) (size int) {
	for _, arg := range args {
		size += len(arg) + argOverhead
	}
	return size
}

// affectsConnection reports whether the commands after EXEC must wait for its reply, because they depend on
// whether it is executed. database is the one that its last SELECT has chosen.
func (t *transaction) affectsConnection(database int) bool {
	return t.stateful || database != t.database
}

// reset ends the transaction. The watched keys are forgotten with it.
func (t *transaction) reset() { *t = transaction{} }

// recycle is reset for a transaction whose commands are no longer needed.
func (t *transaction) recycle() {
	if b := t.buffers; b != nil && t.bytes <= keepTransactionBytes {
		b.arena.Reset()
		clear(t.queue)
		b.queue = t.queue[:0]
		transactionPool.Put(b)
	}
	t.reset()
}

// dropTransaction ends the transaction without executing it.
func (s *frontEnd) dropTransaction() {
	s.selectDatabase(s.transaction.database)
	s.transaction.reset()
}

// queueCommand queues a command after MULTI. err is the error of its name or arity.
func (s *frontEnd) queueCommand(spec *command.Spec, args [][]byte, err error) {
	t := &s.transaction
	if s.conn.Queue.Open >= maxPendingReplies {
		s.postpone(args)
		return
	}
	if err == nil {
		err = s.addToTransaction(spec, args)
	}
	if err != nil && len(t.watched) > 0 && redirects(request.RESPError(err).Code) {
		t.lost = true // it counts as queued, because EXEC will answer nil
		err = nil
	}
	if err != nil {
		t.broken = true
		noteDenied(s, err, spec)
		s.replyError(spec, err)
		return
	}
	if spec.Tag == command.TagSelect {
		if db, err := parseSelect(s, args); err == nil {
			s.selectDatabase(db) // for the keys of the next commands
		}
	}
	s.writer().Simple("QUEUED")
}

func (s *frontEnd) addToTransaction(spec *command.Spec, args [][]byte) error {
	t := &s.transaction
	if s.mayRefuse() {
		if err := s.refuse(spec); err != nil {
			return err
		}
	}
	if spec.Role != command.RoleOnData {
		r := s.newRequest(request.Queued)
		if err := r.Check(spec, args, s.settings().MaxValueBytes); err != nil {
			return err
		}
	} else if err := s.admitQueued(spec, args); err != nil {
		return err
	}
	size := memoryOf(args)
	switch {
	case spec.IsSearch():
		return request.ErrSearchInMulti
	case spec.Role == command.RoleRefused:
		return request.ErrNotInMulti
	case t.bytes+size > int(s.settings().MaxQueryBytes), len(t.queue) == maxQueuedCommands:
		return errTransactionTooLarge
	}
	t.bytes += size
	t.keyless += boolToInt(spec.Role != command.RoleOnData)
	isStateless := spec.Role == command.RoleOnData || (spec.Role == command.RoleAnywhere && isImmediate(spec))
	t.stateful = t.stateful || !isStateless
	t.enqueue(spec, args)
	return nil
}

// admitQueued lets the backend check a command that is about to be queued. It borrows the Request of
// admitCommand, so that a pipeline need not make one for each command.
func (s *frontEnd) admitQueued(spec *command.Spec, args [][]byte) error {
	conn := s.conn
	r := &conn.Request
	if !conn.RequestReusable {
		s.newRequest(request.Single).Commands = conn.Command[:]
		conn.RequestReusable = true
	}
	conn.Command[0] = request.Command{Spec: spec, Args: args}
	r.Form = request.Queued
	err := conn.Admit(r, false)
	r.Form = request.Single
	return err
}

// enqueue appends a copy of a command to the queue.
func (t *transaction) enqueue(spec *command.Spec, args [][]byte) {
	if t.buffers == nil {
		t.buffers = transactionPool.Get().(*transactionBuffers)
		t.queue = t.buffers.queue
	}
	args = t.buffers.arena.CopyArgs(args)
	t.queue = append(t.queue, request.Command{Spec: spec, Args: args})
}

func handleMulti(s *frontEnd, cmd call) {
	if s.transaction.open {
		s.out.Error(errNestedMulti)
		return
	}
	s.transaction.open = true
	s.transaction.database = s.Database
	s.writer().OK()
	if w := s.conn.Queue.Tail; w != nil {
		w.Reply.Waited = true // its time is that of the earlier requests
		s.annotate(w, cmd.spec)
	}
}

func handleDiscard(s *frontEnd, _ call) {
	if !s.transaction.open {
		s.out.Error(errDiscardWithoutMulti)
		return
	}
	s.dropTransaction()
	s.out.OK()
}

func handleExec(s *frontEnd, cmd call) {
	t := &s.transaction
	switch {
	case !t.open:
		s.out.Error(errExecWithoutMulti)
		return
	case t.broken:
		s.dropTransaction()
		s.replyInOrder(cmd.spec, func(int) { s.out.Error(errExecAbort) })
		return
	case t.lost || watchedKeysMoved(s):
		s.dropTransaction()
		s.out.NullArray()
		return
	}
	s.conn.Memory.Request = t.cost() // a pending reply keeps this charge after the transaction has ended

	r := s.newRequest(request.Transaction)
	r.Database = t.database
	r.Checks = t.watched
	r.Commands = t.queue
	var here []bool // for each command, whether this session executes it
	var err error
	if t.keyless > 0 {
		r.Commands, here, err = t.divide(r, s.settings().MaxValueBytes)
	}
	if err == nil {
		err = s.conn.Admit(r, false) // rights, memory and leader may have changed since the commands were queued
	}
	if err != nil && s.hasPending() { // the error comes after the earlier replies
		s.retrySoon(cmd.args)
		return
	}
	if err != nil {
		noteDenied(s, err, cmd.spec)
		refuseExec(s, err)
		return
	}

	var finish func(start int)
	t.stateful = t.affectsConnection(s.Database)
	if here != nil || len(t.watched) > 0 {
		ended := new(*t)
		finish = func(start int) { finishExec(s, ended, here, start) }
	}
	if len(r.Commands)+len(r.Checks) == 0 {
		t.reset()
		s.replyInOrder(cmd.spec, func(start int) {
			s.out.Array(0)
			if finish != nil {
				finish(start)
			}
		})
		return
	}
	submitExec(s, cmd.spec, cmd.args, finish)
}

// replyInOrder calls write as soon as the earlier replies are in the output. start is the length of the output.
func (s *frontEnd) replyInOrder(spec *command.Spec, write func(start int)) {
	if s.hasPending() {
		s.enqueueDone(spec, nil, write)
	} else {
		write(len(s.out.Buf))
	}
}

// submitExec executes the admitted Request of the transaction, and ends the transaction.
func submitExec(s *frontEnd, spec *command.Spec, args [][]byte, finish func(start int)) {
	queued := s.transaction
	s.transaction.reset() // finish may execute commands
	s.submit(spec, args, finish)
	switch {
	case s.conn.Postponed: // EXEC is repeated
		s.transaction = queued
		return
	case s.hasPending() && queued.stateful:
		s.conn.Barrier = true // until finishExec, which executes the other commands
	case s.hasPending() && s.conn.Backend != s.conn.Proxy:
		s.stopUntil(s.conn.Queue.Tail, nil)
	}
	if queued.keyless == 0 {
		queued.recycle()
	}
}

// divide returns the commands for the backend, and marks those that the session executes. It checks the
// rights for these again.
func (t *transaction) divide(
	r *request.Request, maxValue int64,
) (onData []request.Command, here []bool, err error) {
	// A command about all keys needs the database that an earlier SELECT has chosen.
	needsSelect := slices.ContainsFunc(t.queue, func(c request.Command) bool {
		return c.Spec.Kind == command.KindServer && c.Spec.Role == command.RoleOnData
	})
	here = make([]bool, len(t.queue))
	for i, c := range t.queue {
		if c.Spec.Role == command.RoleOnData || (needsSelect && c.Spec.Tag == command.TagSelect) {
			onData = append(onData, c)
			continue
		}
		if err := r.Check(c.Spec, c.Args, maxValue); err != nil {
			return nil, nil, err
		}
		here[i] = true
	}
	return onData, here, nil
}

// refuseExec ends a transaction that was not admitted.
func refuseExec(s *frontEnd, err error) {
	refusal := request.RESPError(err)
	watched := len(s.transaction.watched) > 0
	s.dropTransaction()
	switch {
	case redirects(refusal.Code) && watched:
		s.out.NullArray()
	case redirects(refusal.Code), refusal.Code == request.ErrCrossSlot.Code:
		s.out.Error(refusal)
	default:
		s.out.Error(request.Aborted(refusal))
	}
}
