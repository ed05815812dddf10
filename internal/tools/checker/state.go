package checker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
)

// A State is a copy of all keys, such as a backup or a restored point in time, that can be checked
// against the history of a Transactions workload. It maps the key of a list to its elements, and
// the key of a string to its comma-separated parts.
type State map[string][]string

// StateOf returns the state stored in a backup.
func StateOf(ctx context.Context, b *backup.Backup) (State, error) {
	s := State{}
	for e, err := range b.All(ctx) {
		if err == nil {
			err = s.Add(e)
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Restored returns the state that a point-in-time restore (vega-client undo) would produce for the
// moment target. It writes the restored data to an in-memory backup and reads it back.
func Restored(ctx context.Context, past *undo.Past, target undo.Target) (State, error) {
	plan, err := past.Plan(ctx, target)
	if err != nil {
		return nil, err
	}
	dir := backup.Local(vfs.NewMem(), "/restored")
	if _, err := plan.Write(ctx, dir, undo.Selection{}, backup.Options{}); err != nil {
		return nil, err
	}
	b, err := backup.Open(dir)
	if err != nil {
		return nil, err
	}
	return StateOf(ctx, b)
}

// Add adds an entry to the state. It returns an error if the key is already present.
func (s State) Add(e backup.Entry) error {
	key := string(e.Key)
	if _, exists := s[key]; exists {
		return fmt.Errorf("the state contains %q twice", key)
	}
	// An untyped entry is a plain string. The workload's only typed values are lists, which a
	// backup stores in the DUMP format.
	if !e.Typed {
		s[key] = strings.Split(string(e.Value), ",")
		return nil
	}
	v, err := rdb.Restore(e.Value)
	if err != nil {
		return fmt.Errorf("decode the value of %q: %w", key, err)
	}
	elements := make([]string, len(v.Elements))
	for i := range elements {
		elements[i] = string(v.Elements[i].Value)
	}
	s[key] = elements
	return nil
}

// AddSnapshot adds a state, such as a backup, to the history as a read of every key. Check then
// verifies that it reflects a single point in time between since and now.
func (w *Transactions) AddSnapshot(name string, since time.Duration, s State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.readOfAll(name, s, since, w.opts.Now())
	w.txns = append(w.txns, t)
	for _, token := range w.tokens {
		token.snapshots = append(token.snapshots, token.findIn(s, &t))
	}
}

// CheckPrefix verifies that s is the result of a prefix of some serial order of the writes. The
// prefix must include every write acknowledged before since, and must exclude every write sent
// after until. For example, if one transaction appended 1 to list a and 2 to list b, then s may
// hold both values or, if the time bounds allow it, neither, but never just one.
//
// It checks each part of the workload in turn: the lists, the tokens (values that move between keys
// and must be found exactly once), and the bank balances.
//
// Call it after all callers have stopped. The check is strongest after Caller.ReadAll, which
// reveals the final order of the writes.
func (w *Transactions) CheckPrefix(s State, since, until time.Duration) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.readOfAll("the state", s, since, until)
	if problems := listappend.CheckPrefix(w.txns, t); len(problems) > 0 {
		return errors.New(problems[0].String())
	}
	for _, token := range w.tokens {
		h := token.history(token.findIn(s, &t))
		if verdict, problem := lincheck.CheckObject(h, tokenModel, lincheck.Options{}); verdict == lincheck.Illegal {
			return errors.New(problem.String())
		}
	}
	return w.audit(s)
}

// readOfAll represents a state as a transaction that ran between the two given times and read every
// key, except for those that expire (timer keys). The ordinary transaction checker can then judge
// it. The caller must hold mu.
func (w *Transactions) readOfAll(name string, s State, since, until time.Duration) listappend.Txn {
	t := listappend.Txn{Form: name, Call: int64(since), Return: int64(until), Outcome: lincheck.OK}
	for _, key := range slices.Sorted(maps.Keys(w.keys)) {
		if w.keys[key].kind == timerKey {
			continue
		}
		read := listappend.Op{Key: key}
		for _, value := range s[key] {
			read.List = append(read.List, replyInt(value))
		}
		t.Ops = append(t.Ops, read)
	}
	return t
}

// findIn represents a state as an operation that searches for the token, a value that must exist in
// exactly one key (see token.go). The operation takes its name and times from read.
func (t *token) findIn(s State, read *listappend.Txn) lincheck.Op {
	times := 0
	for _, key := range t.keys {
		times += len(s[key])
	}
	return lincheck.Op{
		Kind: lincheck.Get, Key: t.prefix + "*", Value: findToken + " in " + read.Form,
		Call: read.Call, Return: read.Return,
		Reply: lincheck.Reply{Outcome: lincheck.OK, Got: fmt.Sprint(times)},
	}
}
