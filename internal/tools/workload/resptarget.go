package workload

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// RESPOptions configure the connection to a server with RESP: VegaDB, Redis or Valkey.
type RESPOptions struct {
	Address  string
	Username string
	Password string
	TLS      *tls.Config   // nil: plain TCP
	Timeout  time.Duration // for one exchange, including connecting; 0: 5 s
	// Connections is the number of connections for all callers together. If it is 0 or the number of
	// callers, each caller has its own connection. With fewer, callers share connections, and their
	// requests are sent together.
	Connections int
}

// RESP is a Target that uses RESP2.
type RESP struct {
	options RESPOptions

	mu     sync.Mutex
	shared []*respShared // guarded by mu
	opened int           // guarded by mu: number of conns returned
}

// NewRESP returns the target. callers is the number of times that Conn will be called.
func NewRESP(o RESPOptions, callers int) *RESP {
	if o.Timeout == 0 {
		o.Timeout = 5 * time.Second
	}
	r := &RESP{options: o}
	if o.Connections > 0 && o.Connections < callers {
		r.shared = make([]*respShared, o.Connections)
	}
	return r
}

// Conn returns a connection for one more caller.
func (r *RESP) Conn(ctx context.Context) (Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.opened
	r.opened++
	if len(r.shared) == 0 {
		conn := &respConn{options: &r.options}
		return conn, conn.connect(ctx)
	}
	slot := &r.shared[i%len(r.shared)]
	if *slot == nil {
		conn := &respConn{options: &r.options}
		if err := conn.connect(ctx); err != nil {
			return nil, err
		}
		*slot = newRESPShared(conn)
	}
	return respHandle{*slot, make(chan struct{}, 1)}, nil
}

// Close closes the shared connections. Callers close their own connections.
func (r *RESP) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.shared {
		if s != nil {
			s.close()
		}
	}
	return nil
}

// respConn is one connection, for one goroutine. After an error, the next Do connects again.
type respConn struct {
	options *RESPOptions
	nc      net.Conn // nil: not connected
	w       resp.Writer
	r       *resp.ReplyReader
	cursor  []byte   // where the next scan continues
	page    [][]byte // keys returned by scans whose values are still to be read
	single  [1]respJob
}

func (c *respConn) connect(ctx context.Context) error {
	dialer := net.Dialer{Timeout: c.options.Timeout}
	nc, err := dialer.DialContext(ctx, "tcp", c.options.Address)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	if c.options.TLS != nil {
		nc = tls.Client(nc, c.options.TLS)
	}
	c.nc = nc
	c.r = resp.NewReplyReader(nc)
	c.cursor = append(c.cursor[:0], '0')
	if c.options.Password != "" {
		if err := c.authenticate(); err != nil {
			_ = c.Close() // the first error has the cause
			return err
		}
	}
	return nil
}

func (c *respConn) authenticate() error {
	c.w.Buf = c.w.Buf[:0]
	if c.options.Username != "" {
		c.command("AUTH", []byte(c.options.Username), []byte(c.options.Password))
	} else {
		c.command("AUTH", []byte(c.options.Password))
	}
	var reply resp.Reply
	if err := c.exchange(func() error { return c.r.Read(&reply) }); err != nil {
		return err
	}
	return reply.Err()
}

// Close ends the connection.
func (c *respConn) Close() error {
	if c.nc == nil {
		return nil
	}
	err := c.nc.Close()
	c.nc = nil
	return err
}

// command appends a command to the output buffer.
func (c *respConn) command(name string, args ...[]byte) {
	c.w.Array(1 + len(args))
	c.w.BulkString(name)
	for _, arg := range args {
		c.w.Bulk(arg)
	}
}

// Do executes ops; see Conn.
func (c *respConn) Do(ctx context.Context, ops []Op, batch bool) {
	c.single[0] = respJob{ops: ops, batch: batch}
	c.do(ctx, c.single[:])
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
	if c.nc == nil {
		err = c.connect(ctx)
	}
	if err == nil {
		c.w.Buf, c.page = c.w.Buf[:0], c.page[:0]
		for i := range jobs {
			c.request(jobs[i].ops, jobs[i].batch)
		}
		err = c.exchange(func() error { return c.replies(jobs) })
	}
	if err == nil && len(c.page) > 0 {
		// Read the values of the scanned keys, so that a scan transfers the same data as with the native
		// protocol.
		c.command("MGET", c.page...)
		err = c.exchange(c.r.Skip)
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
	if err := c.nc.SetDeadline(time.Now().Add(c.options.Timeout)); err != nil {
		return err
	}
	const little = 32 << 10
	out := c.w.Buf
	c.w.Buf = c.w.Buf[:0]
	if len(out) <= little {
		if _, err := c.nc.Write(out); err != nil {
			return err
		}
		return read()
	}
	written := make(chan error, 1)
	go func() {
		_, err := c.nc.Write(out)
		written <- err
	}()
	err := read()
	if err != nil {
		_ = c.nc.Close() // ends the writer
	}
	if writeErr := <-written; err == nil {
		err = writeErr
	}
	return err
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
			c.command("GET", op.Key)
		case Scan:
			c.command("SCAN", c.cursor, []byte("COUNT"), strconv.AppendInt(nil, int64(op.Limit), 10))
		case Delete:
			c.command("DEL", op.Key)
		default:
			c.command("SET", op.Key, op.Value)
		}
	}
}

func (c *respConn) batchRequest(ops []Op) {
	if name := map[Kind]string{Read: "MGET", Delete: "DEL"}[ops[0].Kind]; name != "" {
		c.w.Array(1 + len(ops))
		c.w.BulkString(name)
		for i := range ops {
			c.w.Bulk(ops[i].Key)
		}
		return
	}
	c.w.Array(1 + 2*len(ops))
	c.w.BulkString("MSET")
	for i := range ops {
		c.w.Bulk(ops[i].Key)
		c.w.Bulk(ops[i].Value)
	}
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
		if err := c.r.Read(&reply); err != nil {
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
	if err := c.r.Read(&reply); err != nil {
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
	for i := range ops {
		reply.Bulk = ops[i].Got
		if err := c.r.Read(&reply); err != nil {
			return err
		}
		ops[i].Got = reply.Bulk
		ops[i].Found = !reply.Null
		ops[i].Err = reply.Err()
	}
	return nil
}

// outcome sets the result of one op from its reply.
func (c *respConn) outcome(op *Op, reply *resp.Reply) error {
	op.Err = reply.Err()
	if op.Err != nil {
		return nil
	}
	switch op.Kind {
	case Read:
		op.Got, op.Found = reply.Bulk, !reply.Null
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
	if err := c.r.Read(&part); err != nil {
		return err
	}
	c.cursor = append(c.cursor[:0], part.Bulk...)
	if err := c.r.Read(&part); err != nil {
		return err
	}
	if part.Kind != '*' {
		return fmt.Errorf("SCAN was answered with %s for its keys", part.Describe())
	}
	op.Scanned = int(part.N)
	for range part.N {
		var key resp.Reply
		if err := c.r.Read(&key); err != nil {
			return err
		}
		c.page = append(c.page, key.Bulk)
	}
	return nil
}
