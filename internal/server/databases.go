package server

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// keyspace gives the keys of commands their database.
type keyspace struct {
	database int    // of the next command; see SELECT
	stored   []byte // buffer for stored keys
}

// storeKeys replaces the keys of a request by their stored keys, see package database. Afterwards the server handles only
// those. It is the one place where RESP requests get their database. Replies with keys convert them back.
func (s *keyspace) storeKeys(spec *command.Spec, args [][]byte) {
	if s.database == 0 && spec.LastKey == 1 && spec.FindKeys == nil && database.Plain(args[1]) {
		return // the usual case: one key
	}
	if spec.TargetDatabase != nil {
		if db, ok := spec.TargetDatabase(args); ok {
			args[2] = database.AppendKey(nil, db, args[2])
			args[1] = database.AppendKey(nil, s.database, args[1])
			return
		}
	}
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		key := &args[keys.Place(i)]
		if s.database == 0 && database.Plain(*key) {
			continue
		}
		start := len(s.stored)
		s.stored = database.AppendKey(s.stored, s.database, *key)
		*key = s.stored[start:len(s.stored):len(s.stored)]
	}
	if spec.Kind == command.KindScript && spec.Group == "scripting" && spec.Keyed() && keys.Len() == 0 && s.database != 0 {
		args[2] = database.AppendKey(nil, s.database, args[2]) // the number of keys tells the database of a script that has none
	}
}

// slotOfKey returns the slot of a key as clients see it.
func slotOfKey(key []byte) uint16 {
	if !database.Plain(key) {
		key = database.AppendKey(nil, 0, key)
	}
	return ring.Slot(key)
}

// forgetStored releases the stored keys of requests that were executed.
func (s *keyspace) forgetStored() {
	if s.stored = s.stored[:0]; cap(s.stored) > keepBufferBytes {
		s.stored = nil
	}
}

var (
	errNoDatabase        = &resp.Error{Code: "ERR", Text: "DB index is out of range"}
	errClusteredDatabase = &resp.Error{Code: "ERR", Text: "SELECT is not allowed in cluster mode"}
	errSwapApart         = &resp.Error{Code: "ERR", Text: "SWAPDB needs a single node or a cluster with one partition: several partitions cannot exchange two databases at one moment"}
)

func databaseHandlers() map[string]handler {
	return map[string]handler{
		"select": handleSelect,
		"move":   handleMove,
		"swapdb": handleSwap,
	}
}

// moved returns the command that executes MOVE key db: the same key of another database has another stored key, in the same slot. If the
// database is wrong, it returns MOVE itself, whose handler tells the error.
func moved(table *command.Table, args [][]byte) (*command.Spec, [][]byte) {
	own, key := database.Split(args[1])
	if db, err := parseDatabase(args[2]); err == nil && db != own {
		return table.Find("vega|move"), [][]byte{[]byte("vega"), []byte("move"), args[1], database.AppendKey(nil, db, key)}
	}
	return table.Find("move"), args
}

func handleMove(s *respSession, _ *command.Spec, args [][]byte) {
	if s.clusterMode() {
		s.w.Errorf("ERR", "MOVE is not allowed in cluster mode")
		return
	}
	s.w.Error(errMove(args))
}

// errMove is the error of a MOVE with a wrong database.
func errMove(args [][]byte) *resp.Error {
	if _, err := parseDatabase(args[2]); err != nil {
		return err
	}
	return resp.Errorf("ERR", "source and destination objects are the same")
}

func handleSelect(s *respSession, _ *command.Spec, args [][]byte) {
	db, err := s.chosen(args)
	if err != nil {
		s.w.Error(err)
		return
	}
	s.choose(db)
	s.w.OK()
}

// chosen parses the arguments of SELECT.
func (s *respSession) chosen(args [][]byte) (db int, err *resp.Error) {
	db, err = parseDatabase(args[1])
	if err != errNotInteger && (err != nil || db > 0) && s.clusterMode() {
		err = errClusteredDatabase
	}
	return db, err
}

func parseDatabase(number []byte) (db int, err *resp.Error) {
	switch n, ok := resp.ParseInt(number); {
	case !ok:
		return 0, errNotInteger
	case n < 0 || n >= database.Count:
		return 0, errNoDatabase
	default:
		return int(n), nil
	}
}

// executed ends a transaction that has begun in database db. If nothing was executed, the connection has that one again.
func (s *respSession) executed(db int, reply []byte) {
	if refused := len(reply) == 0 || reply[0] != '*' || bytes.HasPrefix(reply, []byte("*-1")); refused {
		s.choose(db)
	}
}

// choose sets the database of the next commands.
func (s *respSession) choose(db int) {
	if s.database != db {
		s.database = db
		s.publishInfo()
	}
}

// isMove reports whether spec, which may be nil, is MOVE.
func isMove(spec *command.Spec) bool { return spec != nil && spec.Name == "move" && spec.Parent == nil }
