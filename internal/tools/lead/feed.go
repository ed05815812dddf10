package lead

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/metadata"
)

// feed sends a snapshot and then all changes, until an error occurs or ctx ends. psync is false if the
// replica has sent the old command SYNC, which is not supported.
func (r *replica) feed(ctx context.Context, psync bool) error {
	began := time.Now()
	watcher, err := r.o.Client.WatchPrefix(ctx, "")
	if err != nil {
		return fmt.Errorf("watch all keys: %w", err)
	}
	queue := &changeQueue{last: map[string]int{}, ready: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(queue.collect(ctx, watcher)) }()
	n, err := r.sendSnapshot(ctx, psync)
	if err != nil {
		return err
	}
	// A replica looks for the EOF mark only in the last 40 bytes of each read. So no command may
	// follow the mark before the first REPLCONF ACK.
	select {
	case <-r.loaded:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	r.o.Tell("replica %s: %d keys sent in %v; now it follows",
		r.conn.RemoteAddr(), n, time.Since(began).Round(time.Millisecond))
	ping := time.Tick(pingEvery)
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ping:
			r.send("PING")
			r.followMetadata(ctx)
		case <-queue.ready:
			if err := r.sendChanges(ctx, queue.take()); err != nil {
				return err
			}
		}
		if err := r.w.Flush(); err != nil {
			return err
		}
	}
}

// deadlineWriter gives each write its own time limit, because a snapshot may take any time.
type deadlineWriter struct{ conn net.Conn }

func (d deadlineWriter) Write(p []byte) (int, error) {
	if err := d.conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	return d.conn.Write(p)
}

// sendSnapshot sends all keys as an RDB file, and returns their number. The length is not known in advance,
// so a random EOF mark ends the file, as in Redis's diskless replication.
func (r *replica) sendSnapshot(ctx context.Context, psync bool) (n int64, err error) {
	if !psync {
		return 0, errors.New("the replica is older than Redis 4")
	}
	mark := randomName()
	if _, err := fmt.Fprintf(r.w, "+FULLRESYNC %s 0\r\n$EOF:%s\r\n", randomName(), mark); err != nil {
		return 0, err
	}
	newWriter := rdb.NewWriter
	if r.valkey {
		newWriter = rdb.NewValkeyWriter
	}
	w := newWriter(r.w)
	if err := r.addMetadata(ctx, w); err != nil {
		return 0, err
	}
	for e, err := range loader.Entries(ctx, r.o.Client) {
		if err != nil {
			return n, err
		}
		db, key := database.Split([]byte(e.Key))
		payload := e.Value
		if !e.Typed {
			payload = rdb.Dump(&rdb.Value{Text: e.Value})
		}
		if payload, err = r.convert(payload); err != nil {
			return n, err
		}
		if err := w.Add(db, key, unixMs(e.ExpiresAt), payload); err != nil {
			return n, err
		}
		n++
	}
	if err := w.Close(); err != nil {
		return n, err
	}
	if _, err := r.w.WriteString(mark); err != nil {
		return n, err
	}
	return n, r.w.Flush()
}

// addMetadata adds the metadata to a snapshot. A replica deletes its own libraries when it loads the snapshot.
func (r *replica) addMetadata(ctx context.Context, w *rdb.Writer) error {
	meta, unread := metadata.Read(ctx, r.o.Client)
	r.tellLeftOut(append(unread, meta.UnknownToRedis()...))
	r.libraries = meta.Libraries
	return meta.WriteRDB(w)
}

// followMetadata polls for changes of the metadata, because a watch does not report them.
func (r *replica) followMetadata(ctx context.Context) {
	meta, unread := metadata.Read(ctx, r.o.Client)
	r.tellLeftOut(append(unread, meta.UnknownToRedis()...))
	if meta.Libraries != nil && !slices.EqualFunc(meta.Libraries, r.libraries, bytes.Equal) {
		r.send("FUNCTION", "RESTORE", string(rdb.DumpLibraries(meta.Libraries)), "FLUSH")
		r.libraries = meta.Libraries
	}
}

// tellLeftOut reports the missing items that it did not report the last time.
func (r *replica) tellLeftOut(missing []string) {
	for _, what := range missing {
		if !slices.Contains(r.leftOut, what) {
			r.o.Tell("replica %s: left out: %s", r.conn.RemoteAddr(), what)
		}
	}
	r.leftOut = missing
}

// unixMs returns 0 for the zero time, which is before 1970.
func unixMs(t time.Time) int64 { return max(t.UnixMilli(), 0) }

func (r *replica) send(args ...string) {
	_, _ = r.w.Write(resp.AppendCommand(nil, args)) // Flush returns the error
}

// sendChanges sends the new state of the changed keys.
func (r *replica) sendChanges(ctx context.Context, list []client.Change) error {
	for chunk := range slices.Chunk(list, dumpBatchSize) {
		payloads, err := r.dumps(ctx, chunk)
		if err != nil {
			return err
		}
		r.sendCommands(chunk, payloads)
	}
	return nil
}

// dumpBatchSize is the number of keys whose values are requested together.
const dumpBatchSize = 64

// dumps fetches the values that the changes do not carry: those of other types than string, and those that
// were left out. payloads[i] belongs to list[i].
func (r *replica) dumps(ctx context.Context, list []client.Change) (payloads []string, err error) {
	payloads = make([]string, len(list))
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i := range list {
		if c := &list[i]; c.Typed || c.LeftOut {
			wg.Go(func() { payloads[i], errs[i] = r.dump(ctx, c.Key) })
		}
	}
	wg.Wait()
	return payloads, errors.Join(errs...)
}

// sendCommands sends a SET, RESTORE or DEL for each change. payloads is the result of dumps.
func (r *replica) sendCommands(list []client.Change, payloads []string) {
	for i := range list {
		c := &list[i]
		db, key := database.Split([]byte(c.Key))
		if db != r.database {
			r.send("SELECT", strconv.Itoa(db))
			r.database = db
		}
		switch at := unixMs(c.ExpiresAt); {
		case c.Type == client.Deleted, c.Type == client.Expired:
			r.send("DEL", string(key))
		case c.Typed, c.LeftOut:
			if payloads[i] != "" { // otherwise the key is gone, and a later change deletes it
				r.send("RESTORE", string(key), strconv.FormatInt(at, 10), payloads[i], "REPLACE", "ABSTTL")
			}
		case at != 0:
			r.send("SET", string(key), string(c.Value), "PXAT", strconv.FormatInt(at, 10))
		default:
			r.send("SET", string(key), string(c.Value))
		}
	}
}

// dump returns the current value of a key in the format of DUMP, or "" if the key does not exist.
func (r *replica) dump(ctx context.Context, key string) (string, error) {
	reply, err := r.o.Client.DoRaw(ctx, resp.Args("DUMP", key), true, 2)
	if err != nil {
		return "", err
	}
	v, err := resp.ParseValue(reply)
	if err == nil && !v.Null {
		v.Bulk, err = r.convert(v.Bulk)
	}
	return string(v.Bulk), err
}

// convert returns a payload of DUMP that the replica can read. Redis does not send its version,
// so streams have the format that all versions know.
func (r *replica) convert(payload []byte) ([]byte, error) {
	switch {
	case r.valkey:
		return rdb.ForValkey(payload)
	case rdb.HasRecentStream(payload):
		return rdb.WithPlainStream(payload)
	}
	return rdb.ForRedis(payload)
}

// changeQueue holds the changes that the replica does not have yet. It keeps only the last change of each key.
type changeQueue struct {
	mu    sync.Mutex
	list  []client.Change // guarded by mu
	last  map[string]int  // position in list, by key; guarded by mu
	ready chan struct{}   // is signalled after each change
}

// errFlushed ends a replica's connection. Each partition reports a flush at its own time, so a
// FLUSHALL for the replica would delete later writes.
var errFlushed = errors.New("a database was emptied: the replica gets a new full copy")

// collect moves changes from the watcher to the queue as they arrive, because VegaDB does not keep them for
// long. It returns when the watch fails or ctx ends.
func (c *changeQueue) collect(ctx context.Context, w *client.Watcher) error {
	for change, err := range w.Changes(ctx) {
		if err != nil {
			return err
		}
		if change.Type == client.Cleared {
			return errFlushed
		}
		change.Previous = client.Previous{}
		c.mu.Lock()
		if i, known := c.last[change.Key]; known {
			c.list[i] = change
		} else {
			c.last[change.Key] = len(c.list)
			c.list = append(c.list, change)
		}
		c.mu.Unlock()
		timeutil.Signal(c.ready)
	}
	return ctx.Err()
}

// take empties the queue and returns its changes.
func (c *changeQueue) take() (list []client.Change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list = c.list
	c.list = nil
	c.last = map[string]int{}
	return list
}
