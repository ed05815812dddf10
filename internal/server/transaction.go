package server

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// transaction is what a connection has sent since MULTI, and the keys that it watches.
//
//	WATCH stock        version 7 is noted
//	GET stock          executed at once
//	MULTI
//	DECR stock         QUEUED, after the checks that do not depend on the data
//	EXEC               one log entry for each partition: is stock still at version 7?, DECR stock
//
// execution.go executes it.
type transaction struct {
	open     bool
	broken   bool // a command was refused, so EXEC will execute nothing
	lost     bool // the watched keys have another leader or partition, so EXEC will answer nil
	whole    bool // if a command fails, nothing is changed: VEGA COMMIT
	database int  // of the connection at MULTI. It has that one again if nothing is executed
	bytes    int  // memory of the queued commands and of the watched keys
	queue    []queuedCommand
	buffers  *transactionBuffers
	watched  []watchedKey
	p        *node.Partition // in a cluster: the partition of all its keys; nil: not known yet
}

type queuedCommand struct {
	spec *command.Spec
	args [][]byte
}

type watchedKey struct {
	key     []byte
	version uint64 // 0: the key was absent
}

const (
	maxQueuedCommands = 1 << 16
	maxWatchedKeys    = 1 << 16
	argOverhead       = 32 // memory of an argument beside its bytes
)

var (
	errExecWithoutMulti    = &resp.Error{Code: "ERR", Text: "EXEC without MULTI"}
	errDiscardWithoutMulti = &resp.Error{Code: "ERR", Text: "DISCARD without MULTI"}
	errNestedMulti         = &resp.Error{Code: "ERR", Text: "MULTI calls can not be nested"}
	errWatchInMulti        = &resp.Error{Code: "ERR", Text: "WATCH inside MULTI is not allowed"}
	errExecAbort           = &resp.Error{Code: "EXECABORT", Text: "Transaction discarded because of previous errors."}
	errNotInMulti          = &resp.Error{Code: "ERR", Text: "Command not allowed inside a transaction"}
	errTransactionTooLarge = &resp.Error{Code: "ERR", Text: "the transaction is too large: see max-query-bytes"}
	errTooManyWatched      = resp.Errorf("ERR", "too many watched keys: a connection may have %d", maxWatchedKeys)
	errTwoPartitions       = &resp.Error{Code: "CROSSSLOT", Text: "Keys in request don't hash to the same slot: in a cluster, the keys of a transaction must be in one partition"}
	errJoinedMeanwhile     = &resp.Error{Code: "TRYAGAIN", Text: "the node has just joined a cluster, and the transaction was not executed: send it again"}
)

func transactionHandlers() map[string]handler {
	return map[string]handler{"multi": handleMulti, "exec": handleExec, "discard": handleDiscard, "watch": handleWatch, "unwatch": handleUnwatch}
}

// instant lists the commands without keys that every transaction may contain.
var instant = map[string]bool{"ping": true, "echo": true, "time": true, "select": true, "unwatch": true, "publish": true, "spublish": true, "lastsave": true, "randomkey": true, "wait": true}

// personal lists those that only the client's own session can answer. A name stands for its subcommands, too.
var personal = map[string]bool{
	"subscribe": true, "unsubscribe": true, "psubscribe": true, "punsubscribe": true, "ssubscribe": true, "sunsubscribe": true, "info": true, "role": true,
	"config|get": true, "config|set": true, "config|resetstat": true, "client|getname": true, "client|setname": true, "client|setinfo": true,
	"client|id": true, "client|info": true, "client|list": true, "command": true, "slowlog": true, "vega|info": true, "cluster|info": true,
	"move": true, // only a wrong one: see moved
}

// needsJob reports whether a transaction may contain a command without keys if it runs as a job, because the command can take long.
func needsJob(spec *command.Spec) bool {
	if spec.Kind != command.KindServer {
		return false
	}
	if c := broadcastOf(spec); c != nil {
		return !c.kills && !c.ownHandler
	}
	return aboutAllKeys(spec) || slices.Contains([]string{"waitaof", "script|load", "script|exists"}, spec.FullName())
}

func isPersonal(spec *command.Spec) bool {
	return spec.Kind == command.KindServer && (personal[spec.FullName()] || spec.Parent != nil && personal[spec.Parent.Name])
}

// dropTransaction ends the transaction without executing it.
func (s *respSession) dropTransaction() {
	s.choose(s.transaction.database)
	s.transaction.reset()
}

// abortTransaction ends the transaction because EXEC is refused, and returns the reply.
func (s *respSession) abortTransaction(cause error) *resp.Error {
	s.dropTransaction()
	return resp.Errorf("EXECABORT", "Transaction discarded because of: %s", cause)
}

// reset ends the transaction. The watched keys are forgotten with it.
func (t *transaction) reset() { *t = transaction{} }

// inTransaction queues a command if MULTI was sent before it. It returns false for the commands that are executed at once.
func (s *respSession) inTransaction(spec *command.Spec, args [][]byte, err error) bool {
	if err == nil {
		switch spec.FullName() {
		case "exec", "discard", "multi", "watch", "quit", "reset":
			return false
		}
		if err = s.refuse(spec, args); err == nil {
			err = s.transaction.add(s, spec, args)
		}
	}
	if err != nil {
		err = s.queueError(err)
	}
	if err != nil {
		s.transaction.broken = true
		s.replyError(spec, err)
		return true
	}
	if spec.Name == "select" {
		if db, err := s.chosen(args); err == nil {
			s.choose(db) // for the keys of the next commands
		}
	}
	if s.srv.hooks.active.Load() {
		s.srv.hooks.show(s, spec, args)
	}
	s.writer().Simple("QUEUED")
	s.drain()
	return true
}

// add queues a command that the client may run.
func (t *transaction) add(s *respSession, spec *command.Spec, args [][]byte) error {
	size := 0
	for _, arg := range args {
		size += len(arg) + argOverhead
	}
	keys := spec.KeysOf(args)
	switch keyed := spec.Kind != command.KindServer; {
	case !keyed && !instant[spec.Name] && !isPersonal(spec) && !needsJob(spec), notQueued(spec):
		return errNotInMulti
	case t.bytes+size > int(s.srv.live.Current().MaxQueryBytes), len(t.queue) == maxQueuedCommands:
		return errTransactionTooLarge
	case !keyed && aboutAllKeys(spec) && (s.clustered || s.forwards != nil):
		if _, err := listedSlot(s.slots(), spec, args); err != nil {
			return err
		}
	case keys.Len() > 0 && s.clustered:
		if err := t.join(s); err != nil {
			return err
		}
	}
	t.bytes += size
	t.enqueue(queuedCommand{spec, args})
	return nil
}

// together reports whether each command can be an operation of one partition, or of each key's.
func (t *transaction) together(s *respSession) bool {
	for _, c := range t.queue {
		if c.spec.Kind == command.KindScript || needsJob(c.spec) || s.clustered && c.spec.Group == "pubsub" || c.spec.IsCall() && !s.clustered && !s.together(c.spec, c.args) {
			return false
		}
	}
	return true
}

// cloneArgs copies arguments, which are part of the input buffer.
func cloneArgs(args [][]byte) [][]byte {
	own := make([][]byte, len(args))
	for i, arg := range args {
		own[i] = bytes.Clone(arg)
	}
	return own
}

// join checks that the keys that route has just located are in the partition of the transaction, which this node must lead.
func (t *transaction) join(s *respSession) error {
	if err := s.srv.node.Leader(s.routed.p); err != nil {
		return s.keyError(err, s.routed.slot)
	}
	if t.p != nil && t.p != s.routed.p {
		if !s.watchesSlot(s.routed.slot) {
			return errTwoPartitions
		}
		t.lost = true // a split has moved the watched keys
	}
	t.p = s.routed.p
	return nil
}

func handleMulti(s *respSession, _ *command.Spec, _ [][]byte) {
	if s.transaction.open {
		s.w.Error(errNestedMulti)
		return
	}
	s.transaction.open, s.transaction.database = true, s.database
	s.w.OK()
}

func handleDiscard(s *respSession, _ *command.Spec, _ [][]byte) {
	if !s.transaction.open {
		s.w.Error(errDiscardWithoutMulti)
		return
	}
	s.dropTransaction()
	s.w.OK()
}

func handleUnwatch(s *respSession, _ *command.Spec, _ [][]byte) {
	s.transaction.watched = nil
	if !s.transaction.open {
		s.transaction.p, s.transaction.bytes, s.transaction.lost = nil, 0, false
	}
	s.w.OK()
}

func handleWatch(s *respSession, _ *command.Spec, args [][]byte) {
	t := &s.transaction
	switch {
	case t.open:
		s.w.Error(errWatchInMulti)
		return
	case len(t.watched)+len(args) > maxWatchedKeys:
		s.w.Error(errTooManyWatched)
		return
	}
	if s.forwards != nil {
		s.forwards.watch(args)
		return
	}
	if s.clustered {
		err := t.join(s)
		if err != nil {
			writeError(&s.w, err)
			return
		}
	}
	for _, key := range args[1:] {
		if t.bytes += len(key) + argOverhead; t.bytes > int(s.srv.live.Current().MaxQueryBytes) {
			s.w.Error(errTransactionTooLarge)
			return
		}
		t.watched = append(t.watched, watchedKey{bytes.Clone(key), s.versionOf(key)})
	}
	s.w.OK()
}

// versionOf returns the present version of a key, 0 if it is absent.
func (s *respSession) versionOf(key []byte) uint64 {
	at := s.placeOf(key)
	stripe := at.p.Table.Stripe(at.hash)
	stripe.Lock()
	defer stripe.Unlock()
	if !s.lookUp(at, key) {
		return 0
	}
	return s.entry.Version
}

func handleExec(s *respSession, spec *command.Spec, args [][]byte) {
	t := &s.transaction
	switch {
	case !t.open:
		s.w.Error(errExecWithoutMulti)
	case t.broken:
		s.dropTransaction()
		s.w.Error(errExecAbort)
	case t.lost:
		s.dropTransaction()
		s.w.NullArray()
	default:
		if err := t.recheck(s); err != nil {
			s.w.Error(s.abortTransaction(err))
			return
		}
		s.memory.request = t.cost() // a wait keeps this charge after the transaction has ended
		if s.forwards != nil {
			s.forwards.exec(args)
			return
		}
		s.runTransaction(spec, args)
	}
}

// recheck checks again what may have changed since the commands were queued.
func (t *transaction) recheck(s *respSession) error {
	for _, c := range t.queue {
		if c.spec.Flags&command.FlagDenyOOM != 0 && s.forwards == nil && s.srv.node.OverMemoryLimitIn(s.partitionOf(c)) {
			return errOOM
		}
		if s.login.required {
			if err := Permit(s.login.user, c.spec, c.args); err != nil {
				return err
			}
		}
	}
	return nil
}

// partitionOf returns the partition of a command's first key, or nil.
func (s *respSession) partitionOf(c queuedCommand) *node.Partition {
	if keys := c.spec.KeysOf(c.args); keys.Len() > 0 {
		return s.srv.partition(keys.At(0))
	}
	return nil
}
