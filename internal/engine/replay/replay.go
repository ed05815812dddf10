package replay

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/history/redo"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Target is a transaction in progress. After an error, it must not commit.
type Target interface {
	// Copy makes the copy of a stored key. All calls come before Begin.
	Copy(key []byte) error
	// Begin comes before the first write. allKeys says that there is a flush or a swap.
	Begin(allKeys bool) error
	// SetTime sets the time of the next writes, in unix ms.
	SetTime(now int64)
	// Log adds an op to the entry of a key's partition, and LogEverywhere to those of all partitions.
	Log(key, op []byte)
	LogEverywhere(op []byte)
	// Execute executes a command of a database on the copies.
	Execute(w *resp.Writer, db int, c request.Command) error
}

// replay is the state of one call of Run.
type replay struct {
	target   Target
	commands *command.Table
	effect   command.Effect // the present op
	spec     *command.Spec  // of effect; nil: it is no call
	copied   map[string]bool
	allKeys  bool
	entry    []byte // buffer
}

// Run passes ops to a target.
func Run(t Target, commands *command.Table, ops []byte) error {
	r := replay{target: t, commands: commands, copied: map[string]bool{}}
	if err := r.each(ops, r.prepare); err != nil {
		return err
	}
	if err := t.Begin(r.allKeys); err != nil {
		return err
	}
	return r.each(ops, r.apply)
}

func refuse(format string, args ...any) error {
	return resp.Errorf("ERR", "cannot replay "+format, args...)
}

// each decodes every op, and calls f with its bytes.
func (r *replay) each(ops []byte, f func(op []byte) error) error {
	for len(ops) > 0 {
		rest, err := r.effect.Decode(ops)
		r.spec = nil
		if err == nil && r.effect.Name == "call" {
			r.spec, err = r.commands.Resolve(r.effect.Args)
		}
		if err != nil {
			return refuse("a write: %s", err)
		}
		if err := f(ops[:len(ops)-len(rest)]); err != nil {
			return err
		}
		ops = rest
	}
	return nil
}

func (r *replay) changesAllKeys() bool { return r.effect.Name == "flush" || r.effect.Name == "swap" }

// prepare checks an op, and copies its keys if it has several.
func (r *replay) prepare(op []byte) error {
	r.allKeys = r.allKeys || r.changesAllKeys()
	if r.spec == nil {
		return nil
	}
	keys := r.spec.KeysOf(r.effect.Args)
	r.entry = append(command.Begin(r.entry[:0]), op...)
	switch {
	case keys.Len() == 0, len(r.spec.PatternsOf(r.effect.Args)) > 0, r.commands.Validate(r.entry) != nil:
		return refuse("this form of %s", r.spec.FullName())
	case keys.Len() == 1:
		return nil
	case r.allKeys:
		return refuse("%s after a flush or a swap", r.spec.FullName())
	}
	for i := range keys.Len() {
		r.copied[string(keys.At(i))] = true
		if err := r.target.Copy(keys.At(i)); err != nil {
			return err
		}
	}
	return nil
}

// apply passes an op to the target.
func (r *replay) apply(op []byte) error {
	key := r.effect.Key
	if r.spec != nil {
		keys := r.spec.KeysOf(r.effect.Args)
		key = keys.At(0)
	}
	switch {
	case r.effect.Name == "time":
		r.target.SetTime(r.effect.At)
	case r.changesAllKeys():
		r.target.LogEverywhere(op)
		clear(r.copied) // the copies are out of date
	case r.copied[string(key)]:
		return r.execute(op)
	default:
		r.target.Log(key, op)
	}
	return nil
}

// execute executes an op as a command. It has succeeded at its source, so an error reply is a failure.
func (r *replay) execute(op []byte) (failure error) {
	err := redo.EachCommand(r.commands, &history.Record{Ops: slices.Clone(op)}, func(c *history.Command) {
		reply := resp.Writer{Proto: 2}
		spec, err := r.commands.Resolve(c.Args)
		if err == nil {
			err = r.target.Execute(&reply, c.Database, request.Command{Spec: spec, Args: c.Args})
		}
		if text, failed := bytes.CutPrefix(reply.Buf, []byte("-")); failed && err == nil {
			err = refuse("%s: %s", spec.FullName(), bytes.TrimSpace(text))
		}
		failure = err
	})
	return cmp.Or(err, failure)
}
