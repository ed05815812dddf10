package follow

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// request is a command as the old server has sent it. Its slices stay valid: see commands.
type request struct {
	args [][]byte
	raw  []byte
	db   int // the database in which it was executed
	// inexact is true if the old server may have done something else: Redis 8.8 logs a wrong ID
	// for "MINID ~" with ACKED or DELREF.
	inexact bool
}

func (r *request) is(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return resp.EqualFold(r.args[0], name) })
}

func (r *request) flushes() bool { return r.is("flushall", "flushdb") }

// standsAlone reports whether VegaDB cannot execute the command in a transaction, or only within limits.
func (r *request) standsAlone() bool {
	return r.flushes() || r.is("swapdb", "function", "script") || r.indexChange() != ""
}

// changesNoData reports whether VegaDB has the same data with and without the command.
func (r *request) changesNoData() bool {
	return r.is("ping", "replconf", "select", "multi", "exec", "publish", "spublish", "script")
}

// otherDatabase returns the database to which MOVE or COPY writes, or -1.
func (r *request) otherDatabase() int {
	if !r.is("move", "copy") {
		return -1
	}
	for i, arg := range r.args {
		isOption := i > 3 && resp.EqualFold(r.args[i-1], "db") // COPY source destination DB n
		if isOption || (i == 2 && r.is("move")) {
			return databaseNumber(arg)
		}
	}
	return -1
}

// databaseNumber returns -1 unless VegaDB has this database.
func databaseNumber(text []byte) int {
	db, err := strconv.Atoi(string(text))
	if err != nil || db < 0 || db >= database.Count {
		return -1
	}
	return db
}

// unit is what VegaDB has to execute as a whole: a command, or a transaction with MULTI and EXEC.
type unit struct {
	requests []request
	end      int64 // offset after it
	after    int   // the database that is chosen after it
	partial  bool  // more parts of the same transaction follow, so end is not reached yet
}

// commands reads units from the old server's stream. They are views into blocks of memory that are
// never written again, because a unit may be needed after its reply.
type commands struct {
	in       *spool
	parser   resp.Parser
	block    []byte // received, and not parsed yet; its capacity has room for more
	slab     [][]byte
	open     []request // since MULTI
	offset   int64     // after the last command
	database int
}

const blockBytes = 256 << 10

// newCommands begins at an offset. first is what was already read from in.
func newCommands(in *spool, first []byte, offset int64, db int) *commands {
	c := &commands{in: in, offset: offset, database: db}
	c.parser.Limits = resp.DefaultLimits()
	c.parser.Limits.MaxArgs = math.MaxInt32 // as in Redis; MaxQuery limits the memory
	c.block = append(make([]byte, 0, max(blockBytes, 2*len(first))), first...)
	return c
}

// next returns the next unit. It returns false if none has arrived within a time.
func (c *commands) next(wait time.Duration) (u unit, ok bool, err error) {
	for {
		r, ok, err := c.request(wait)
		if !ok || err != nil {
			return u, false, err
		}
		switch {
		case len(c.open) > 0:
			c.open = append(c.open, r)
			if r.is("exec") {
				u = unit{requests: c.open, end: c.offset, after: c.database}
				c.open = nil
				return u, true, nil
			}
		case r.is("multi"):
			c.open = append(c.open, r)
		default:
			return unit{requests: []request{r}, end: c.offset, after: c.database}, true, nil
		}
	}
}

func (c *commands) request(wait time.Duration) (r request, ok bool, err error) {
	for {
		before := len(c.slab)
		args, n, err := c.parser.Next(c.block, c.slab)
		switch {
		case err != nil:
			return r, false, cannotFollow(fmt.Errorf("its commands at offset %d: %w", c.offset, err))
		case n == 0:
			if ok, err := c.receive(wait); !ok || err != nil {
				return r, false, err
			}
			continue
		}
		r = request{args: args[before:len(args):len(args)], raw: c.block[:n:n], db: c.database}
		c.slab = args
		if len(args) > 4096 {
			c.slab = make([][]byte, 0, 8192)
		}
		c.block = c.block[n:]
		c.offset += int64(n)
		if len(r.args) == 0 {
			continue // an empty line
		}
		if r.is("select") && len(r.args) == 2 {
			db := databaseNumber(r.args[1])
			if db < 0 {
				return r, false, fatalError{fmt.Errorf(
					"the old server has keys in database %s, and VegaDB has the databases 0 to %d",
					r.args[1], database.Count-1)}
			}
			c.database = db
		}
		r.simplify()
		return r, true, nil
	}
}

// receive adds data to the block.
func (c *commands) receive(wait time.Duration) (ok bool, err error) {
	if free := cap(c.block) - len(c.block); free < 4096 {
		c.block = append(make([]byte, 0, max(blockBytes, 2*len(c.block))), c.block...)
	}
	n, err := c.in.readWithin(c.block[len(c.block):cap(c.block)], wait)
	c.block = c.block[:len(c.block)+n]
	return n > 0, err
}
