package standby

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The Follower replicates a source cluster to a standby cluster. It writes to the standby in
// groups: batches of ops (encoded writes) that are applied atomically by one VEGA REPLAY command. A
// value that is too large for a group is first staged, that is, uploaded invisibly in chunks (see
// loader.Stage). Its group then contains only the op that installs it under its key.
//
// VEGA REPLAY does not report the results of individual ops, so the install must never fail. Two
// things ensure this. First, each chunk is committed as its own group, and a group applies only if
// no other group has been committed since the writer's previous one. Another Follower therefore
// cannot interleave its chunks. Second, the staged value cannot expire. Expiry follows the
// standby's log time, a clock that is driven by its log, and that clock stays behind the timestamp
// of the chunks.

// stage uploads the value in a DUMP payload and appends the op that installs it to ops. The caller
// must commit the returned ops before calling stage again.
//
// now is a time, in Unix milliseconds, that the standby's log time will not pass before the
// install. divisible reports whether the caller can retry with a smaller group. If so, stage fails
// instead of waiting when the standby is out of memory, because committing the earlier ops
// separately may free the memory that the value needs.
func (t *target) stage(
	ctx context.Context, ops, key, payload []byte, expireAt, now int64, divisible bool,
) ([]byte, error) {
	v, err := rdb.Restore(payload)
	if err != nil {
		return nil, fmt.Errorf("key %.100q: %w", key, err)
	}
	sum, err := loader.Stage(key, v, func(args [][]byte) error {
		return t.commit(ctx, command.AppendCall(command.AppendTime(nil, now), args), t.state, divisible)
	})
	return command.AppendCall(ops, loader.InstallCommand(key, sum, expireAt, false)), err
}

// addPart appends one part of a source transaction, that is, its writes to one partition, to the
// current group. It reports whether the part was a single large value that had to be staged, as
// happens after a restore at the source.
func (s *stream) addPart(ctx context.Context, r *changelog.Record) (staged bool, err error) {
	s.ops = command.AppendTime(s.ops, r.Time)
	var e command.Effect
	rest, err := e.Decode(r.Ops)
	storesOneValue := err == nil && len(rest) == 0 && e.Name == "store"
	if !storesOneValue || e.Kind == store.KindString || len(e.Value) <= groupBytes {
		s.ops = append(s.ops, r.Ops...)
		return false, nil
	}
	payload, err := redo.Dump(types.Table(), &e)
	if err == nil {
		s.ops, err = s.target.stage(ctx, s.ops, e.Key, payload, e.At, r.Time, s.count > 1)
	}
	return true, err
}
