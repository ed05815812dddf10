package server

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

var (
	errClusteredDatabase = &resp.Error{Code: "ERR", Text: "SELECT is not allowed in cluster mode"}
)

func databaseHandlers() map[string]handler {
	return map[string]handler{
		"select": handleSelect,
		"move":   handleMove,
		"swapdb": handleSwap,
	}
}

func handleMove(s *respSession, _ *command.Spec, args [][]byte) {
	if s.clusterMode() {
		s.w.Errorf("ERR", "MOVE is not allowed in cluster mode")
		return
	}
	_, invalid := request.RewriteMove(s.srv.table, args) // dispatch has rewritten every valid MOVE
	s.w.Error(invalid)
}

func handleSwap(s *respSession, spec *command.Spec, args [][]byte) {
	if s.clusterMode() {
		s.w.Errorf("ERR", "SWAPDB is not allowed in cluster mode")
		return
	}
	handleOnBackend(s, spec, args)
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
	db, err = request.ParseDatabase(args[1])
	if err != request.ErrNotInteger && (err != nil || db > 0) && s.clusterMode() {
		err = errClusteredDatabase
	}
	return db, err
}

// choose sets the database of the next commands.
func (s *respSession) choose(db int) {
	if s.Database != db {
		s.Database = db
		s.publishInfo()
	}
}

// isMove reports whether spec, which may be nil, is MOVE.
func isMove(spec *command.Spec) bool { return spec != nil && spec.Name == "move" && spec.Parent == nil }
