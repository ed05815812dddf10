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

// Value is the value of a key at an earlier moment.
type Value struct {
	Type     string        // as from TYPE; "none": the key did not exist
	ExpireAt int64         // unix ms; 0: never
	Command  *command.Spec // that reads a whole value of the type, such as HGETALL
	Reply    resp.Value    // of Command
	Groups   resp.Value    // the consumer groups of a stream, as in XINFO STREAM FULL
}

// Value returns the value of a key in the state. Keys and fields expire by the time of the target. protocol is the
// version of RESP for the reply.
func (p *Plan) Value(ctx context.Context, key Key, protocol int) (v Value, err error) {
	const replyCopies = 8 // an estimate of the memory for a reply and its text, in multiples of the value
	err = p.withKey(ctx, key, p.target.time, func(k lockedKey) error {
		if err := p.past.Reserve(replyCopies * k.bytes); err != nil {
			return err
		}
		v, err = k.read(key.Stored(), protocol)
		return err
	})
	return v, err
}

// withKey replays a key, and passes it to use. now is the time by which it expires, in unix ms.
func (p *Plan) withKey(ctx context.Context, key Key, now int64, use func(lockedKey) error) error {
	return p.withReadableBases(ctx, func() error {
		table := store.New(store.Options{Stripes: 1})
		defer table.Close()
		w := p.newWriter(loading{table.LoadAll}, Selection{Key: &key})
		for _, base := range p.bases {
			if err := w.fromBase(ctx, base); err != nil {
				return err
			}
		}
		stripe, hash := table.LockKey(key.Stored())
		defer stripe.Unlock()
		return use(lockedKey{stripe, hash, now, w.size.Largest})
	})
}

// lockedKey is the command.Data for one key at a time in unix ms.
type lockedKey struct {
	stripe *store.Stripe
	hash   uint64
	now    int64
	bytes  int64 // of its value
}

func (k lockedKey) Find(key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	return k.stripe, k.hash, k.stripe.Find(k.hash, key, e) && !command.Expired(e.ExpireAt, k.now)
}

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
		if n := len(reply.Elements); n > 0 {
			v.Groups = reply.Elements[n-1]
		}
	}
	return v, err
}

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

// readCommand returns the command that shows a whole value, without its key.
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
