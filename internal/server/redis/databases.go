package redis

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements the commands for Redis's numbered databases: SELECT, MOVE, SWAPDB and the
// flushes. All databases share one keyspace, in which a key's database is encoded in a prefix of
// the stored key. SELECT therefore changes only the state of the connection, and MOVE is a rename
// to a key with another prefix.
//
// As in Redis Cluster, a client on the Redis Cluster port (s.conn.RedisCluster) can use only
// database 0.

// handleMove reports why a MOVE cannot be executed. Valid MOVE commands never get here, because
// dispatch rewrites them as renames. Repeating the rewrite yields the error that made it fail.
func handleMove(s *frontEnd, cmd call) {
	if s.conn.RedisCluster {
		s.out.Errf("MOVE is not allowed in cluster mode")
		return
	}
	_, invalid := request.RewriteMove(s.shared.Commands, cmd.args)
	s.out.Error(invalid)
}

// handleSwap passes SWAPDB to the backend, which executes the commands that access data. Like MOVE,
// it is rejected on the Redis Cluster port, which has only database 0.
func handleSwap(s *frontEnd, cmd call) {
	if s.conn.RedisCluster {
		s.out.Errf("SWAPDB is not allowed in cluster mode")
		return
	}
	handleFlush(s, cmd)
}

// handleFlush records who issued a command that flushes or swaps databases, and passes the command
// to the backend.
func handleFlush(s *frontEnd, cmd call) {
	if !s.retrying {
		s.conn.Login.RecordFlush(cmd.spec.Name)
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
		// The connection reuses one Request for consecutive commands, and it still names the old
		// database.
		s.conn.RequestReusable = false
		s.publishInfo()
	}
}
