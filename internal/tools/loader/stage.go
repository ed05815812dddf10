package loader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file writes values that are too large for a single request. Such a value is staged: it is
// uploaded in chunks, during which it is invisible to other clients, and is then made the key's
// value in one step. For a value of two chunks, the commands are:
//
//	VEGA STAGE   key 0    chunk1
//	VEGA STAGE   key sum1 chunk2
//	VEGA INSTALL key sum2 expireAt REPLACE
//
// Each command carries the running checksum of all earlier chunks, which ties it to this upload. A
// real checksum is never 0, so 0 marks the first chunk.

// chunkBytes is the amount of data sent in each VEGA STAGE command. A chunk of this size fits
// within a node's lowest possible limits, even with the longest key.
const chunkBytes = 256 << 10

// Stage uploads a value of any type and size in chunks, without making it visible (see
// command.Stage). It calls send with each VEGA STAGE command, and returns the checksum to pass to
// InstallCommand. The arguments to send are valid only for the duration of the call.
//
// The error is either the one returned by send, or a resp.ServerError if the value is one that no
// node could store.
func Stage(key []byte, v *rdb.Value, send func(args [][]byte) error) (sum int64, err error) {
	// The chunks use the store's own entry format, so first import the value into a temporary
	// table.
	table := store.New(store.Options{Stripes: 1})
	defer table.Close()
	// Use the oldest format, because the server may be running an older version.
	importer := command.NewImporter(types.Table(), clusterversion.Oldest)
	// Pass time 0 to retain all hash fields, since only the node can decide which of them have
	// expired.
	err = importer.Store(table, table.Hash(nil), nil, v, store.Meta{}, 0)
	if err != nil {
		return 0, resp.ServerError("ERR " + err.Error())
	}
	view := table.NewView()
	defer view.Close()
	var unsent []byte
	for more := true; more; {
		entries := view.Next(nil)
		for i := range entries {
			unsent = command.AppendStaged(unsent, &entries[i])
		}
		more = len(entries) > 0
		for len(unsent) >= chunkBytes || (!more && len(unsent) > 0) {
			chunk := unsent[:min(len(unsent), chunkBytes)]
			if err := send([][]byte{[]byte("VEGA"), []byte("STAGE"), key, decimal(sum), chunk}); err != nil {
				return 0, err
			}
			sum = command.StagedSum(sum, chunk)
			unsent = unsent[len(chunk):]
		}
	}
	return sum, nil
}

// InstallCommand returns the command that atomically makes the staged value the value of key.
// expireAt is in Unix milliseconds, and zero means no expiration.
func InstallCommand(key []byte, sum, expireAt int64, ifAbsent bool) [][]byte {
	mode := "REPLACE"
	if ifAbsent {
		mode = "NX"
	}
	return [][]byte{[]byte("VEGA"), []byte("INSTALL"), key, decimal(sum), decimal(expireAt), []byte(mode)}
}

// discardTimeout limits the time spent discarding a staged value after an error. If the attempt
// fails, the staged value eventually expires.
const discardTimeout = 2 * time.Second

// storeStaged stores a record that is too large for a batch by staging and then installing it.
// Other clients see either the old value or the new value with its expiration time. The exception
// is when there is not enough memory for both values: the old value is then deleted first, and the
// key is missing in between. It is safe to call storeStaged again after an error.
func storeStaged(ctx context.Context, db *client.Client, r *Record, ifAbsent bool) (err error) {
	v := &rdb.Value{Text: r.Value}
	if r.Typed {
		v, err = rdb.Restore(r.Value)
	}
	if errors.Is(err, rdb.ErrBadValue) {
		return err
	}
	// RESTORE rejects an empty collection, but a snapshot may have one, and Redis skips it too.
	if err == nil && r.Typed && v.IsEmpty() {
		return nil
	}
	// The offer holds the limits and the clock that the server announced to this client.
	offer, connected := nodeclient.Of(db).Offer()
	if err == nil && connected && !r.Accepted {
		err = command.CheckValue(v, int64(offer.Limits.MaxValue))
	}
	if err != nil {
		return resp.ServerError(err.Error())
	}
	k := &remoteKey{ctx: ctx, db: db, key: r.Key}
	// k sends commands for this key and retains the first error in k.err. The first argument of
	// k.do specifies whether the command is read-only.
	unsent := len(r.Value) // an estimate
	sum, err := Stage(r.Key, v, func(args [][]byte) error {
		k.do(false, args)
		unsent -= chunkBytes
		return k.err
	})
	if err != nil && k.err == nil { // the value itself is invalid; nothing was sent
		return err
	}
	if err != nil {
		// Try to discard the chunks that were already uploaded.
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
		defer cancel()
		// An INSTALL whose checksum (0) does not match discards the staged value instead of
		// installing it.
		_, _ = db.DoKey(cleanup, r.Key, InstallCommand(r.Key, 0, 0, true), false, 2)
		// If the old value occupies more memory than the rest of the upload needs, delete it and
		// start over.
		if errors.Is(err, client.ErrMemoryLimit) && !ifAbsent && deleteIfLarger(ctx, db, r.Key, unsent) {
			if err := storeStaged(ctx, db, r, false); err != nil {
				return fmt.Errorf("%w; its old value was deleted to free memory", err)
			}
			return nil
		}
		return fmt.Errorf("stage the large value of %.64q: %w", r.Key, err)
	}
	expireAt := r.ExpireAt
	if expireAt == 0 && r.TTL > 0 {
		offer, _ = nodeclient.Of(db).Offer()
		expireAt = cmp.Or(int64(offer.ClockMs), time.Now().UnixMilli()) + min(r.TTL, maxTTL)
	}
	if installed := k.do(false, InstallCommand(r.Key, sum, expireAt, ifAbsent)); k.err == nil && installed.N == 0 {
		return ErrPresent
	}
	r.noteOutcome(k.err)
	return k.err
}

// deleteIfLarger deletes key if doing so would free more than minBytes, and more than one chunk. It
// reports whether it deleted the key.
func deleteIfLarger(ctx context.Context, db *client.Client, key []byte, minBytes int) bool {
	k := &remoteKey{ctx: ctx, db: db, key: key}
	usage := k.do(true, append(resp.Args("MEMORY", "USAGE"), key))
	return usage.N > int64(max(minBytes, chunkBytes)) && k.do(false, [][]byte{[]byte("DEL"), key}).N == 1
}
