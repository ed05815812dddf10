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
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// chunkBytes is the size of one step of Stage. The smallest limits of a node allow it, with the longest key.
const chunkBytes = 256 << 10

// Stage calls send with each VEGA STAGE for a value, and returns the checksum for InstallCommand. It is for
// values of any type and size: see command.Stage. The arguments of send are valid during the call.
// The error is that of send, or a resp.ServerError if no node could store the value.
func Stage(key []byte, v *rdb.Value, send func(args [][]byte) error) (sum int64, err error) {
	table := store.New(store.Options{Stripes: 1})
	defer table.Close()
	importer := command.NewImporter(types.Table(), clusterversion.Oldest) // the server may be older
	// The time 0 keeps all fields of a hash. Only the node can tell which ones have expired.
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

// InstallCommand returns the command that gives key its staged value. expireAt is in unix ms; 0: never.
func InstallCommand(key []byte, sum, expireAt int64, ifAbsent bool) [][]byte {
	mode := "REPLACE"
	if ifAbsent {
		mode = "NX"
	}
	return [][]byte{[]byte("VEGA"), []byte("INSTALL"), key, decimal(sum), decimal(expireAt), []byte(mode)}
}

// discardTimeout limits the attempt to free a staged value after an error. Otherwise the value expires.
const discardTimeout = 2 * time.Second

// storeStaged stores a record that does not fit into a batch. Other clients see the old value
// or the new one, with its expiry. Only if the memory cannot hold both, the key is absent in between. After an
// error it can be called again.
func storeStaged(ctx context.Context, db *client.Client, r *Record, ifAbsent bool) (err error) {
	v := &rdb.Value{Text: r.Value}
	if r.Typed {
		v, err = rdb.Restore(r.Value)
	}
	offer, connected := db.Offer()
	if err == nil && connected && !r.Accepted {
		err = command.CheckValue(v, int64(offer.Limits.MaxValue))
	}
	if err != nil {
		return resp.ServerError(err.Error())
	}
	k := &remoteKey{ctx: ctx, db: db, key: r.Key}
	unsent := len(r.Value) // about
	sum, err := Stage(r.Key, v, func(args [][]byte) error {
		k.do(false, args)
		unsent -= chunkBytes
		return k.err
	})
	if err != nil && k.err == nil { // the value itself is the cause, and nothing was sent
		return err
	}
	if err != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
		defer cancel()
		_, _ = db.DoKey(cleanup, r.Key, InstallCommand(r.Key, 0, 0, true), false, 2)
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
		offer, _ = db.Offer()
		expireAt = cmp.Or(int64(offer.ClockMs), time.Now().UnixMilli()) + min(r.TTL, maxTTL)
	}
	if installed := k.do(false, InstallCommand(r.Key, sum, expireAt, ifAbsent)); k.err == nil && installed.N == 0 {
		return ErrPresent
	}
	r.written = r.written || k.err == nil
	return k.err
}

// deleteIfLarger deletes a key if that frees more than so many bytes, and reports whether it did.
func deleteIfLarger(ctx context.Context, db *client.Client, key []byte, bytes int) bool {
	k := &remoteKey{ctx: ctx, db: db, key: key}
	usage := k.do(true, append(resp.Args("MEMORY", "USAGE"), key))
	return usage.N > int64(max(bytes, chunkBytes)) && k.do(false, [][]byte{[]byte("DEL"), key}).N == 1
}
