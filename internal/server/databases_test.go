//go:build integration || long

package server_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// A router is a server that stores no data and forwards requests to the nodes that do. The database
// chosen with SELECT must apply to every forwarded request, even within a pipeline. The five
// pipelines cover reads and writes, whole-database queries, scripts and transactions, MOVE, and
// FLUSHDB.
//
// Pipelined sends all the commands that its function adds in a single write. Each p.Want gives the
// expected reply, followed by the command.
func TestDatabases_WorkInACluster(t *testing.T) {
	// Start a router with default options in front of one in-process node. AttachProxy makes this
	// connection forward its requests to that node.
	c := newForwardingHarness(t, func(*server.Options) {}).Connect()
	c.Session.AttachProxy()
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SET k zero")
		p.Want("+OK", "SELECT 2")
		p.Want(nil, "GET k")
		p.Want("+OK", "SET k two")
		p.Want("+OK", "SET {k}1 x")
		p.Want([]any{"two", "x"}, "MGET k {k}1")
	})
	c.Pipelined(func(p *resptest.Pipeline) {
		// Database 2 holds k and {k}1, and database 0 holds only k.
		p.Want(2, "DBSIZE")
		p.Want([]any{"k"}, "KEYS k*")
		p.Want([]any{"0", []any{"k"}}, "SCAN 0 COUNT 1000 MATCH k")
		p.Want("+OK", "SELECT 0")
		p.Want(1, "DBSIZE")
		p.Want([]any{"k"}, "KEYS *")
		p.Want("zero", "GET k")
	})
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("two", `EVAL "return redis.call('GET',KEYS[1])" 1 k`)
		p.Want("+OK", "MULTI")
		// A SELECT inside a transaction applies to the commands after it.
		p.Want("+QUEUED", "SELECT 0")
		p.Want("+QUEUED", "GET k")
		p.Want([]any{"+OK", "zero"}, "EXEC")
	})
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "SET m x")
		p.Want(1, "MOVE m 3")
		p.Want(0, "EXISTS m")
		p.Want("+OK", "SELECT 3")
		p.Want("x", "GETDEL m")
	})
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		// Flushing database 2 must leave database 0 intact.
		p.Want("+OK", "FLUSHDB")
		p.Want(0, "DBSIZE")
		p.Want("+OK", "SELECT 0")
		p.Want(1, "DBSIZE")
	})
}
