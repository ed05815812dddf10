package lead

import (
	"context"
	"strconv"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file finds out which keys a replica cannot hold. A replica never sends errors to its
// primary, and does not announce its modules or its number of databases. All that it sends is its
// offset in the stream, once a second and whenever it executes REPLCONF GETACK. A checked write
// therefore makes that command depend on the write's failure:
//
//	WATCH key
//	RESTORE key …       if this succeeds, it aborts the transaction below
//	MULTI
//	DEL key             an outdated value would be mistaken for the current one
//	REPLCONF GETACK *   twice, which distinguishes it from a periodic acknowledgment
//	REPLCONF GETACK *
//	EXEC
//
// A replica's offset does not advance within a transaction, so two acknowledgments of the offset
// before MULTI mean that the write failed.

// failureAcks is the number of acknowledgments with which a replica reports a failed write.
const failureAcks = 2

// acknowledgments passes a replica's offsets from the goroutine that reads them to the feed.
type acknowledgments struct {
	arrived chan struct{} // signaled by each acknowledgment; capacity 1

	mu      sync.Mutex
	highest int64         // guarded by mu; -1 until the replica has loaded the snapshot
	counts  map[int64]int // acknowledgments of each checked write's offset; guarded by mu
}

func newAcknowledgments() *acknowledgments {
	return &acknowledgments{arrived: make(chan struct{}, 1), highest: -1, counts: map[int64]int{}}
}

func (a *acknowledgments) add(offset int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.highest = max(a.highest, offset)
	if _, expected := a.counts[offset]; expected {
		a.counts[offset]++
	}
	timeutil.Signal(a.arrived)
}

// expect starts counting the acknowledgments of offset.
func (a *acknowledgments) expect(offset int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.counts[offset] = 0
}

// failed reports whether the checked write at offset has failed, and forgets that write. The
// replica must have acknowledged a later offset.
func (a *acknowledgments) failed(offset int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer delete(a.counts, offset)
	return a.counts[offset] >= failureAcks
}

// reached returns the replica's offset, or -1 until it has loaded the snapshot.
func (a *acknowledgments) reached() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.highest
}

// await waits until the replica has reached offset. If the replica falls silent, serve cancels ctx.
func (a *acknowledgments) await(ctx context.Context, offset int64) error {
	for a.reached() < offset {
		select {
		case <-a.arrived:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// sendChecked sends a command that modifies key unless it fails. It returns the offset to pass to
// acknowledgments.failed after awaitReplica.
func (r *replica) sendChecked(key string, command ...string) (offset int64) {
	r.send("WATCH", key)
	r.send(command...)
	offset = r.offset.Load()
	r.acks.expect(offset)
	r.send("MULTI")
	r.send("DEL", key)
	for range failureAcks {
		r.send("REPLCONF", "GETACK", "*")
	}
	r.send("EXEC")
	return offset
}

// awaitReplica waits until the replica has executed everything that was sent to it.
func (r *replica) awaitReplica(ctx context.Context) error {
	offset := r.offset.Load()
	r.send("REPLCONF", "GETACK", "*")
	if err := r.w.Flush(); err != nil {
		return err
	}
	return r.acks.await(ctx, offset)
}

// selectDatabase selects db on the replica, or reports that the replica lacks it. Such a replica
// would ignore SELECT and apply the next changes to another database, so the first use of a
// database tries to move a temporary key there.
func (r *replica) selectDatabase(ctx context.Context, db int) (exists bool, err error) {
	number := strconv.Itoa(db)
	if db > r.highestPresent && db < r.lowestAbsent {
		key := "vegadb:lead:" + randomID()
		r.send("SELECT", "0")
		r.send("SET", key, "")
		move := r.sendChecked(key, "MOVE", key, number)
		r.send("SELECT", number)
		r.send("DEL", key)
		if err := r.awaitReplica(ctx); err != nil {
			return false, err
		}
		if r.acks.failed(move) {
			r.lowestAbsent = db
			r.database = 0
		} else {
			r.highestPresent = db
			r.database = db
		}
	}
	if db >= r.lowestAbsent {
		return false, nil
	}
	if db != r.database {
		r.send("SELECT", number)
		r.database = db
	}
	return true, nil
}

// markMissing records that the replica cannot hold a key, given in its stored form, and names the
// key unless it was already missing.
func (r *replica) markMissing(stored, needs string) {
	if !r.missing[stored] {
		r.missing[stored] = true
		db, key := database.Split([]byte(stored))
		r.o.Logf("replica %s cannot hold key %.200q of database %d, which needs %s",
			r.conn.RemoteAddr(), key, db, needs)
	}
}

// reportMissing tells the user if the number of missing keys has changed since the last call.
func (r *replica) reportMissing() {
	switch n := len(r.missing); n {
	case r.missingReported:
	case 0:
		r.o.Logf("replica %s no longer lacks any keys", r.conn.RemoteAddr())
	default:
		r.o.Logf("replica %s is incomplete (missing keys: %d); streaming changes to the other keys",
			r.conn.RemoteAddr(), n)
	}
	r.missingReported = len(r.missing)
}
