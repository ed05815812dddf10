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

// A value that is larger than a group goes ahead in chunks (loader.Stage), and its group only installs it.
//
// VEGA REPLAY does not report the results of ops, so an install must never fail. It cannot: each chunk is a group
// of its own, so no other Follower comes between them. And the staged value does not expire,
// because the standby's log time stays behind the time of the chunks.

// stage sends the value in a payload of DUMP, and appends the op that installs it to ops. Commit them before the
// next call. now is a time in unix ms that the standby's log time does not pass meanwhile. divisible is as
// in commit: earlier ops may free the memory that the value needs.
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

// addPart appends the ops of a part to the group. staged reports that it was one large value, such as that of a
// restore at the source.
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
