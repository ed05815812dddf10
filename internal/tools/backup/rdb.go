package backup

import (
	"bytes"
	"cmp"
	"context"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/metadata"
	"github.com/prakashpandey/vegadb/internal/types"
)

// rdbConverter writes the entries of one snapshot to an RDB file, without holding a large collection in memory.
//
// RDB puts the number of elements before the elements, but a snapshot reveals it only at the end. So a collection
// is read several times: from a buffer if it is small, and otherwise from the snapshot.
type rdbConverter struct {
	ctx    context.Context
	out    *rdb.Writer
	meta   *metadata.Set
	joiner joiner // for the values that are converted in one piece
	// position is the block of the snapshot that is being read.
	position snapshot.Bookmark

	// The collection whose parts are arriving.
	current *store.Entry // nil: there is none
	start   snapshot.Bookmark
	parts   []byte // concatenated; incomplete if longer than maxBufferedBytes
}

// maxBufferedBytes is the size above which a collection is read again instead of being buffered.
const maxBufferedBytes = 2 << 20

// convert writes the entries of the snapshot in, and closes it. Entries that hold metadata go to meta
// instead. check verifies the snapshot's header.
func convert(
	ctx context.Context, in snapshot.File, out *rdb.Writer, meta *metadata.Set, check func(*snapshot.Meta) error,
) error {
	c := &rdbConverter{ctx: ctx, out: out, meta: meta}
	c.joiner = joiner{path: in.Name(), pass: c.writeWhole}
	defer c.joiner.close()
	defer in.Close()
	_, err := snapshot.LoadTracked(in, &c.position, func(s snapshot.Meta) (snapshot.Sink, error) {
		return snapshot.Each(c.take), check(&s)
	})
	if err != nil {
		return err
	}
	return c.end()
}

// take handles one entry or part.
func (c *rdbConverter) take(e *store.Entry) error {
	if c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	if e.Part != store.NextPart {
		if err := c.end(); err != nil {
			return err
		}
	}
	if typ := types.Table().TypeOf(e.Kind); e.Part == store.FirstPart && typ != nil && typ.DumpParts != nil {
		c.current = &store.Entry{Key: bytes.Clone(e.Key), Kind: e.Kind, ExpireAt: e.ExpireAt}
		c.start = c.position
		c.parts = c.parts[:0]
	}
	if c.current == nil {
		return c.joiner.take(e)
	}
	free := maxBufferedBytes + 1 - len(c.parts)
	c.parts = append(c.parts, e.Value[:min(len(e.Value), free)]...)
	return nil
}

func (c *rdbConverter) writeWhole(e *store.Entry) error {
	if e.Kind == store.KindString && c.meta.Take(e.Key, e.Value) {
		return nil
	}
	return c.write(e, types.Table().TypeOf(e.Kind).Dump(e))
}

func (c *rdbConverter) write(e *store.Entry, v rdb.Value) error {
	number, key := database.Split(e.Key)
	return c.out.AddValue(number, key, e.ExpireAt, &v)
}

// end writes the value whose parts have arrived, if there is one.
func (c *rdbConverter) end() error {
	e := c.current
	if e == nil {
		return c.joiner.end()
	}
	c.current = nil
	var readErr error
	v, release := types.Table().TypeOf(e.Kind).DumpParts(func(yield func(store.Element, bool) bool) {
		if readErr == nil {
			err := c.readElements(e, yield)
			readErr = cmp.Or(readErr, err) // another pass may have failed in the meantime
		}
	})
	writeErr := c.write(e, v)
	release()
	return cmp.Or(readErr, writeErr)
}

// readElements passes the elements of a collection to yield, until it returns false.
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
