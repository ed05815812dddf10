package backup

import (
	"bytes"
	"cmp"
	"context"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// An rdbConverter writes the entries of one snapshot to a file in Redis's RDB format, without
// holding large collections in memory.
//
// A snapshot stores a large collection as a sequence of parts. The RDB format needs the element
// count before the elements, but the count is known only after the last part has been read. The
// converter therefore makes several passes over each collection. It replays a small collection from
// a buffer, and rereads a large one from the snapshot.
type rdbConverter struct {
	ctx    context.Context
	out    *rdb.Writer
	meta   *metadata.Set
	joiner joiner // assembles values that cannot be streamed
	// position tracks the snapshot block that is currently being read.
	position snapshot.Bookmark

	// The following fields describe the collection whose parts are currently being read.
	current *store.Entry // nil between collections
	start   snapshot.Bookmark
	parts   []byte // concatenated; truncated past maxBufferedBytes
}

// maxBufferedBytes is the size above which a collection is reread from the snapshot instead of
// being buffered.
const maxBufferedBytes = 2 << 20

// convert writes the entries of the snapshot in to out, and then closes in. Entries that hold
// metadata are collected in meta instead. The check function validates the snapshot's header.
func convert(
	ctx context.Context, in snapshot.File, out *rdb.Writer, meta *metadata.Set, check func(*snapshot.Meta) error,
) error {
	c := &rdbConverter{ctx: ctx, out: out, meta: meta}
	c.joiner = joiner{path: in.Name(), emit: c.writeWhole}
	defer c.joiner.close()
	defer in.Close()
	_, err := snapshot.LoadTracked(in, &c.position, func(s snapshot.Meta) (snapshot.Sink, error) {
		return snapshot.Each(c.add), check(&s)
	})
	if err != nil {
		return err
	}
	return c.flush()
}

// add processes the next entry or collection part.
func (c *rdbConverter) add(e *store.Entry) error {
	if c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	if e.Part != store.NextPart {
		if err := c.flush(); err != nil {
			return err
		}
	}
	// Stream a multipart collection if its type supports that. All other entries go to the joiner,
	// which assembles them in memory.
	if typ := types.Table().TypeOf(e.Kind); e.Part == store.FirstPart && typ != nil && typ.DumpParts != nil {
		c.current = &store.Entry{Key: bytes.Clone(e.Key), Kind: e.Kind, ExpireAt: e.ExpireAt}
		c.start = c.position
		c.parts = c.parts[:0]
	}
	if c.current == nil {
		return c.joiner.add(e)
	}
	// Buffer one byte beyond the limit, which tells readElements that the collection did not fit.
	free := maxBufferedBytes + 1 - len(c.parts)
	c.parts = append(c.parts, e.Value[:min(len(e.Value), free)]...)
	return nil
}

// writeWhole writes an entry whose complete value is in memory. An entry that holds metadata is
// moved to c.meta instead.
func (c *rdbConverter) writeWhole(e *store.Entry) error {
	if e.Kind == store.KindString && c.meta.Take(e.Key, e.Value) {
		return nil
	}
	return c.write(e, types.Table().TypeOf(e.Kind).Dump(e))
}

func (c *rdbConverter) write(e *store.Entry, v rdb.Value) error {
	// A stored key also encodes its Redis database number, which RDB records separately.
	number, key := database.Split(e.Key)
	return c.out.AddValue(number, key, e.ExpireAt, &v)
}

// flush writes the pending value, if any, now that all of its parts have been read.
func (c *rdbConverter) flush() error {
	e := c.current
	if e == nil {
		return c.joiner.flush()
	}
	c.current = nil
	var readErr error
	v, release := types.Table().TypeOf(e.Kind).DumpParts(func(yield func(store.Element, bool) bool) {
		if readErr == nil {
			err := c.readElements(e, yield)
			readErr = cmp.Or(readErr, err) // keep an error from another pass
		}
	})
	writeErr := c.write(e, v)
	release()
	return cmp.Or(readErr, writeErr)
}

// readElements makes one pass over the elements of the collection e, stopping early if yield
// returns false.
func (c *rdbConverter) readElements(e *store.Entry, yield func(store.Element, bool) bool) error {
	if len(c.parts) <= maxBufferedBytes {
		_, err := store.EachInPart(e.Kind, c.parts, yield)
		return err
	}
	found := false
	err := c.start.Load(c.ctx, snapshot.Each(func(part *store.Entry) error {
		if !bytes.Equal(part.Key, e.Key) {
			if found {
				return errStop
			}
			return nil // an earlier entry in the same block
		}
		found = true
		more, err := store.EachInPart(e.Kind, part.Value, yield)
		if err == nil && !more {
			return errStop
		}
		return err
	}))
	if err == errStop {
		return nil
	}
	return err
}
