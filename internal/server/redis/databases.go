package redis

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// handleMove reports why a MOVE cannot be executed. Valid MOVE commands never get here, because
// dispatch rewrites them as renames.
func handleMove(s *frontEnd, cmd call) {
	if s.conn.RedisCluster {
		s.out.Errf("MOVE is not allowed in cluster mode")
		return
	}
	_, invalid := request.RewriteMove(s.shared.Commands, cmd.args)
	s.out.Error(invalid)
}

// handleSwap executes SWAPDB on the backend. Like MOVE, it is rejected on the Redis Cluster port,
// which has only database 0.
func handleSwap(s *frontEnd, cmd call) {
	if s.conn.RedisCluster {
		s.out.Errf("SWAPDB is not allowed in cluster mode")
		return
	}
	handleOnBackend(s, cmd)
}

func handleSelect(s *frontEnd, cmd call) {
	db, err := parseSelect(s, cmd.args)
	if err != nil {
		s.out.Error(err)
		return
	}
	s.selectDatabase(db)
	s.out.OK()
}

// parseSelect parses the arguments of SELECT. On the Redis Cluster port, any number other than 0 is
// rejected with the cluster error, even if it is also out of range.
func parseSelect(s *frontEnd, args [][]byte) (db int, err *resp.Error) {
	db, err = request.ParseDatabase(args[1])
	otherDatabase := db > 0 || (err != nil && err != request.ErrNotInteger)
	if otherDatabase && s.conn.RedisCluster {
		err = request.ErrClusterDatabase
	}
	return db, err
}

// selectDatabase sets the database for subsequent commands.
func (s *frontEnd) selectDatabase(db int) {
	if s.Database != db {
		s.Database = db
		s.conn.RequestReusable = false
		s.publishInfo()
	}
}
