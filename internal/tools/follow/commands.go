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

// A request is one command from the replication stream of the source, the Redis server being
// migrated. Its slices remain valid indefinitely (see streamParser).
type request struct {
	args [][]byte
	raw  []byte
	db   int // database in which it was executed
	// inexact is set if replaying the command might not reproduce what the source did. Redis 8.8
	// replicates the wrong ID for "MINID ~" combined with ACKED or DELREF.
	inexact bool
}

func (r *request) is(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return resp.EqualFold(r.args[0], name) })
}

func (r *request) flushes() bool { return r.is("flushall", "flushdb") }

// standsAlone reports whether the command must be sent outside a transaction, because VegaDB
// disallows or restricts it inside one.
func (r *request) standsAlone() bool {
	return r.flushes() || r.is("swapdb", "function", "script") || r.indexChange() != ""
}

// changesNoData reports whether the command has no effect on the stored data.
func (r *request) changesNoData() bool {
	return r.is("ping", "replconf", "select", "multi", "exec", "publish", "spublish", "script")
}

// otherDatabase returns the destination database of a MOVE or COPY command, or -1 if there is none.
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

// databaseNumber parses a database number. It returns -1 if the number is invalid.
func databaseNumber(text []byte) int {
	db, err := strconv.Atoi(string(text))
	if err != nil || db < 0 {
		return -1
	}
	return db
}

// A unit is a piece of the stream that VegaDB must execute atomically: either a single command, or
// a transaction from MULTI to EXEC.
type unit struct {
	requests []request
	end      int64 // stream offset after the unit
	dbAfter  int   // database selected after the unit
	// partial is set if more parts of a split transaction follow, so that end has not been reached
	// yet.
	partial bool
}

// streamParser parses the source's replication stream into units. The units point directly into the
// receive buffers, which are never reused, because a unit may still be needed after its reply
// arrives.
type streamParser struct {
	in     *spool
	parser resp.Parser
	block  []byte // unparsed input; new data is appended in place
	// slab is shared backing storage for the argument lists, which avoids an allocation per
	// command.
	slab      [][]byte
	open      []request // commands since MULTI
	offset    int64     // stream offset after the last command
	database  int
	databases int // number of databases in VegaDB
}

const blockBytes = 256 << 10

// newStreamParser returns a parser that starts at the given stream offset and database. The slice
// first holds bytes that have already been read from in.
func newStreamParser(in *spool, first []byte, offset int64, db, databases int) *streamParser {
	c := &streamParser{in: in, offset: offset, database: db, databases: databases}
	c.parser.Limits = resp.DefaultLimits()
	c.parser.Limits.MaxArgs = math.MaxInt32 // as in Redis; MaxQuery bounds the memory
	c.block = append(make([]byte, 0, max(blockBytes, 2*len(first))), first...)
	return c
}

// next returns the next unit. It returns false if no more data arrives within wait.
func (c *streamParser) next(wait time.Duration) (u unit, ok bool, err error) {
	for {
		r, ok, err := c.request(wait)
		if !ok || err != nil {
			return u, false, err
		}
		switch {
		case len(c.open) > 0:
			c.open = append(c.open, r)
			if r.is("exec") {
				u = unit{requests: c.open, end: c.offset, dbAfter: c.database}
				c.open = nil
				return u, true, nil
			}
		case r.is("multi"):
			c.open = append(c.open, r)
		default:
			return unit{requests: []request{r}, end: c.offset, dbAfter: c.database}, true, nil
		}
	}
}

// request parses the next command, tracks the selected database, and rewrites the command for
// replay (see simplify). It returns false if no more data arrives within wait.
func (c *streamParser) request(wait time.Duration) (r request, ok bool, err error) {
	for {
		before := len(c.slab)
		args, n, err := c.parser.Next(c.block, c.slab)
		switch {
		case err != nil:
			return r, false, cannotFollow(fmt.Errorf("parse its commands at offset %d: %w", c.offset, err))
		case n == 0:
			if ok, err := c.receive(wait); !ok || err != nil {
				return r, false, err
			}
			continue
		}
		// The parser appended this command's arguments to the slab. Limit the capacities so that an
		// append cannot overwrite the next command.
		r = request{args: args[before:len(args):len(args)], raw: c.block[:n:n], db: c.database}
		c.slab = args
		// Start a new slab instead of reusing this one, which earlier requests still point into.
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
				return r, false, cannotFollow(fmt.Errorf("it selects the invalid database %.32q", r.args[1]))
			}
			if err := checkDatabase(db, c.databases); err != nil {
				return r, false, err
			}
			c.database = db
		}
		r.simplify()
		return r, true, nil
	}
}

// checkDatabase returns a fatalError if the stream selects a database that VegaDB lacks.
func checkDatabase(db, databases int) error {
	if err := database.CheckNumber(db, databases); err != nil {
		return fatalError{fmt.Errorf("the old server has more databases than VegaDB: %w", err)}
	}
	return nil
}

// receive reads more data into block, and reports whether any arrived within wait.
func (c *streamParser) receive(wait time.Duration) (ok bool, err error) {
	if free := cap(c.block) - len(c.block); free < 4096 {
		c.block = append(make([]byte, 0, max(blockBytes, 2*len(c.block))), c.block...)
	}
	n, err := c.in.readWithin(c.block[len(c.block):cap(c.block)], wait)
	c.block = c.block[:len(c.block)+n]
	return n > 0, err
}
