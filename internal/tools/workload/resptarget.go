package workload

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/redis"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// RESP is a Target that speaks RESP2, and therefore works with VegaDB, Redis and Valkey.
type RESP struct {
	server redis.Server

	shared []*respShared
	opened int // number of calls to Conn so far
}

// NewRESP returns a Target for server. callers is the number of times that Conn will be called. If
// connections is zero or at least callers, each caller gets a dedicated connection. Otherwise the
// callers share that many connections, and their requests are pipelined together.
func NewRESP(server redis.Server, connections, callers int) *RESP {
	r := &RESP{server: server}
	if connections < callers {
		r.shared = make([]*respShared, connections)
	}
	return r
}

// Conn returns a connection for a new caller.
func (r *RESP) Conn(ctx context.Context) (Conn, error) {
	i := r.opened
	r.opened++
	if len(r.shared) == 0 {
		conn := &respConn{server: &r.server}
		return conn, conn.connect(ctx)
	}
	slot := &r.shared[i%len(r.shared)]
	if *slot == nil {
		conn := &respConn{server: &r.server}
		if err := conn.connect(ctx); err != nil {
			return nil, err
		}
		*slot = newRESPShared(conn)
	}
	return respHandle{*slot, make(chan struct{}, 1)}, nil
}

// Close closes the shared connections. Dedicated connections are closed by their callers.
func (r *RESP) Close() error {
	for _, s := range r.shared {
		if s != nil {
			s.close()
		}
	}
	return nil
}

// respConn is a single RESP connection. After an error, the next call to Do reconnects. It is not
// safe for concurrent use.
type respConn struct {
	server *redis.Server
	conn   *redis.Conn // nil if not connected
	args   [][]byte    // reusable buffer for the arguments of a batch command
	cursor []byte      // cursor for the next SCAN
	page   [][]byte    // scanned keys whose values have yet to be read
}

func (c *respConn) connect(ctx context.Context) (err error) {
	c.conn, err = c.server.Dial(context.WithoutCancel(ctx)) // the connection outlives the phase
	c.cursor = append(c.cursor[:0], '0')
	return err
}

// Close closes the connection.
func (c *respConn) Close() error {
	if c.conn == nil {
		return nil
	}
	err := c.conn.Close()
	c.conn = nil
	return err
}

// Do implements Conn.
func (c *respConn) Do(ctx context.Context, ops []Op, batch bool) {
	c.do(ctx, []respJob{{ops: ops, batch: batch}})
}

// respJob holds one caller's ops, which are sent consecutively within a pipeline.
type respJob struct {
	ops   []Op
	batch bool
	ready chan struct{} // signaled by respShared when the job is done
}

// do executes jobs as a single pipeline. If the connection fails, do marks every op as failed,
// because the waiting callers cannot tell which ops had already received a reply. The next call
// reconnects.
func (c *respConn) do(ctx context.Context, jobs []respJob) {
	err := error(nil)
	if c.conn == nil {
		err = c.connect(ctx)
	}
	if err == nil {
		c.page = c.page[:0]
		for i := range jobs {
			c.request(jobs[i].ops, jobs[i].batch)
		}
		err = c.exchange(func() error { return c.replies(jobs) })
	}
	if err == nil && len(c.page) > 0 {
		// Fetch the values of the scanned keys, so that a scan transfers the same data as it does
		// over the native protocol.
		c.conn.SendBytes("MGET", c.page...)
		err = c.exchange(c.conn.Skip)
	}
	if err != nil {
		_ = c.Close() // err is the error worth reporting
		for i := range jobs {
			failAll(jobs[i].ops, err)
		}
	}
}

// exchange flushes the buffered requests and calls read to consume the replies. If the output is
// large, it writes and reads concurrently. Otherwise it could deadlock with a server that stops
// reading requests until its replies have been consumed.
func (c *respConn) exchange(read func() error) error {
	if err := c.conn.StartTimeout(); err != nil {
		return err
	}
	const maxSyncWrite = 32 << 10
	if c.conn.Buffered() <= maxSyncWrite {
		if err := c.conn.Flush(); err != nil {
			return err
		}
		return read()
	}
	written := make(chan error, 1)
	go func() { written <- c.conn.Flush() }()
	err := read()
	if err != nil {
		_ = c.conn.Close() // unblock the writer
	}
	return cmp.Or(err, <-written)
}

func failAll(ops []Op, err error) {
	for i := range ops {
		ops[i].Err = err
	}
}

// request writes the commands for ops to the output buffer.
func (c *respConn) request(ops []Op, batch bool) {
	if batch {
		c.batchRequest(ops)
		return
	}
	for i := range ops {
		op := &ops[i]
		switch op.Kind {
		case Read:
			c.conn.SendBytes("GET", op.Key)
		case Scan:
			c.conn.Send("SCAN", string(c.cursor), "COUNT", strconv.Itoa(op.Limit), "MATCH", prefixPattern(op.Key))
		case Delete:
			c.conn.SendBytes("DEL", op.Key)
		default:
			c.conn.SendBytes("SET", op.Key, op.Value)
		}
	}
}

// prefixPattern returns the glob pattern for the keys that begin with prefix.
func prefixPattern(prefix []byte) string {
	var pattern []byte
	for _, b := range prefix {
		if strings.IndexByte(`\*?[`, b) >= 0 {
			pattern = append(pattern, '\\')
		}
		pattern = append(pattern, b)
	}
	return string(pattern) + "*"
}

// batchRequest writes a single MGET, DEL or MSET for ops, which are all of the same kind.
func (c *respConn) batchRequest(ops []Op) {
	name := cmp.Or(map[Kind]string{Read: "MGET", Delete: "DEL"}[ops[0].Kind], "MSET")
	c.args = c.args[:0]
	for i := range ops {
		c.args = append(c.args, ops[i].Key)
		if name == "MSET" {
			c.args = append(c.args, ops[i].Value)
		}
	}
	c.conn.SendBytes(name, c.args...)
}

// replies reads the replies for jobs. It returns only errors that make the connection unusable. An
// error reply to an individual op is stored in Op.Err.
func (c *respConn) replies(jobs []respJob) error {
	for i := range jobs {
		read := c.singleReplies
		if jobs[i].batch {
			read = c.batchReply
		}
		if err := read(jobs[i].ops); err != nil {
			return err
		}
	}
	return nil
}

func (c *respConn) singleReplies(ops []Op) error {
	var reply resp.Reply
	for i := range ops {
		reply.Bulk = ops[i].Got
		if err := c.conn.ReplyReader.Read(&reply); err != nil {
			return err
		}
		if err := c.setResult(&ops[i], &reply); err != nil {
			return err
		}
	}
	return nil
}

// batchReply reads the reply to a command from batchRequest. An error reply, or the reply to a
// write, applies to all the ops.
func (c *respConn) batchReply(ops []Op) error {
	var reply resp.Reply
	if err := c.conn.ReplyReader.Read(&reply); err != nil {
		return err
	}
	err := reply.Err()
	// For a successful write, err is nil, so failAll marks every op as successful.
	if err != nil || ops[0].Kind != Read {
		failAll(ops, err)
		return nil
	}
	if reply.Kind != '*' || reply.N != int64(len(ops)) {
		return fmt.Errorf("unexpected reply to MGET of %d keys: %s", len(ops), reply.Describe())
	}
	return c.singleReplies(ops)
}

// setResult sets the result fields of op from its reply.
func (c *respConn) setResult(op *Op, reply *resp.Reply) error {
	op.Err = reply.Err()
	if op.Err != nil {
		return nil
	}
	switch op.Kind {
	case Read:
		op.Got = reply.Bulk
		op.Found = !reply.Null
	case Scan:
		return c.readScanReply(op, reply)
	}
	return nil
}

// readScanReply reads the cursor and the keys of a SCAN reply. It saves the keys in c.page, so that
// do can fetch their values.
func (c *respConn) readScanReply(op *Op, outer *resp.Reply) error {
	if outer.Kind != '*' || outer.N != 2 {
		return fmt.Errorf("unexpected reply to SCAN: %s", outer.Describe())
	}
	var part resp.Reply
	if err := c.conn.ReplyReader.Read(&part); err != nil {
		return err
	}
	c.cursor = append(c.cursor[:0], part.Bulk...)
	if err := c.conn.ReplyReader.Read(&part); err != nil {
		return err
	}
	if part.Kind != '*' {
		return fmt.Errorf("unexpected key list in SCAN reply: %s", part.Describe())
	}
	op.Scanned = int(part.N)
	for range part.N {
		var key resp.Reply
		if err := c.conn.ReplyReader.Read(&key); err != nil {
			return err
		}
		c.page = append(c.page, key.Bulk)
	}
	return nil
}
