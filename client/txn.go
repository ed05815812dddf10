package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Txn is a transaction in progress. It is passed to the function given to [Client.Transact], and
// must not be used after that function returns. A Txn is not safe for concurrent use.
//
// Reads are sent to the server immediately, whereas writes are queued until the transaction
// commits. Reads cannot observe queued writes, so reading a key that the transaction has already
// written fails with [ErrInvalidArgument].
type Txn struct {
	c        *Client
	keys     []txnKey
	position map[string]int // index in keys of each key
	commands []byte         // encoded arguments of VEGA COMMIT that follow the keys
	args     int            // number of arguments in commands
	results  []func(*reply)
	checks   []func(context.Context) error // see BeforeCommit
	conflict bool                          // two reads returned different versions of the same key
	err      error                         // error from the first invalid write
}

// A txnKey records how a transaction has used one key.
type txnKey struct {
	key      string
	version  uint64 // 0 if the key did not exist
	read     bool   // version is known and must be unchanged at commit
	required bool   // version was set by Require
	written  bool
}

// Transact runs fn in an optimistic transaction. The function reads the keys that it needs and
// queues its writes. If it returns nil, Transact applies all of the writes atomically:
//
//	err := c.Transact(ctx, func(tx *client.Txn) error {
//		stock, err := tx.Hash("{shop}stock").Get(ctx, "tea")
//		if err != nil {
//			return err // nothing is written
//		}
//		if stock == "0" {
//			return errSoldOut
//		}
//		tx.Hash("{shop}stock").Increment("tea", -1)
//		tx.List("{shop}orders").PushRight("tea for ann")
//		return nil
//	})
//
// Reads take a context and return the current data immediately. Writes are only queued, and those
// that produce a result return a [Later], from which the result can be read after the commit. If fn
// returns an error, nothing is written and Transact returns that error.
//
// If another client modifies a key that fn has read, nothing is written and Transact calls fn
// again. For this reason, fn must not have side effects. If the conflicts continue until the
// deadline, Transact returns [ErrTimeout]. When ctx has no deadline, [Options.Timeout] applies.
//
// If any write fails, for example with [ErrWrongType], none of the writes is applied. A pop from an
// empty list is not a failure, and neither is deleting something that does not exist. To find out
// whether a failed transaction may have been committed, as after [ErrUnknownOutcome], use
// [Error.Effect]. As with other writes, a lost reply does not by itself cause an error, because the
// client retries the commit and the cluster applies it only once.
//
// The keys may belong to any partitions, but in a cluster a transaction is faster if they all
// belong to the same one. To ensure this, give the keys a common hash tag, such as "{shop}" above.
func (c *Client) Transact(ctx context.Context, fn func(tx *Txn) error) error {
	ctx, cancel := c.nodes.WithTimeout(ctx)
	defer cancel()
	var pause backoff.Pause
	for {
		tx := &Txn{c: c, position: map[string]int{}}
		again, err := tx.end(ctx, tx.run(ctx, fn))
		if !again {
			return err
		}
		if !pause.Sleep(ctx, txnBackoff) {
			failure := c.interrupted(ctx, nil)
			failure.Message = "the transaction kept conflicting with writes from other clients"
			return tx.annotate(failure)
		}
	}
}

// BeforeCommit registers check to be called after the transaction's function has returned nil.
// check may use tx, and its error has the same effect as an error from that function.
//
// Use it to depend on a key that changes often. If a slow function read such a key at its start,
// every attempt would conflict.
func (tx *Txn) BeforeCommit(check func(ctx context.Context) error) {
	tx.checks = append(tx.checks, check)
}

// run calls fn and then the checks that it has registered, and returns the first error.
func (tx *Txn) run(ctx context.Context, fn func(tx *Txn) error) error {
	err := fn(tx)
	for i := 0; err == nil && i < len(tx.checks); i++ {
		err = tx.checks[i](ctx)
	}
	return err
}

// txnBackoff bounds the delay before a transaction is retried after a conflict. It must not be
// modified.
var txnBackoff = backoff.Bounds{First: 100 * time.Microsecond, Last: 50 * time.Millisecond}

// end finishes one attempt of the transaction, given the result of the user's function, and commits
// the queued writes if that result is nil. It returns true if the attempt conflicted with another
// client and should be retried.
func (tx *Txn) end(ctx context.Context, result error) (again bool, err error) {
	switch {
	case tx.conflict:
		err := tx.checkRequired(ctx)
		return err == nil, err
	case result != nil && len(tx.keys) <= 1:
		return false, result
	case result != nil: // inconsistent reads may have caused the error, so validate them
		tx.commands = nil
		tx.args = 0
		tx.results = nil
		if committed, err := tx.commit(ctx); committed || err != nil {
			return false, result
		}
		err := tx.checkRequired(ctx)
		return err == nil, err
	case tx.err != nil:
		return false, tx.err
	case len(tx.keys) == 0, len(tx.keys) == 1 && len(tx.results) == 0 && !tx.keys[0].required:
		return false, nil // a single read needs no validation
	}
	committed, err := tx.commit(ctx)
	if err != nil || committed {
		return false, err
	}
	err = tx.checkRequired(ctx)
	return err == nil, err
}

// commit sends the transaction to the server as a VEGA COMMIT command. The arguments are the number
// of keys, each key with the version that was read (or "*" if it was not read), and the queued
// commands. If the version of any key that was read has changed, nothing is written and commit
// returns false with a nil error.
func (tx *Txn) commit(ctx context.Context) (committed bool, err error) {
	cl := tx.c.begin(wire.OpCommand, tx.keys[0].key)
	defer tx.c.release(cl)
	cl.setCommand([]string{"VEGA", "COMMIT", strconv.Itoa(len(tx.keys))})
	cl.Name = txnName
	var scratch [8]string
	keys := scratch[:0]
	for _, k := range tx.keys {
		keys = append(keys, k.key)
		cl.Body = wire.AppendSized(cl.Body, k.key)
		version := "*"
		if k.read {
			version = strconv.FormatUint(k.version, 10)
		}
		cl.Body = wire.AppendSized(cl.Body, version)
	}
	cl.Body = append(cl.Body, tx.commands...)
	// The argument count covers "VEGA COMMIT numkeys", a key and a version for each key, and the
	// queued commands.
	wire.FinishCommand(cl.Body, 0, 3+2*len(tx.keys)+tx.args)
	cl.Value = cl.Body
	tx.c.nodes.RouteByKeys(cl.Call, keys)
	if err := tx.c.do(ctx, cl); err != nil {
		return false, err
	}
	r := reply{rest: cl.Dst}
	// As with EXEC, the reply is an array of the commands' replies, or a null array after a
	// conflict.
	_, committed = r.array()
	for i := 0; committed && i < len(tx.results) && r.err == nil; i++ {
		tx.results[i](&r)
	}
	switch {
	case r.err == nil:
		return committed, nil
	case r.err.Status == Status(wire.Busy): // the server ran into too many conflicts
		return false, nil
	}
	return false, tx.c.annotate(cl, r.err)
}

// checkRequired is called after a conflict. It returns an error if a key no longer has the version
// given to Require, because every retry would then fail in the same way.
func (tx *Txn) checkRequired(ctx context.Context) error {
	for _, k := range tx.keys {
		if !k.required {
			continue
		}
		v := collection{c: tx.c, key: k.key}
		version, err := read(ctx, v, func(r *reply) uint64 {
			r.array()
			version, _ := strconv.ParseUint(asText(r), 10, 64)
			return version
		}, "VEGA", "VERSION", k.key)
		if err != nil {
			return err
		}
		if version != k.version {
			return &Error{
				Op: txnName, Key: tx.c.userKey(k.key), Status: Status(wire.VersionMismatch), Version: version,
			}
		}
	}
	return nil
}

// txnName is the operation name under which transactions appear in errors and to observers.
const txnName = "TRANSACT"

func (tx *Txn) annotate(e *Error) error {
	e.Op = txnName
	if len(tx.keys) > 0 {
		e.Key = tx.c.userKey(tx.keys[0].key)
	}
	return e
}

// keyState returns the transaction's record for key, creating it if necessary.
func (tx *Txn) keyState(key string) *txnKey {
	i, found := tx.position[key]
	if !found {
		i = len(tx.keys)
		tx.position[key] = i
		tx.keys = append(tx.keys, txnKey{key: key})
	}
	return &tx.keys[i]
}

// recordRead records the version at which key was read, and flags a conflict if an earlier read
// returned a different version.
func (tx *Txn) recordRead(key string, version uint64) {
	k := tx.keyState(key)
	if k.read {
		tx.conflict = tx.conflict || k.version != version
		return
	}
	k.read = true
	k.version = version
}

// mayRead returns an error if the transaction has already written key, because the read would not
// reflect that write. It returns nil if tx is nil.
func (tx *Txn) mayRead(key string) error {
	if tx == nil || !tx.keyState(key).written {
		return nil
	}
	return invalidArgument(txnName, tx.c.userKey(key),
		"cannot read a key that the transaction has already written: read it before writing it")
}

// A Later holds the result of a write that was queued in a transaction. The result becomes
// available once [Client.Transact] has committed the transaction.
type Later[T any] struct {
	value T
	err   error
}

// Result returns the result of the write. It returns an error if the transaction has not been
// committed. It returns [ErrNotFound] for a pop from an empty list, which does not cause the
// transaction to fail.
func (l *Later[T]) Result() (T, error) { return l.value, l.err }

var errNotCommitted = errors.New("vegadb: the transaction was not committed")

// queueWrite adds a command to the transaction and returns a Later for its result. When the
// transaction commits, the command's reply is decoded with parse and stored in the Later.
func queueWrite[T any](v collection, parse func(*reply) T, args ...string) *Later[T] {
	tx := v.txn
	key := v.key
	l := &Later[T]{err: errNotCommitted}
	if args == nil { // an empty list of arguments; see withList
		l.err = nil
		return l
	}
	tx.keyState(key).written = true
	tx.commands = wire.AppendSized(tx.commands, strconv.Itoa(len(args)))
	for _, arg := range args {
		tx.commands = wire.AppendSized(tx.commands, arg)
	}
	tx.args += 1 + len(args)
	tx.results = append(tx.results, func(r *reply) {
		l.value = parse(r)
		l.err = nil
		// ErrNotFound is this command's result, not a failure of the transaction.
		if r.err != nil && r.err.Status == Status(wire.NotFound) {
			r.err.Op = args[0]
			r.err.Key = tx.c.userKey(key)
			l.err = r.err
			r.err = nil
		}
	})
	return l
}
