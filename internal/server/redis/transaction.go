package redis

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A transaction holds the commands that a connection has queued since MULTI, and the keys that it
// is watching. For example:
//
//	WATCH stock        records that stock is at version 7
//	GET stock          executes immediately
//	MULTI
//	DECR stock         replies QUEUED, after the checks that do not depend on the data
//	EXEC               submits one Request: if stock is still at version 7, DECR stock
//
// The Request is executed by the backend, which is either the local engine or the proxy that
// forwards to other nodes. Queued commands that need no data, such as PING and CLIENT SETNAME, are
// executed afterward by the front end (the RESP protocol handler), and their replies are merged
// into the reply to EXEC at the right positions.
type transaction struct {
	open      bool
	aborted   bool // a command was rejected, so EXEC will abort
	watchLost bool // the leader of the watched keys changed, so EXEC will reply with nil
	database  int  // selected at MULTI, and restored if the transaction does not execute
	bytes     int  // memory used by the queued commands and watched keys

	queue   []request.Command
	buffers *transactionBuffers
	keyless int // number of queued commands that need no data
	// stateful is set if a queued command uses connection or server state other than the selected
	// database.
	stateful bool

	watched   []request.Check
	isWatched map[string]bool // the keys in watched
	// watchSlots is the slot-to-partition table at the time of the first WATCH.
	watchSlots *ring.Table
	// watchedPartitions lists the distinct partitions of the watched keys, according to watchSlots.
	watchedPartitions []int
}

// transactionBuffers holds the reusable memory of a transaction. It is pooled because allocating it
// would account for half of a transaction's running time.
type transactionBuffers struct {
	arena request.Arena
	queue []request.Command
}

var transactionPool = sync.Pool{New: func() any { return new(transactionBuffers) }}

const (
	argOverhead = 32 // memory used by an argument in addition to its bytes
	// maxPooledTransactionBytes is the size of the largest transaction whose buffers are returned
	// to the pool.
	maxPooledTransactionBytes = 8 << 10
)

var (
	errExecWithoutMulti    = resp.Err("EXEC without MULTI")
	errDiscardWithoutMulti = resp.Err("DISCARD without MULTI")
	errNestedMulti         = resp.Err("MULTI calls can not be nested")
	errWatchInMulti        = resp.Err("WATCH inside MULTI is not allowed")
	errExecAbort           = resp.NewError("EXECABORT", "Transaction discarded because of previous errors.")
	errTransactionTooLarge = resp.Err("the transaction is too large for max-query-bytes; nothing was executed")
)

// memoryOf returns the number of bytes needed to store a copy of args.
func memoryOf(args [][]byte) (size int) {
	for _, arg := range args {
		size += len(arg) + argOverhead
	}
	return size
}

// affectsConnection reports whether the commands after EXEC must wait for its reply, because the
// connection's state depends on whether the transaction executes. database is the database chosen
// by the transaction's last SELECT.
func (t *transaction) affectsConnection(database int) bool {
	return t.stateful || database != t.database
}

// reset clears the transaction, including its watched keys.
func (t *transaction) reset() { *t = transaction{} }

// recycle is like reset, but also returns the buffers to the pool. The queued commands must no
// longer be in use.
func (t *transaction) recycle() {
	if b := t.buffers; b != nil && t.bytes <= maxPooledTransactionBytes {
		b.arena.Reset()
		clear(t.queue)
		b.queue = t.queue[:0]
		transactionPool.Put(b)
	}
	t.reset()
}

// dropTransaction discards the transaction without executing it, and unwatches all keys. If the
// transaction was open, it restores the database that was selected at MULTI.
func (s *frontEnd) dropTransaction() {
	if s.transaction.open {
		s.selectDatabase(s.transaction.database)
	}
	s.transaction.reset()
}

// queueCommand queues a command after MULTI. err is the error from resolving the command's name and
// arity, if any.
func (s *frontEnd) queueCommand(spec *command.Spec, args [][]byte, err error) {
	t := &s.transaction
	if s.conn.Queue.Open >= maxPendingReplies {
		s.postpone(args)
		return
	}
	if err == nil && s.queuedAwaitsEvents(spec, args) {
		s.retrySoon(args)
		return
	}
	if err == nil && spec.Tag == command.TagSelect {
		if _, invalid := parseSelect(s, args); invalid == request.ErrNoDatabase {
			args = request.RejectSelect(args)
		}
	}
	if err == nil {
		err = s.addToTransaction(spec, args)
	}
	// A client that followed a redirection such as MOVED would lose its WATCH, so hide the error
	// and make EXEC report a conflict. See transaction_watch.go.
	if err != nil && len(t.watched) > 0 && redirects(request.RESPError(err).Code) {
		t.watchLost = true // reply QUEUED anyway, since EXEC will reply with nil
		err = nil
	}
	if err != nil {
		recordDenial(s, err, spec)
		s.replyError(spec, err)
		return
	}
	if spec.Tag == command.TagSelect {
		if db, err := parseSelect(s, args); err == nil {
			s.selectDatabase(db) // the keys of later commands belong to this database
		}
	}
	s.writer().Simple("QUEUED")
}

// addToTransaction runs the checks that do not depend on the data, such as permissions and size
// limits, and queues the command if it passes them.
func (s *frontEnd) addToTransaction(spec *command.Spec, args [][]byte) error {
	t := &s.transaction
	if s.needsStateCheck() {
		if err := s.checkState(spec); err != nil {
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
	case spec.Role == command.RoleRejected:
		return request.ErrNotInMulti
	case t.bytes+size > int(s.settings().MaxQueryBytes):
		return errTransactionTooLarge
	}
	t.bytes += size
	t.keyless += boolToInt(spec.Role != command.RoleOnData)
	isStateless := spec.Role == command.RoleOnData || (spec.Role == command.RoleAnywhere && isImmediate(spec))
	t.stateful = t.stateful || !isStateless
	t.enqueue(spec, args)
	return nil
}

// admitQueued asks the backend whether it would accept a command that is about to be queued,
// without executing it. It reuses the same Request as admitCommand, to avoid building a new one for
// each command in a pipeline.
func (s *frontEnd) admitQueued(spec *command.Spec, args [][]byte) error {
	conn := s.conn
	r := &conn.Request
	s.reuseRequest()
	*conn.Command() = request.Command{Spec: spec, Args: args}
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

// handleMulti executes MULTI.
func handleMulti(s *frontEnd, cmd call) {
	if s.transaction.open {
		s.out.Error(errNestedMulti)
		return
	}
	s.transaction.open = true
	s.transaction.database = s.Database
	s.writer().OK()
	if w := s.conn.Queue.Tail; w != nil {
		// The reply is queued behind earlier ones. Do not count that wait as the latency of MULTI.
		w.Reply.Waited = true
		s.annotate(w, cmd.spec)
	}
}

// handleDiscard executes DISCARD.
func handleDiscard(s *frontEnd, _ call) {
	if !s.transaction.open {
		s.out.Error(errDiscardWithoutMulti)
		return
	}
	s.dropTransaction()
	s.out.OK()
}

// handleExec executes EXEC. It submits the queued data commands and the version checks of the
// watched keys to the backend as one Request. The remaining commands run in finishExec, once the
// backend has replied.
func handleExec(s *frontEnd, cmd call) {
	t := &s.transaction
	switch {
	case !t.open:
		s.out.Error(errExecWithoutMulti)
		return
	case t.aborted:
		s.dropTransaction()
		s.replyInOrder(cmd.spec, func(int) { s.out.Error(errExecAbort) })
		return
	case t.watchLost || watchedKeysMoved(s):
		s.dropTransaction()
		s.out.NullArray()
		return
	}
	s.conn.Memory.SetRequest(t.cost()) // a pending reply holds this charge after t is reset

	r := s.newRequest(request.Transaction)
	r.Database = t.database
	r.Checks = t.watched
	r.Commands = t.queue
	var inFrontEnd []bool // for each command, whether the front end executes it
	var err error
	if t.keyless > 0 {
		r.Commands, inFrontEnd, err = t.splitQueue(r, s.settings().MaxValueBytes)
	}
	if err == nil {
		err = s.conn.Admit(r, false) // permissions, memory or the leader may have changed by now
	}
	if err != nil && s.hasPending() { // the error must follow the earlier replies
		s.retrySoon(cmd.args)
		return
	}
	if err != nil {
		recordDenial(s, err, cmd.spec)
		rejectExec(s, err)
		return
	}

	var finish func(start int)
	t.stateful = t.affectsConnection(s.Database)
	// The backend's reply needs further work. Give finishExec a copy of the transaction, because t
	// is reset before the reply arrives.
	if inFrontEnd != nil || len(t.watched) > 0 {
		saved := new(*t)
		finish = func(start int) { finishExec(s, saved, inFrontEnd, start) }
	}
	// If there is nothing to send to the backend, act as if it had returned an empty array.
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

// replyInOrder calls write once all earlier replies are in the output, passing it the output's
// length at that point.
func (s *frontEnd) replyInOrder(spec *command.Spec, write func(start int)) {
	if s.hasPending() {
		s.enqueueDone(spec, write)
	} else {
		write(len(s.out.Buf))
	}
}

// submitExec executes the transaction's Request, which the backend has already accepted, and resets
// the transaction. If finish is not nil, it is called with the offset of the backend's reply in the
// output.
func submitExec(s *frontEnd, spec *command.Spec, args [][]byte, finish func(start int)) {
	queued := s.transaction
	s.transaction.reset() // reset first, because finish may execute commands
	s.submit(spec, args, finish)
	switch {
	case s.conn.Postponed(): // EXEC will be retried
		s.transaction = queued
		return
	case s.hasPending() && queued.stateful:
		s.conn.RaiseBarrier() // cleared by finishExec, which runs the remaining commands
	// Only the proxy keeps later commands in order with a pending transaction, so with the engine
	// they must wait here.
	case s.hasPending() && s.conn.Backend != s.conn.Proxy:
		s.stopUntil(s.conn.Queue.Tail, nil)
	}
	if queued.keyless == 0 {
		queued.recycle()
	}
}

// splitQueue divides the queue between the backend and the front end. It returns the backend's
// commands in forBackend, and sets inFrontEnd[i] if the front end executes the i'th command. It
// rechecks the permissions for the front end's commands.
func (t *transaction) splitQueue(
	r *request.Request, maxValue int64,
) (forBackend []request.Command, inFrontEnd []bool, err error) {
	// A command that applies to all keys depends on the database chosen by an earlier SELECT, so in
	// that case the backend must see the SELECT too.
	needsSelect := slices.ContainsFunc(t.queue, func(c request.Command) bool {
		return c.Spec.Kind == command.KindServer && c.Spec.Role == command.RoleOnData
	})
	inFrontEnd = make([]bool, len(t.queue))
	for i, c := range t.queue {
		if c.Spec.Role == command.RoleOnData || (needsSelect && c.Spec.Tag == command.TagSelect) {
			forBackend = append(forBackend, c)
			continue
		}
		if err := r.Check(c.Spec, c.Args, maxValue); err != nil {
			return nil, nil, err
		}
		inFrontEnd[i] = true
	}
	return forBackend, inFrontEnd, nil
}

// rejectExec discards a transaction that the backend did not accept, and writes the reply to EXEC.
// If keys are watched, a redirection becomes a nil reply; see transaction_watch.go.
func rejectExec(s *frontEnd, err error) {
	respErr := request.RESPError(err)
	watched := len(s.transaction.watched) > 0
	s.dropTransaction()
	switch {
	case redirects(respErr.Code) && watched:
		s.out.NullArray()
	case redirects(respErr.Code), respErr.Code == request.ErrCrossSlot.Code:
		s.out.Error(respErr)
	default:
		s.out.Error(request.Aborted(respErr))
	}
}
