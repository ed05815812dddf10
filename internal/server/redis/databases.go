package redis

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file implements the commands for Redis's numbered databases: SELECT, MOVE, SWAPDB and the
// flushes. All databases share one keyspace, in which a key's database is encoded in a prefix of
// the stored key. SELECT therefore changes only the state of the connection, and MOVE is a rename
// to a key with another prefix.
//
// As in Redis Cluster, a client on the Redis Cluster port (s.conn.RedisCluster) can use only
// database 0.

// handleMove reports why a MOVE cannot be executed. Valid MOVE commands never get here, because
// execute rewrites them as renames. Repeating the rewrite yields the error that made it fail.
func handleMove(s *frontEnd, cmd call) {
	if s.conn.RedisCluster {
		s.out.Errf("MOVE is not allowed in cluster mode")
		return
	}
	// If the rewrite succeeds this time, the number of databases has been raised in the meantime.
	_, invalid := request.RewriteMove(s.shared.Commands, cmd.args, s.Limit.Count())
	s.out.Error(cmp.Or(invalid, request.ErrNoDatabase))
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
	if err == nil {
		s.selectDatabase(db)
		s.out.OK()
		return
	}
	db, impossible := request.ParseDatabase(cmd.args[1], database.Max)
	if err != request.ErrNoDatabase || impossible != nil || !s.service.mayGetDatabase(db) {
		s.out.Error(err)
		return
	}
	exists := false
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		err := s.service.awaitDatabase(ctx, db)
		exists = err == nil
		writeOKOr(w, err)
		return nil
	}, func() {
		if exists {
			s.selectDatabase(db)
		}
	})
}

// mayGetDatabase reports whether database db, which this process does not know of, may exist or be
// about to.
func (s *Service) mayGetDatabase(db int) bool {
	return !s.process.HasNode() || !s.process.Local.Ready() || db < s.process.Live.Current().Databases
}

// databaseTimeout is the longest time for which awaitDatabase waits.
const databaseTimeout = 3 * time.Second

var errDatabasePending = resp.NewError("TRYAGAIN",
	"the number of databases is not known yet, because the node is starting or cannot reach its cluster")

// awaitDatabase returns nil once database db exists. A router asks its cluster. A node waits until it
// has loaded its data, and until its cluster has stored the node's databases setting.
func (s *Service) awaitDatabase(ctx context.Context, db int) *resp.Error {
	const pollInterval = 10 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	if !s.process.HasNode() && db >= s.process.Databases.Count() {
		if err := s.process.Cluster.RefreshDatabases(ctx); err != nil {
			return proxy.RESPError(err)
		}
	}
	// Evaluate mayGetDatabase before the number, which may be raised in between.
	for pending := s.mayGetDatabase(db); db >= s.process.Databases.Count(); pending = s.mayGetDatabase(db) {
		if !pending || !s.process.HasNode() {
			return request.ErrNoDatabase
		}
		if !timeutil.Sleep(ctx, pollInterval) {
			return errDatabasePending
		}
	}
	return nil
}

const databasesSetting = "databases"

// requestedDatabases returns the number of databases that the pairs of a CONFIG SET ask for, or 0 if
// they do not include a valid one.
func requestedDatabases(pairs []config.Pair) int {
	var c config.Server
	for _, p := range pairs {
		if strings.EqualFold(p.Name, databasesSetting) {
			_ = config.SetParameter(&c, databasesSetting, p.Value) // an invalid value is reported elsewhere
		}
	}
	return c.Databases
}

// parameters returns the matching settings for CONFIG GET. For databases, it reports the number in
// effect, which can differ from the node's setting.
func (s *Service) parameters(match func(name string) bool) []config.Pair {
	pairs := s.process.Parameters(match)
	if i := slices.IndexFunc(pairs, func(p config.Pair) bool { return p.Name == databasesSetting }); i >= 0 {
		pairs[i].Value = strconv.Itoa(s.process.Databases.Count())
	}
	return pairs
}

// parseSelect parses the arguments of SELECT. On the Redis Cluster port, any number other than 0 is
// rejected with the cluster error, even if it is also out of range.
func parseSelect(s *frontEnd, args [][]byte) (db int, err *resp.Error) {
	db, err = request.ParseDatabase(args[1], s.Limit.Count())
	otherDatabase := db > 0 || (err != nil && err != request.ErrNotInteger)
	if otherDatabase && s.conn.RedisCluster {
		err = request.ErrClusterDatabase
	}
	return db, err
}

// deniesMissingDatabase reports whether err denies access to a database that does not exist. As in
// Valkey, the client is then told that the number is out of range.
func (s *frontEnd) deniesMissingDatabase(err error) bool {
	denial, ok := errors.AsType[*auth.Denial](err)
	if !ok || denial.Reason != auth.NoDatabase {
		return false
	}
	db, err := strconv.Atoi(denial.Object)
	return err == nil && db >= s.Limit.Count()
}

// selectDatabase sets the database for subsequent commands.
func (s *frontEnd) selectDatabase(db int) {
	if s.Database != db {
		s.Database = db
		// The connection reuses one Request for consecutive commands, and it still names the old
		// database.
		s.conn.InvalidateRequest()
		s.publishInfo()
	}
}
