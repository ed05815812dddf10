package follow

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// copySnapshot loads the snapshot at the start of a link into VegaDB. It returns what was read behind it.
func (f *Follower) copySnapshot(link *redis.Link, in io.Reader) (rest []byte, err error) {
	if err := f.makeRoom(); err != nil {
		return nil, err
	}
	f.status.phase.Store(Copying)
	f.status.size.Store(link.Size)
	f.status.read.Store(0)
	f.gap, f.resumed, f.expiries = 0, false, newExpiries()
	f.repairs.reset()
	body := io.Reader(&countingReader{in, &f.status})
	if link.Mark == "" {
		body = io.LimitReader(body, link.Size)
	}
	snapshot := loader.NewRDBReader(body)
	o := f.o.Load
	o.Name, o.SkipBad = "the snapshot of "+f.o.Source.Address, true
	o.OnBad = func(err error) { f.o.Tell("not copied: %v", err) }
	if err := loader.Load(f.ctx, &noting{snapshot, &f.expiries}, o, &f.Progress); err != nil {
		return nil, err
	}
	rest = snapshot.Ahead()
	if n := len(link.Mark); n > 0 {
		missing := make([]byte, max(n-len(rest), 0))
		_, err := io.ReadFull(body, missing)
		if rest = append(rest, missing...); err != nil || string(rest[:n]) != link.Mark {
			return nil, errors.Join(errors.New("the end of the snapshot is damaged"), err)
		}
		rest = rest[n:]
	}
	finishSnapshot(snapshot, f.target, f.o.Tell)
	f.id, f.saved = link.ID, link.Offset
	f.state = stateText(f.id, link.Offset, 0)
	f.createState()
	f.o.Tell("the snapshot is copied; now each write is repeated")
	return rest, nil
}

// finishSnapshot handles the parts of a snapshot that are not keys: it sends the functions, and reports the data of modules.
func finishSnapshot(snapshot *loader.RDBReader, t *target, tell func(format string, args ...any)) {
	for _, library := range snapshot.Libraries() {
		t.send(sent{unit: unit{requests: []request{{args: [][]byte{[]byte("FUNCTION")}}}}, replies: 1}, 0, func(c *redis.Conn) {
			c.SendBytes([]byte("FUNCTION"), []byte("LOAD"), []byte("REPLACE"), library)
		})
	}
	for _, what := range snapshot.LeftOut() {
		tell("left out: %s", what)
	}
}

// makeRoom deletes what VegaDB has, if that is allowed.
func (f *Follower) makeRoom() error {
	f.target.drain() // what is on its way must not arrive later
	n, err := f.o.Client.Count(f.ctx)
	switch {
	case err != nil:
		return err
	case n == 0:
		return nil
	case !f.owned && !f.o.Replace && f.o.Slots == nil:
		return fatalError{fmt.Errorf("VegaDB already has %d keys, and following needs an empty one: --replace deletes them", n)}
	case f.o.Slots != nil:
		return f.deleteSlots()
	}
	return f.o.Client.Flush(f.ctx)
}

// deleteSlots deletes the keys of the old server's part of a cluster.
func (f *Follower) deleteSlots() error {
	var b client.Batch
	flush := func() error {
		_, err := f.o.Client.Batch(f.ctx, &b)
		b.Reset()
		return err
	}
	for e, err := range f.o.Client.Scan(f.ctx, client.WithKeysOnly(), client.WithAllTypes()) {
		if err != nil {
			return err
		}
		if !covers(f.o.Slots, ring.Slot([]byte(e.Key))) || isState(e.Key) {
			continue
		}
		if b.Delete(e.Key); b.Len() >= 512 {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	if b.Len() == 0 {
		return nil
	}
	return flush()
}

// scanExpiries finds when VegaDB's keys expire, after an earlier Follower.
func (f *Follower) scanExpiries() error {
	for e, err := range loader.Entries(f.ctx, f.o.Client) {
		if err != nil {
			return err
		}
		at := max(e.ExpiresAt.UnixMilli(), 0) // the zero time is before 1970
		if e.Typed && rdb.FieldsExpire(e.Value) {
			v, err := rdb.Restore(e.Value)
			if err != nil {
				return err
			}
			at = v.Soonest(at)
		}
		f.expiries.set(f.expiries.place(database.Split([]byte(e.Key))), at)
	}
	return nil
}

// noting passes records on and notes when they expire.
type noting struct {
	*loader.RDBReader
	expiries *expiries
}

func (n *noting) Read(r *loader.Record) error {
	err := n.RDBReader.Read(r)
	if err != nil {
		return err
	}
	if at := n.Soonest(); at != 0 {
		db, key := database.Split(r.Key)
		n.expiries.set(n.expiries.place(db, key), at)
	}
	return nil
}

type countingReader struct {
	in     io.Reader
	status *status
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	c.status.read.Add(int64(n))
	return n, err
}

func nowMs() int64 { return time.Now().UnixMilli() }
