package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Txn is a transaction in progress: see Client.Transact. It is for one goroutine, and only until
// the function returns.
type Txn struct {
	c        *Client
	keys     []txnKey
	commands []byte // the arguments of VEGA COMMIT after the keys
	args     int    // their number
	results  []func(*reply)
	conflict bool  // two reads have shown different versions of a key
	err      error // of the first invalid write
}

type txnKey struct {
	key      string
	version  uint64 // 0: the key was absent
	read     bool   // the version is known, and must still be the same
	required bool   // by Require
	written  bool
}

// Transact executes a transaction. fn reads what it needs and decides; then all its writes happen
// atomically, or none of them does:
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
// Reads need a context and return the current data. Writes are only collected; a *Later has the
// result after the commit. If another client has changed one of the keys that fn has read, nothing
// is written, and Transact calls fn again. So fn must not have side effects. If it returns an
// error, Transact returns it, and nothing is written.
//
// If one of the writes fails, for example with ErrWrongType, none happens. ErrTimeout means that
// other clients kept changing the keys, and nothing was written. Only after ErrUnknownOutcome may
// the transaction have been committed. As for other writes, a lost reply does not cause that error:
// the client retries, and the transaction takes effect once.
//
// The keys may be in any partitions. In a cluster, a transaction is faster if they are in one, which a
// common {tag} ensures.
func (c *Client) Transact(ctx context.Context, fn func(tx *Txn) error) error {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	var pause backoff.Pause
	for {
		tx := &Txn{c: c}
		again, err := tx.end(ctx, fn(tx))
		if !again {
			return err
		}
		if !pause.Sleep(ctx, txnPauses) {
			return tx.annotate(&Error{
				Status:  statusTimeout,
				Cause:   ctx.Err(),
				Message: "other clients keep changing the keys",
			})
		}
	}
}

// txnPauses are the pauses after another client has changed a key. Read only.
var txnPauses = backoff.Bounds{First: 100 * time.Microsecond, Last: 50 * time.Millisecond}

// end commits the collected writes, if fn has returned no error. again is true if another client
// has changed a key.
func (tx *Txn) end(ctx context.Context, result error) (again bool, err error) {
	switch {
	case tx.conflict:
		err := tx.checkRequired(ctx)
		return err == nil, err
	case result != nil:
		if len(tx.keys) > 1 { // inconsistent reads may have caused the error, so check their versions
			tx.commands = nil
			tx.args = 0
			tx.results = nil
			committed, err := tx.commit(ctx)
			again = err == nil && !committed
		}
		return again, result
	case tx.err != nil:
		return false, tx.err
	case len(tx.keys) == 0, len(tx.keys) == 1 && len(tx.results) == 0 && !tx.keys[0].required:
		return false, nil // a single read needs no comparison
	}
	committed, err := tx.commit(ctx)
	if err != nil || committed {
		return false, err
	}
	err = tx.checkRequired(ctx)
	return err == nil, err
}

// commit sends the transaction. It returns false if the version of a key has changed, and nothing was written.
func (tx *Txn) commit(ctx context.Context) (committed bool, err error) {
	cl := tx.c.begin(wire.OpCommand, tx.keys[0].key)
	defer tx.c.release(cl)
	cl.setCommand([]string{"VEGA", "COMMIT", strconv.Itoa(len(tx.keys))})
	cl.name = txnName
	var scratch [8]string
	keys := scratch[:0]
	for _, k := range tx.keys {
		keys = append(keys, k.key)
		cl.body = wire.AppendSized(cl.body, k.key)
		version := "*"
		if k.read {
			version = strconv.FormatUint(k.version, 10)
		}
		cl.body = wire.AppendSized(cl.body, version)
	}
	cl.body = append(cl.body, tx.commands...)
	wire.FinishCommand(cl.body, 0, 3+2*len(tx.keys)+tx.args)
	cl.value = cl.body
	tx.c.noteKeys(cl, keys)
	if err := tx.c.do(ctx, cl); err != nil {
		return false, err
	}
	r := reply{rest: cl.dst}
	_, committed = r.array()
	for i := 0; committed && i < len(tx.results) && r.err == nil; i++ {
		tx.results[i](&r)
	}
	switch {
	case r.err == nil:
		return committed, nil
	case r.err.Status == Status(wire.Busy): // there were too many conflicts at the server
		return false, nil
	}
	return false, tx.c.annotate(cl, r.err)
}

// checkRequired returns an error if a conflict is due to Require, because every retry would have
// the same conflict.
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
			return &Error{Op: txnName, Key: k.key, Status: Status(wire.VersionMismatch), Version: version}
		}
	}
	return nil
}

const txnName = "TRANSACT"

func (tx *Txn) annotate(e *Error) error {
	e.Op = txnName
	if len(tx.keys) > 0 {
		e.Key = tx.keys[0].key
	}
	return e
}

// keyState returns the transaction's state of a key, and adds it if necessary.
func (tx *Txn) keyState(key string) *txnKey {
	for i := range tx.keys {
		if tx.keys[i].key == key {
			return &tx.keys[i]
		}
	}
	tx.keys = append(tx.keys, txnKey{key: key})
	return &tx.keys[len(tx.keys)-1]
}

// recordRead stores the version with which a key was read.
func (tx *Txn) recordRead(key string, version uint64) {
	k := tx.keyState(key)
	if k.read {
		tx.conflict = tx.conflict || k.version != version
		return
	}
	k.read = true
	k.version = version
}

// mayRead returns an error if the transaction has already written the key, because the read would
// not show that.
func (tx *Txn) mayRead(key string) error {
	if tx == nil || !tx.keyState(key).written {
		return nil
	}
	return invalidArgument(txnName, key, "the transaction has already written this key: read first, then write")
}

// Later is the result of a write in a transaction.
type Later[T any] struct {
	value T
	err   error
}

// Result returns the result of the write. Before the commit, and if there was none, it returns an
// error. Its error is ErrNotFound if the write has found nothing, such as the first element of an
// empty list.
func (l *Later[T]) Result() (T, error) { return l.value, l.err }

var errNotCommitted = errors.New("vegadb: the transaction was not committed")

// queueWrite adds a command to the transaction.
func queueWrite[T any](v collection, as func(*reply) T, args ...string) *Later[T] {
	tx := v.txn
	key := v.key
	l := &Later[T]{err: errNotCommitted}
	if args == nil { // nothing to do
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
		l.value = as(r)
		l.err = nil
		if r.err != nil && r.err.Status == Status(wire.NotFound) {
			r.err.Op = args[0]
			r.err.Key = key
			l.err = r.err
			r.err = nil
		}
	})
	return l
}
