package lead

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// This file implements the sending side of Redis replication, with VegaDB acting as the primary of
// a Redis or Valkey replica. It sends a snapshot of all keys in RDB format, and then translates the
// changes reported by a VegaDB watch into SET, RESTORE and DEL commands. The watch starts before
// the snapshot, so that no change is missed.

// feed sends the replica a snapshot and then streams changes to it, until an error occurs, ctx is
// done or Options.Stop is closed. It returns nil only if the replica then has all the data. psync
// is false if the replica used the legacy SYNC command, which is not supported.
func (r *replica) feed(ctx context.Context, psync bool) error {
	start := time.Now()
	watcher, err := r.o.Client.WatchPrefix(ctx, "", client.WithAllDatabases())
	if err != nil {
		return fmt.Errorf("watch all keys: %w", err)
	}
	queue := &changeQueue{last: map[string]int{}, ready: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancelCause(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel(nil)
	helpers.Go(func() { r.reportLag(ctx, queue) })
	collecting, endCollecting := context.WithCancel(ctx)
	defer endCollecting()
	collected := make(chan struct{})
	helpers.Go(func() {
		defer close(collected)
		if err := queue.collect(watcher.Changes(collecting)); !errors.Is(err, client.ErrCanceled) {
			cancel(err)
		}
	})
	r.transferring.Store(true)
	n, deferred, err := r.sendSnapshot(ctx, psync)
	if err != nil {
		return err
	}
	r.silence.Reset(timeout)
	r.transferring.Store(false)
	// A replica looks for the EOF mark only in the last 40 bytes of each read, and would miss the
	// mark if a command followed it. Wait for the first REPLCONF ACK before sending anything else.
	if err := r.acks.await(ctx, 0); err != nil {
		return err
	}
	if err := errors.Join(r.sendChanges(ctx, deferred), r.w.Flush()); err != nil {
		return err
	}
	if len(r.missing) == 0 {
		r.o.Logf("replica %s: %d keys sent in %v; now streaming changes",
			r.conn.RemoteAddr(), n, time.Since(start).Round(time.Millisecond))
	}
	r.reportMissing()
	ping := time.Tick(pingEvery)
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.o.Stop:
			// The watch keeps running while the backlog is sent, which can take a long time.
			if err := r.drain(ctx, queue); err != nil {
				return err
			}
			endCollecting()
			<-collected
			return r.finish(ctx, watcher, queue)
		case <-ping:
			r.send("PING")
			r.followMetadata(ctx)
			r.reportMissing()
		case <-queue.ready:
			if err := r.sendQueued(ctx, queue); err != nil {
				return err
			}
			if r.missingReported == 0 { // later changes of the number wait for the next ping
				r.reportMissing()
			}
		}
		if err := r.w.Flush(); err != nil {
			return err
		}
	}
}

// deadlineWriter sets a new deadline for each small piece that it writes. A single deadline would
// not work, because a snapshot or a large value can take arbitrarily long on a slow link.
type deadlineWriter struct{ conn net.Conn }

func (d deadlineWriter) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, 64<<10) {
		if err := d.conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return written, err
		}
		n, err := d.conn.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// sendSnapshot sends all keys as an RDB file and returns the number of keys sent. The file's length
// is not known in advance, so it is terminated by a random EOF mark, as in Redis's diskless
// replication. A replica exits if its snapshot contains anything that it cannot load, so the keys
// for which that is possible are returned in deferred, and must be sent as commands afterward.
func (r *replica) sendSnapshot(ctx context.Context, psync bool) (n int64, deferred []client.Change, err error) {
	if !psync {
		return 0, nil, errors.New("the replica is older than Redis 4")
	}
	mark := randomID()
	if _, err := fmt.Fprintf(r.w, "+FULLRESYNC %s 0\r\n$EOF:%s\r\n", randomID(), mark); err != nil {
		return 0, nil, err
	}
	newWriter := rdb.NewWriter
	if r.valkey {
		newWriter = rdb.NewValkeyWriter
	}
	w := newWriter(r.w)
	if err := r.addMetadata(ctx, w); err != nil {
		return 0, nil, err
	}
	for e, err := range loader.Entries(ctx, r.o.Client, client.WithAllDatabases()) {
		if err != nil {
			return n, nil, err
		}
		db, key := database.Split([]byte(e.Key))
		payload := e.Value
		if !e.Typed {
			payload = rdb.Dump(&rdb.Value{Text: e.Value})
		}
		if payload, err = r.convert(payload); err != nil {
			return n, nil, err
		}
		n++
		if db >= database.Low || rdb.Requirement(payload) != "" || rdb.FormsOf(payload, 0) != 0 {
			deferred = append(deferred, client.Change{Key: e.Key, Typed: true, ExpiresAt: e.ExpiresAt})
			continue
		}
		if err := w.Add(db, key, unixMs(e.ExpiresAt), payload); err != nil {
			return n, nil, err
		}
		r.highestPresent = max(r.highestPresent, db)
	}
	if err := w.Close(); err != nil {
		return n, nil, err
	}
	if _, err := r.w.WriteString(mark); err != nil {
		return n, nil, err
	}
	return n, deferred, r.w.Flush()
}

// addMetadata writes the function libraries to the snapshot. They must be included because a
// replica deletes its own libraries when it loads a snapshot.
func (r *replica) addMetadata(ctx context.Context, w *rdb.Writer) error {
	meta, unread := metadata.Read(ctx, r.o.Client)
	r.reportLeftOut(append(unread, meta.UnknownToRedis()...))
	r.libraries = meta.Libraries
	return meta.WriteRDB(w)
}

// followMetadata sends the function libraries to the replica if they have changed. It must be
// called periodically, because watches do not report metadata changes.
func (r *replica) followMetadata(ctx context.Context) {
	meta, unread := metadata.Read(ctx, r.o.Client)
	if ctx.Err() != nil {
		return
	}
	r.reportLeftOut(append(unread, meta.UnknownToRedis()...))
	if meta.Libraries != nil && !slices.EqualFunc(meta.Libraries, r.libraries, bytes.Equal) {
		r.send("FUNCTION", "RESTORE", string(rdb.DumpLibraries(meta.Libraries)), "FLUSH")
		r.libraries = meta.Libraries
	}
}

// reportLeftOut logs the items in missing that were not already missing on the previous call.
func (r *replica) reportLeftOut(missing []string) {
	for _, what := range missing {
		if !slices.Contains(r.leftOut, what) {
			r.o.Logf("replica %s: left out: %s", r.conn.RemoteAddr(), what)
		}
	}
	r.leftOut = missing
}

// unixMs returns t in Unix milliseconds, or 0 for the zero time.
func unixMs(t time.Time) int64 { return max(t.UnixMilli(), 0) }

// send buffers a command for the replica.
func (r *replica) send(args ...string) {
	n, _ := r.w.Write(resp.AppendCommand(nil, args)) // any error is reported by Flush
	r.offset.Add(int64(n))
}

// sendQueued empties the queue and sends its changes.
func (r *replica) sendQueued(ctx context.Context, queue *changeQueue) error {
	for chunk := range slices.Chunk(queue.take(), dumpBatchSize) {
		if err := r.sendChanges(ctx, chunk); err != nil {
			return err
		}
		queue.sent.Add(int64(len(chunk)))
	}
	return nil
}

// sendChanges sends the new state of the changed keys.
func (r *replica) sendChanges(ctx context.Context, list []client.Change) error {
	for chunk := range slices.Chunk(list, dumpBatchSize) {
		payloads, err := r.fetchPayloads(ctx, chunk)
		if err != nil {
			return err
		}
		if err := r.sendCommands(ctx, chunk, payloads); err != nil {
			return err
		}
	}
	return nil
}

// dumpBatchSize is the number of values that are fetched concurrently.
const dumpBatchSize = 64

// fetchPayloads fetches DUMP payloads for the values that the watch did not deliver: non-string
// values (Typed), and values that were omitted from their change (LeftOut). payloads[i] corresponds
// to list[i].
func (r *replica) fetchPayloads(ctx context.Context, list []client.Change) (payloads [][]byte, err error) {
	payloads = make([][]byte, len(list))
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

// sendCommands sends a SET, RESTORE or DEL for each change, and records which keys the replica
// cannot hold. payloads is the result of fetchPayloads.
func (r *replica) sendCommands(ctx context.Context, list []client.Change, payloads [][]byte) error {
	checked := map[int]int64{} // the offsets of checked writes, by index in list
	for i := range list {
		c := &list[i]
		db, name := database.Split([]byte(c.Key))
		key := string(name)
		selected, err := r.selectDatabase(ctx, db)
		if err != nil {
			return err
		}
		fetched := c.Typed || c.LeftOut
		switch at := unixMs(c.ExpiresAt); {
		case c.Type == client.Deleted, c.Type == client.Expired, fetched && len(payloads[i]) == 0:
			if selected {
				r.send("DEL", key)
			}
		case !selected:
			r.markMissing(c.Key, fmt.Sprintf("a databases setting above %d", db))
			continue
		case fetched && rdb.FormsOf(payloads[i], 0) != 0:
			if err := r.sendStream(key, at, payloads[i]); err != nil {
				return err
			}
		case fetched && rdb.Requirement(payloads[i]) != "":
			checked[i] = r.sendChecked(key, restoreCommand(key, at, payloads[i])...)
			continue
		case fetched:
			r.send(restoreCommand(key, at, payloads[i])...)
		case at != 0:
			r.send("SET", key, string(c.Value), "PXAT", strconv.FormatInt(at, 10))
		default:
			r.send("SET", key, string(c.Value))
		}
		delete(r.missing, c.Key)
	}
	if len(checked) == 0 {
		return nil
	}
	if err := r.awaitReplica(ctx); err != nil {
		return err
	}
	for i, offset := range checked {
		if r.acks.failed(offset) {
			r.markMissing(list[i].Key, rdb.Requirement(payloads[i]))
		} else {
			delete(r.missing, list[i].Key)
		}
	}
	return nil
}

func restoreCommand(key string, expireAt int64, payload []byte) []string {
	return []string{"RESTORE", key, strconv.FormatInt(expireAt, 10), string(payload), "REPLACE", "ABSTTL"}
}

// sendStream sends a stream that depends on the rdb.Form. No payload suits all replicas, and a
// Redis replica does not announce its version. The stream is therefore restored without its
// entries, which follow as commands in the same transaction.
func (r *replica) sendStream(key string, expireAt int64, payload []byte) error {
	v, err := rdb.Restore(payload)
	if err != nil {
		return fmt.Errorf("key %.100q: %w", key, err)
	}
	s := v.Stream
	v.Stream = &rdb.Stream{Added: s.Added, Groups: s.Groups}
	v.Stream.MakePlain()
	r.send("MULTI")
	r.send(restoreCommand(key, expireAt, rdb.Dump(v))...)
	for _, e := range s.Entries {
		add := []string{"XADD", key, e.ID.String()}
		for _, field := range e.Fields {
			add = append(add, string(field))
		}
		r.send(add...)
	}
	added := strconv.FormatUint(s.Added, 10)
	r.send("XSETID", key, s.Last.String(), "ENTRIESADDED", added, "MAXDELETEDID", s.MaxDeleted.String())
	r.send("EXEC")
	return nil
}

// dump returns the current value of key as a DUMP payload, or nil if the key does not exist.
func (r *replica) dump(ctx context.Context, key string) ([]byte, error) {
	// The last two arguments mark the command as read-only and request a RESP2 reply.
	reply, err := r.o.Client.DoRaw(ctx, resp.Args("DUMP", key), true, 2)
	if err != nil {
		return nil, err
	}
	v, err := resp.ParseValue(reply)
	if err == nil && !v.Null {
		v.Bulk, err = r.convert(v.Bulk)
	}
	return v.Bulk, err
}

// convert translates a DUMP payload into a form that the replica can read. A Redis replica does not
// announce its version, so streams are converted to the format that every version understands.
func (r *replica) convert(payload []byte) ([]byte, error) {
	switch {
	case r.valkey:
		return rdb.ForValkey(payload)
	case rdb.HasRecentStream(payload):
		return rdb.WithPlainStream(payload)
	}
	return rdb.ForRedis(payload)
}

// changeQueue holds the changes that have not yet been sent to the replica. It retains only the
// latest change for each key.
type changeQueue struct {
	mu    sync.Mutex
	list  []client.Change // guarded by mu
	last  map[string]int  // each key's index in list; guarded by mu
	ready chan struct{}   // signaled after each change

	// added counts the entries that have ever been appended to list, and sent those that were sent.
	added, sent atomic.Int64
	// writes counts the changes other than expirations, which a replica does not depend on.
	writes atomic.Int64
}

// errFlushed closes a replica's connection after a flush, which forces a full resynchronization.
// The flush cannot simply be forwarded: each partition reports it at a different time, so a
// FLUSHALL on the replica could delete writes that came after the flush.
var errFlushed = errors.New("a database was flushed, so the replica must perform a full resynchronization")

// collect moves changes from a watcher into the queue as soon as they arrive, because VegaDB
// retains them only briefly.
func (c *changeQueue) collect(changes iter.Seq2[client.Change, error]) error {
	for change, err := range changes {
		if err != nil {
			return err
		}
		if change.Type == client.Cleared {
			return errFlushed
		}
		if change.Type != client.Expired {
			c.writes.Add(1)
		}
		// The old value is not needed, so do not keep it in the queue.
		change.Previous = client.Previous{}
		c.mu.Lock()
		if i, known := c.last[change.Key]; known {
			c.list[i] = change
		} else {
			c.last[change.Key] = len(c.list)
			c.list = append(c.list, change)
			c.added.Add(1)
		}
		c.mu.Unlock()
		timeutil.Signal(c.ready)
	}
	return nil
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
