package follow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// The commands of an append-only file are old, so a key must outlive its expiry until all of them are executed:
//
//	SET s 1 PXAT yesterday
//	PEXPIREAT s tomorrow       must find s
//
// A Replay adds a constant to each expiry, and subtracts it at the end. Meanwhile the server keeps
// the expiries, with all its rules: RENAME and MOVE take them along, and a list that becomes empty
// loses its own.

// postponement is that constant, in ms: 1,115 years. Twice as much is the latest expiry that a
// hash's field can have.
const postponement = 1 << 45

var errFarExpiry = errors.New("an expiry between the years 3084 and 4199 " +
	"cannot be loaded from an append-only file: load a snapshot (BGSAVE) instead")

func isPostponed(at int64) bool { return at > postponement && at <= 2*postponement }

// postpone returns the expiry that VegaDB gets while the files are loaded. Times are unix ms; 0: never.
func postpone(at int64) (int64, error) {
	switch {
	case isPostponed(at):
		return 0, errFarExpiry
	case at > 0 && at <= postponement:
		at += postponement
	}
	return at, nil
}

// expiryArgument returns the index of the argument that is an expiry in unix ms, or 0. Servers
// convert all other forms before they log a command.
func expiryArgument(q *request) int {
	option := func(name string, from int) int { // the index behind it
		for i := from; i < len(q.args) && !resp.EqualFold(q.args[i], "fields"); i++ {
			if resp.EqualFold(q.args[i], name) {
				return i + 1
			}
		}
		return 0
	}
	switch {
	case len(q.args) < 3:
	case q.is("pexpireat"), q.is("hpexpireat"), q.is("restore") && option("absttl", 4) > 0:
		return 2
	case q.is("set"):
		return option("pxat", 3)
	case q.is("hsetex"):
		return option("pxat", 2)
	case q.is("msetex"):
		if pairs, ok := resp.ParseInt(q.args[1]); ok && pairs > 0 && pairs < int64(len(q.args)) {
			return option("pxat", 2+2*int(pairs))
		}
	}
	return 0
}

// postponeCommand returns a command as VegaDB should execute it.
func postponeCommand(q *request) (args [][]byte, err error) {
	args = slices.Clone(q.args)
	if i := expiryArgument(q); i > 0 && i < len(args) {
		if at, ok := resp.ParseInt(args[i]); ok {
			at, err = postpone(at)
			args[i] = strconv.AppendInt(nil, at, 10)
		}
	}
	if err == nil && q.is("restore") && len(args) > 3 {
		args[3], err = postponeFields(args[3])
	}
	return args, err
}

// postponeFields postpones the expiries in a payload of DUMP.
func postponeFields(payload []byte) ([]byte, error) {
	if !rdb.FieldsExpire(payload) {
		return payload, nil
	}
	v, err := rdb.Restore(payload)
	if err != nil {
		return nil, err
	}
	for i := range v.Elements {
		v.Elements[i].ExpireAt, err = postpone(v.Elements[i].ExpireAt)
		if err != nil {
			return nil, err
		}
	}
	return rdb.Dump(v), nil
}

// postponing postpones the expiries of a snapshot's records.
type postponing struct{ *loader.RDBReader }

func (p *postponing) Read(out *loader.Record) (err error) {
	if err := p.RDBReader.Read(out); err != nil {
		return err
	}
	out.ExpireAt, err = postpone(out.ExpireAt)
	if err == nil && out.Typed {
		out.Value, err = postponeFields(out.Value)
	}
	if err != nil {
		return fmt.Errorf("at byte %d: key %.64q: %w", out.Offset, out.Key, err)
	}
	return nil
}

// restoreAllExpiries gives all keys and fields their true expiry. It is idempotent: a true expiry
// never looks like a postponed one.
func (r *Replay) restoreAllExpiries(ctx context.Context) error {
	for e, err := range loader.Entries(ctx, r.Client) {
		if err == nil {
			err = restoreExpiries(r.state, &e)
		}
		if err == nil && len(r.state.sent) >= batchSteps {
			_, err = r.state.lastReply()
		}
		if err != nil {
			return err
		}
	}
	_, err := r.state.lastReply()
	return err
}

func restoreExpiries(s *replayState, e *client.Entry) error {
	db, key := database.Split([]byte(e.Key))
	restore := func(command string, at int64, more ...string) {
		if isPostponed(at) {
			s.choose(db)
			s.send(append([]string{command, string(key), strconv.FormatInt(at-postponement, 10)}, more...)...)
		}
	}
	restore("PEXPIREAT", e.ExpiresAt.UnixMilli())
	if !e.Typed || !rdb.FieldsExpire(e.Value) {
		return nil
	}
	v, err := rdb.Restore(e.Value)
	if err != nil {
		return err
	}
	for _, field := range v.Elements {
		restore("HPEXPIREAT", field.ExpireAt, "FIELDS", "1", string(field.Key))
	}
	return nil
}
