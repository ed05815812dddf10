package undo

import (
	"cmp"
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Value is the value that a key had at an earlier time.
type Value struct {
	Type     string        // as reported by TYPE; "none" if the key did not exist
	ExpireAt int64         // in Unix ms; 0 means no expiration
	Command  *command.Spec // command that reads the entire value, such as HGETALL
	Reply    resp.Value    // the reply to Command
	Groups   resp.Value    // a stream's consumer groups, as in XINFO STREAM FULL
}

// Value returns the value of key in the plan's state, which is the cluster's data at an earlier
// point called the target. It rebuilds the key locally and runs an ordinary read command against
// it, so the result looks like a server's reply. Keys and fields that had expired by the target
// time are treated as missing. protocol is the RESP version to use for the reply.
func (p *Plan) Value(ctx context.Context, key Key, protocol int) (v Value, err error) {
	// A reply and its text take roughly this multiple of the value's size in memory.
	const replyCopies = 8
	err = p.withKey(ctx, key, p.target.time, func(k lockedKey) error {
		if err := p.past.Reserve(replyCopies * k.bytes); err != nil {
			return err
		}
		v, err = k.read(key.Stored(), protocol)
		return err
	})
	return v, err
}

// withKey rebuilds a single key in a temporary table, by replaying the change log on top of the
// plan's snapshots (p.bases), and passes it to fn. If a snapshot is unreadable, it starts over with
// another. Expiration is evaluated as of now, in Unix milliseconds.
func (p *Plan) withKey(ctx context.Context, key Key, now int64, fn func(lockedKey) error) error {
	return p.withReadableBases(ctx, func() error {
		table := store.New(store.Options{Stripes: 1})
		defer table.Close()
		w := p.newWriter(sinkOutput{table.LoadAll}, Selection{Key: &key})
		for _, base := range p.bases {
			if err := w.fromBase(ctx, base); err != nil {
				return err
			}
		}
		stripe, hash := table.LockKey(key.Stored())
		defer stripe.Unlock()
		return fn(lockedKey{stripe, hash, now, w.size.Largest})
	})
}

// lockedKey implements command.Data, the interface through which commands look up keys, for a
// single key whose stripe (a separately locked part of the table) is already locked. The key is
// seen as of the time now, in Unix milliseconds.
type lockedKey struct {
	stripe *store.Stripe
	hash   uint64
	now    int64
	bytes  int64 // size of the value
}

func (k lockedKey) Find(key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	return k.stripe, k.hash, k.stripe.Find(k.hash, key, e) && !command.Expired(e.ExpireAt, k.now)
}

// read returns the key's value by running the Redis command that reads its type in full.
func (k lockedKey) read(key []byte, protocol int) (Value, error) {
	absent := Value{Type: "none"}
	absent.Reply.Null = true
	var e store.Entry
	if _, _, found := k.Find(key, &e); !found {
		return absent, nil
	}
	t := types.Table().TypeOf(e.Kind)
	spec, reply, err := k.execute(slices.Insert(readCommand(t), 1, key), protocol)
	allFieldsExpired := e.Kind == store.KindHash && len(reply.Elements) == 0
	if err != nil || allFieldsExpired {
		return absent, err
	}
	v := Value{Type: t.Name, ExpireAt: e.ExpireAt, Command: spec, Reply: reply}
	if e.Kind == store.KindStream {
		_, reply, err = k.execute(resp.Args("XINFO", "STREAM", string(key), "FULL", "COUNT", "0"), protocol)
		// The consumer groups are the last field of the reply.
		if n := len(reply.Elements); n > 0 {
			v.Groups = reply.Elements[n-1]
		}
	}
	return v, err
}

// execute runs a read-only command against the key and parses its reply.
func (k lockedKey) execute(args [][]byte, protocol int) (*command.Spec, resp.Value, error) {
	spec, err := types.Table().Resolve(args)
	if err != nil {
		return nil, resp.Value{}, err
	}
	out := resp.Writer{Proto: protocol}
	new(command.Call).Read(spec, args, &out, k, k.now, 0)
	reply, err := resp.ParseValue(out.Buf)
	return spec, reply, err
}

// readCommand returns the command that reads an entire value of type t, without the key argument.
func readCommand(t *command.Type) [][]byte {
	switch t.Name {
	case "string":
		return resp.Args("GET")
	case "hash":
		return resp.Args("HGETALL")
	case "list":
		return resp.Args("LRANGE", "0", "-1")
	case "set":
		return resp.Args("SMEMBERS")
	case "zset":
		return resp.Args("ZRANGE", "0", "-1", "WITHSCORES")
	case "stream":
		return resp.Args("XRANGE", "-", "+")
	}
	return resp.Args(cmp.Or(t.Preview.Text, t.Preview.Summary, "DUMP"))
}
