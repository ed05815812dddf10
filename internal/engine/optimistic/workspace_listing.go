package optimistic

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// KEYS, SCAN, DBSIZE, FLUSHDB and FLUSHALL in scripts and transactions. They see the node's keys
// together with the changes of the copies. They depend on keys that do not exist yet, which no check
// of a version can protect. So the job reserves its partitions. See docs/decisions/0033.

// execute executes a command for which request.AboutAllKeys is true.
func (l listing) execute(w *resp.Writer, cmd request.Command) error {
	ws, e := l.ws, l.ws.runner
	if err := l.reserve(cmd); err != nil {
		return err
	}
	defer func() { ws.position = max(ws.position, e.LatestPosition()) }()

	switch cmd.Spec.Name {
	case "keys", "scan", "randomkey":
		return ws.list(w, cmd, l)
	case "dbsize":
		w.Int(l.countKeys())
		return ws.abortErr
	}
	db, err := request.FlushedDatabase(cmd.Spec, cmd.Args, ws.Database)
	if err != nil {
		return err
	}
	return l.flush(w, db)
}

// reserve stops other writes to the partitions that a command is about.
func (l listing) reserve(cmd request.Command) error {
	ws, e := l.ws, l.ws.runner
	if ws.view != nil {
		return ws.view.reserveAll()
	}
	if e.Node.Clustered() {
		slots := e.Slots.Load()
		slot, err := request.ListedSlot(slots, cmd.Spec, cmd.Args)
		if err != nil {
			return ws.outgrowPartition()
		}
		if err := ws.pinPartition(e.Partitions[slots.OfSlot(slot)], slot); err != nil {
			return err
		}
	}
	if !ws.pipeline.drain() { // the tables must have the keys that earlier jobs have created
		ws.abort(errPostponed)
		return errPostponed
	}
	if !ws.listed {
		if err := ws.batch.reservePartitions(); err != nil {
			return ws.endAttempt(err)
		}
		ws.listed = true
	}
	return nil
}

func (ws *workspace) list(w *resp.Writer, cmd request.Command, from request.KeySource) error {
	caller := request.Caller{User: ws.caller.User, Database: ws.Database, Now: ws.now}
	return ws.runner.NewLister(checkedSource{from, ws}, caller, jobAccount{ws}).Execute(w, cmd)
}

// checkedSource lets a job leave its lane while it lists keys.
type checkedSource struct {
	request.KeySource
	ws *workspace
}

func (s checkedSource) Failure() error {
	if !s.ws.MayContinue(0) {
		return s.ws.abortErr
	}
	return s.KeySource.Failure()
}

// listing has all keys as the present job of a workspace sees them. It implements request.KeySource.
type listing struct{ ws *workspace }

// reaches reports whether the job can use the keys of a partition.
func (l listing) reaches(p *node.Partition) bool { return l.ws.partition == nil || p == l.ws.partition }

// Walk implements request.KeySource. The entries that jobs have created come at the end.
func (l listing) Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	ws := l.ws
	visitCopy := func(key []byte) {
		if _, _, found := ws.Find(key, &ws.entry); found {
			if ws.view.travels() {
				ws.view.ShowKind(&ws.entry)
			}
			visit(&ws.entry)
		}
	}
	next = l.scan(only, cursor, limit, func(e *store.Entry) {
		switch _, copied := ws.usedAt[string(e.Key)]; {
		case command.Expired(e.ExpireAt, ws.now):
		case copied:
			visitCopy(e.Key)
		default:
			visit(e)
		}
	})
	for i := 0; next == 0 && i < len(ws.used); i++ {
		if k := &ws.used[i]; k.version == 0 {
			visitCopy([]byte(k.key))
		}
	}
	return next
}

// RandomCursor implements request.KeySource.
func (l listing) RandomCursor(int) uint64 { return request.RandomPartition(l.ws.runner.Slots.Load()) }

// scan visits the entries of the partitions, without the changes of the jobs.
func (l listing) scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	ws := l.ws
	if ws.view == nil {
		return ws.runner.Scan(only, cursor, limit, l.reaches, visit)
	}
	next, err := ws.view.Scan(only, cursor, limit, visit)
	if err != nil {
		_ = ws.endAttempt(err) // Failure returns it
	}
	return next
}

// count is scan for DBSIZE.
func (l listing) count() int64 {
	ws := l.ws
	if ws.view == nil {
		return ws.runner.CountKeys(ws.Database, l.reaches)
	}
	n, err := ws.view.CountKeys(ws.Database)
	if err != nil {
		_ = ws.endAttempt(err) // the job ends with it
	}
	return n
}

// Failure implements request.KeySource.
func (l listing) Failure() error {
	if l.ws.batch.listingExpired() {
		return reserve.ErrTooLong
	}
	return l.ws.abortErr
}

// countKeys answers DBSIZE. As outside of a script, it counts expired keys that are not deleted yet,
// but not after a flush.
func (l listing) countKeys() (n int64) {
	ws := l.ws
	flushed := ws.flushed&(1<<ws.Database) != 0
	if !flushed {
		n = l.count()
	}
	for i := range ws.used {
		k := &ws.used[i]
		key := []byte(k.key)
		if db, _ := database.Split(key); db != ws.Database {
			continue
		}
		if _, _, found := ws.Find(key, &ws.entry); found {
			n++
		}
		if k.version != 0 && !flushed {
			n--
		}
	}
	return n
}

// flush deletes each key of a database, or of all. If they are too many, the whole job fails.
func (l listing) flush(w *resp.Writer, db int) error {
	ws := l.ws
	del := request.Command{Spec: ws.runner.del}
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		del.Args = append(del.Args[:0], []byte("del"))
		cursor = l.Walk(&store.Filter{Database: db}, cursor, request.KeyStep, func(e *store.Entry) {
			if its, _ := database.Split(e.Key); its == db || db == database.All {
				del.Args = append(del.Args, bytes.Clone(e.Key))
			}
		})
		if len(del.Args) > 1 {
			if err := ws.writeEachKey(&resp.Writer{}, del); err != nil {
				ws.abortErr = err
				return err
			}
		}
		if err := (checkedSource{l, ws}).Failure(); err != nil {
			return err
		}
	}
	if db == database.All {
		ws.flushed = 1<<database.Count - 1
	} else {
		ws.flushed |= 1 << db
	}
	w.OK()
	return nil
}
