package migrate

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A target is the connection to the destination server of a MIGRATE.
type target struct {
	network      network.Network
	address      string
	database     int64
	login        [][]byte      // arguments for AUTH, or nil
	timeout      time.Duration // applies to connecting and to each read or write
	conn         net.Conn      // nil until the first key is sent
	in           *resp.ReplyReader
	stopWatching func() bool
}

// These errors use the same texts as Redis.
var (
	errMigrateConnect = resp.NewError("IOERR", "error or timeout connecting to the client")
	errMigrateWrite   = resp.NewError("IOERR", "error or timeout writing to target instance")
	errMigrateRead    = resp.NewError("IOERR", "error or timeout reading to target instance")
)

// Read implements io.Reader. Each call has its own timeout, so reading a long reply may take longer
// than the timeout in total.
func (t *target) Read(p []byte) (int, error) {
	if err := t.conn.SetReadDeadline(time.Now().Add(t.timeout)); err != nil {
		return 0, err
	}
	return t.conn.Read(p)
}

// write sends p in chunks, each of which has its own timeout.
func (t *target) write(p []byte) error {
	const chunkBytes = 64 << 10
	for part := range slices.Chunk(p, chunkBytes) {
		if err := t.conn.SetWriteDeadline(time.Now().Add(t.timeout)); err != nil {
			return err
		}
		if _, err := t.conn.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// connect dials the target, authenticates and selects the database, unless it is already connected.
// An error reply from the target is returned in rejected, and an I/O error in err.
func (t *target) connect(ctx context.Context) (rejected, err error) {
	if t.conn != nil {
		return nil, nil
	}
	dialCtx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	t.conn, err = t.network.Dial(dialCtx, t.address, net.KeepAliveConfig{})
	if err != nil {
		t.conn = nil
		var dnsErr *net.DNSError
		var netErr net.Error
		if errors.As(err, &dnsErr) || (errors.As(err, &netErr) && netErr.Timeout()) {
			return nil, errMigrateConnect
		}
		return nil, errMigrateWrite
	}
	// Interrupt any blocked read or write if ctx is canceled.
	t.stopWatching = context.AfterFunc(ctx, func() { t.conn.Close() })
	t.in = resp.NewReplyReader(t)
	var w resp.Writer
	requests := 1
	if t.login != nil {
		requests++
		writeCommand(&w, append([][]byte{[]byte("AUTH")}, t.login...)...)
	}
	writeCommand(&w, []byte("SELECT"), strconv.AppendInt(nil, t.database, 10))
	if t.write(w.Buf) != nil {
		return nil, errMigrateWrite
	}
	for range requests {
		replyErr, err := t.readReply()
		if err != nil {
			return nil, err
		}
		rejected = cmp.Or(rejected, replyErr)
	}
	return rejected, nil
}

// readReply reads and discards one reply. An error reply from the target is returned in replyErr,
// and an I/O error in err.
func (t *target) readReply() (replyErr, err error) {
	err = t.in.Skip()
	if serverErr, ok := errors.AsType[resp.ServerError](err); ok {
		return resp.Errf("Target instance replied with error: %s", serverErr), nil
	}
	if err != nil {
		return nil, errMigrateRead
	}
	return nil, nil
}

// restore sends keys to the target in one pipeline and sets the restored field of each key that the
// target confirms. If the target rejects a key, restore continues with the others and records the
// first such error in m.replyErr.
func (t *target) restore(ctx context.Context, keys []migratingKey, m *Migration) error {
	var w resp.Writer
	var sent []*migratingKey
	for i := range keys {
		if keys[i].appendCommand(&w, m.replace) {
			sent = append(sent, &keys[i])
		}
	}
	if len(sent) == 0 {
		return nil
	}
	rejected, err := t.connect(ctx)
	if err = cmp.Or(err, rejected); err != nil {
		return err
	}
	if t.write(w.Buf) != nil {
		return errMigrateWrite
	}
	for _, k := range sent {
		replyErr, err := t.readReply()
		if err != nil {
			return err
		}
		k.restored = replyErr == nil
		m.replyErr = cmp.Or(m.replyErr, replyErr)
	}
	return nil
}

func (t *target) close() {
	if t.conn != nil {
		t.stopWatching()
		t.conn.Close()
	}
}
