package workload

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/tools/redis"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// RESP is a Target that uses RESP2: VegaDB, Redis or Valkey.
type RESP struct {
	server redis.Server

	shared []*respShared
	opened int // number of conns returned
}

// NewRESP returns the target. callers is the number of times that Conn will be called. If connections
// is 0 or that number, each caller has its own connection. With fewer, callers share connections, and their
// requests are sent together.
func NewRESP(server redis.Server, connections, callers int) *RESP {
	r := &RESP{server: server}
	if connections < callers {
		r.shared = make([]*respShared, connections)
	}
	return r
}

// Conn returns a connection for one more caller.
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

// Close closes the shared connections. Callers close their own connections.
func (r *RESP) Close() error {
	for _, s := range r.shared {
		if s != nil {
			s.close()
		}
	}
	return nil
}

// respConn is one connection, for one goroutine. After an error, the next Do connects again.
type respConn struct {
	server *redis.Server
	conn   *redis.Conn // nil: not connected
	args   [][]byte    // of a batch
	cursor []byte      // where the next scan continues
	page   [][]byte    // keys returned by scans whose values are still to be read
}

func (c *respConn) connect(ctx context.Context) (err error) {
	c.conn, err = c.server.Dial(context.WithoutCancel(ctx)) // the connection outlives the phase
	c.cursor = append(c.cursor[:0], '0')
	return err
}

// Close ends the connection.
func (c *respConn) Close() error {
	if c.conn == nil {
		return nil
	}
	err := c.conn.Close()
	c.conn = nil
	return err
}

// Do executes ops; see Conn.
func (c *respConn) Do(ctx context.Context, ops []Op, batch bool) {
	c.do(ctx, []respJob{{ops: ops, batch: batch}})
}

// respJob contains the ops of one caller. Their requests are adjacent in the pipeline.
type respJob struct {
	ops   []Op
	batch bool
	ready chan struct{} // respShared signals here that the job is done
}

// do executes jobs as one pipeline. If the connection fails, every op gets the error, because the waiting
// callers cannot know which ones were answered before. The next call connects again.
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
		// Read the values of the scanned keys, so that a scan transfers the same data as with the native
		// protocol.
		c.conn.SendBytes("MGET", c.page...)
		err = c.exchange(c.conn.Skip)
	}
	if err != nil {
		_ = c.Close() // err already has the cause
		for i := range jobs {
			failAll(jobs[i].ops, err)
		}
	}
}

// exchange writes the output buffer and reads the replies. It does both at the same time if the output is
// large. Otherwise a server that waits for its replies to be read before it reads more input would block
// forever.
func (c *respConn) exchange(read func() error) error {
	if err := c.conn.StartTimeout(); err != nil {
		return err
	}
	const little = 32 << 10
	if c.conn.Buffered() <= little {
		if err := c.conn.Flush(); err != nil {
			return err
		}
		return read()
	}
	written := make(chan error, 1)
	go func() { written <- c.conn.Flush() }()
	err := read()
	if err != nil {
		_ = c.conn.Close() // ends the writer
	}
	return cmp.Or(err, <-written)
}

func failAll(ops []Op, err error) {
	for i := range ops {
		ops[i].Err = err
	}
}

// request appends the commands for ops.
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
			c.conn.SendBytes("SCAN", c.cursor, []byte("COUNT"), strconv.AppendInt(nil, int64(op.Limit), 10))
		case Delete:
			c.conn.SendBytes("DEL", op.Key)
		default:
			c.conn.SendBytes("SET", op.Key, op.Value)
		}
	}
}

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

// replies reads the results of jobs. It returns an error of the connection; errors of single ops are in
// Op.Err.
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
		if err := c.outcome(&ops[i], &reply); err != nil {
			return err
		}
	}
	return nil
}

func (c *respConn) batchReply(ops []Op) error {
	var reply resp.Reply
	if err := c.conn.ReplyReader.Read(&reply); err != nil {
		return err
	}
	err := reply.Err()
	if err != nil || ops[0].Kind != Read {
		failAll(ops, err)
		return nil
	}
	if reply.Kind != '*' || reply.N != int64(len(ops)) {
		return fmt.Errorf("MGET of %d keys was answered with %s", len(ops), reply.Describe())
	}
	return c.singleReplies(ops)
}

// outcome sets the result of one op from its reply.
func (c *respConn) outcome(op *Op, reply *resp.Reply) error {
	op.Err = reply.Err()
	if op.Err != nil {
		return nil
	}
	switch op.Kind {
	case Read:
		op.Got = reply.Bulk
		op.Found = !reply.Null
	case Scan:
		return c.scanOutcome(op, reply)
	}
	return nil
}

// scanOutcome reads the two parts of a SCAN reply and stores the keys for do.
func (c *respConn) scanOutcome(op *Op, outer *resp.Reply) error {
	if outer.Kind != '*' || outer.N != 2 {
		return fmt.Errorf("SCAN was answered with %s", outer.Describe())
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
		return fmt.Errorf("SCAN was answered with %s for its keys", part.Describe())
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
