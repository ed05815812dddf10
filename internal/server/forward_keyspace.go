package server

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"

	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// Commands about all keys of the cluster. Each runs on a goroutine of its own, when everything that the connection
// has asked before is answered.

// async runs work about the whole cluster and replies with its error, if it returns one.
func (s *forwarding) async(spec *command.Spec, args [][]byte, work func(ctx context.Context, w *resp.Writer) error) {
	if !s.clusterKnown(args) {
		return
	}
	ctx := s.ctx
	s.resp.async(spec, func(_ context.Context, w *resp.Writer) {
		if err := work(ctx, w); err != nil {
			writeForwardError(w, err)
		}
	}, nil)
}

// clusterWalk visits the keys of a cluster that a user may see, page by page.
type clusterWalk struct {
	cluster *remote.Cluster
	user    *auth.User
	db      int
	pattern []byte // nil: all keys
	glob    *command.Pattern
	flags   uint8 // of the native SCAN
}

func (s *forwarding) walk(pattern []byte) *clusterWalk {
	w := &clusterWalk{cluster: s.cluster, user: s.login.user, db: s.resp.database, pattern: bytes.Clone(pattern)}
	if pattern != nil {
		w.glob, _ = command.CompilePattern(pattern) // its command has checked it
	}
	return w
}

// page visits about limit keys of the database from cursor on and returns the cursor to go on from, 0 at the end. The leader is asked
// whatever the connection's consistency level is: each replica has an order of its own.
func (c *clusterWalk) page(ctx context.Context, cursor uint64, limit int, visit func(key []byte)) (next uint64, err error) {
	partition, _ := cursorAt(cursor) // after a split, the View may not have it yet
	ctx, cancel := context.WithTimeout(ctx, c.cluster.RequestTimeout())
	defer cancel()
	req := wire.Request{
		Op: wire.OpScan, OpFlags: wire.ScanKeysOnly | wire.ScanOneDatabase | c.flags,
		Body: wire.AppendScan(nil, cursor, uint32(min(limit, math.MaxUint32)), c.prefix()),
	}
	part := forwardPart{}
	part.err = c.cluster.Forward(ctx, partition, &req, &part.reply)
	if part.err == nil && part.reply.Status == wire.Unsupported { // a node of an older version
		req.OpFlags &^= wire.ScanOneDatabase
		part.err = c.cluster.Forward(ctx, partition, &req, &part.reply)
	}
	if part.failure() != nil {
		return 0, part.failure()
	}
	var page wire.ScanPage
	if err := page.Decode(wire.ScanKeysOnly, part.reply.Body); err != nil {
		return 0, err
	}
	for {
		var e wire.ScanEntry
		ok, err := page.Next(&e)
		if err != nil || !ok {
			return page.NextCursor, err
		}
		if db, key := database.Split(e.Key); db == c.db && c.user.AllowsKey(e.Key) && c.glob.Match(key) {
			visit(key)
		}
	}
}

// prefix returns what the stored keys that match the pattern begin with.
func (c *clusterWalk) prefix() []byte {
	literal := command.LiteralPrefix(c.pattern)
	if c.db == 0 && len(literal) > 0 && literal[0] == 0 {
		return nil // some of these keys are stored with a prefix, and others without
	}
	return append(database.Prefix(c.db), literal...)
}

const (
	// walkPage is how many keys a walk through everything asks for at once.
	walkPage = 1000
	// maxScanPages is how many pages one SCAN asks for while it has found less than COUNT: partitions may be empty, and
	// matches rare.
	maxScanPages = 16
)

func (s *forwarding) scanCommand(spec *command.Spec, args [][]byte, o scanArgs) {
	walk, partitions := s.walk(o.Pattern), s.slots().Len()
	wanted := true
	if o.Kind != nil {
		typ := s.srv.table.TypeNamed(o.Kind)
		wanted = typ != nil
		if wanted {
			walk.flags = wire.ScanOfKind(typ.Kind)
		}
	}
	s.async(spec, args, func(ctx context.Context, w *resp.Writer) error {
		keys, n, next := resp.Writer{Proto: w.Proto}, 0, o.Cursor
		for range maxScanPages {
			var err error
			next, err = walk.page(ctx, next, o.Count, func(key []byte) {
				if wanted {
					keys.Bulk(key)
					n++
				}
			})
			if err != nil {
				return err
			}
			if next == 0 || n >= o.Count || len(keys.Buf) > scanPageBytes {
				break
			}
		}
		writeScan(w, next, partitions, n, keys.Buf)
		return nil
	})
}

// keys lists the keys from a cursor on until more returns false for the next cursor.
func (s *forwarding) keys(spec *command.Spec, args [][]byte, pattern []byte, from uint64, limit int, belongs func(key []byte) bool, more func(next uint64) bool,
	reply func(w, keys *resp.Writer, n int),
) {
	walk, most := s.walk(pattern), s.srv.live.Current().OutputLimit
	s.async(spec, args, func(ctx context.Context, w *resp.Writer) error {
		keys, n := resp.Writer{Proto: w.Proto}, 0
		charge := listCharge{s: s.Session}
		defer charge.end()
		for cursor := from; n < limit; {
			if err := charge.cover(len(keys.Buf) + scanPageBytes); err != nil { // with the next page
				return err
			}
			next, err := walk.page(ctx, cursor, walkPage, func(key []byte) {
				if n < limit && belongs(key) {
					keys.Bulk(key)
					n++
				}
			})
			if err != nil {
				return err
			}
			if int64(len(keys.Buf)) > most {
				return errTooManyKeys(most)
			}
			if next == 0 || !more(next) {
				break
			}
			cursor = next
		}
		reply(w, &keys, n)
		return nil
	})
}

// slot lists up to limit keys of one slot.
func (s *forwarding) slot(spec *command.Spec, args [][]byte, slot uint16, limit int, reply func(w, keys *resp.Writer, n int)) {
	partition := 0
	if v := s.cluster.View(); v != nil {
		partition = v.Slots.OfSlot(slot)
	}
	within := func(next uint64) bool {
		at, _ := cursorAt(next)
		return at == partition
	}
	s.keys(spec, args, nil, uint64(partition)<<cursorBits, limit, func(key []byte) bool { return slotOfKey(key) == slot }, within, reply)
}

// randomKey returns one of the first keys of a random partition that has any.
func (s *forwarding) randomKey(spec *command.Spec, args [][]byte) {
	walk, partitions := s.walk(nil), s.slots().Len()
	s.async(spec, args, func(ctx context.Context, w *resp.Writer) error {
		for _, partition := range rand.Perm(partitions) {
			var keys [][]byte
			for cursor, at := uint64(partition)<<cursorBits, partition; at == partition && len(keys) == 0; at, _ = cursorAt(cursor) {
				var err error
				if cursor, err = walk.page(ctx, cursor, walkPage, func(key []byte) { keys = append(keys, bytes.Clone(key)) }); err != nil {
					return err
				}
				if cursor == 0 {
					break
				}
			}
			if len(keys) > 0 {
				w.Bulk(keys[rand.IntN(len(keys))])
				return nil
			}
		}
		w.Null()
		return nil
	})
}

func (s *forwarding) count(spec *command.Spec, args [][]byte) {
	cluster, db := s.cluster, s.resp.database
	s.async(spec, args, func(ctx context.Context, w *resp.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout())
		defer cancel()
		n, err := cluster.Count(ctx, db)
		if err == nil {
			w.Int(n)
		}
		return err
	})
}

func (s *forwarding) flush(spec *command.Spec, args [][]byte, db int) {
	cluster := s.cluster
	s.async(spec, args, func(ctx context.Context, w *resp.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout())
		defer cancel()
		err := cluster.Flush(ctx, db)
		if err == nil {
			w.OK()
		}
		return err
	})
}
