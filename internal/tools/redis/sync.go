package redis

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Link is a replication connection, on which the server sends its data and then a stream of writes.
type Link struct {
	*Conn
	// Full is true if the server chose a full resynchronization, in which case a snapshot precedes
	// the commands.
	Full   bool
	ID     string // the server's replication ID
	Offset int64  // stream offset at which the commands begin
	// Size is the length of the snapshot. It is 0 if the snapshot is terminated by Mark instead.
	Size int64
	Mark string

	in *bufio.Reader
}

// Sync starts replicating from the server. It requests the writes after offset in the replication
// stream id, or a full resynchronization if id is empty.
func (s *Server) Sync(ctx context.Context, id string, offset int64) (*Link, error) {
	c, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	l := &Link{Conn: c, ID: id, Offset: offset}
	if err := l.handshake(); err != nil {
		_ = c.Close() // report the original error instead
		return nil, err
	}
	return l, nil
}

// CheckFollowable returns an error if the server does not accept replicas, or if a replica would
// create different Bloom filters than the server. Its only side effect is to announce a Link's
// capabilities to the server.
func (c *Conn) CheckFollowable() error {
	// The eof capability allows snapshots that are terminated by a mark. The psync2 capability
	// allows resuming on a different server after a failover.
	if _, err := c.Do("REPLCONF", "capa", "eof", "capa", "psync2"); err != nil {
		return fmt.Errorf("REPLCONF: %w", err)
	}
	return c.checkBloomDefaults()
}

// handshake announces the replica's capabilities, sends PSYNC and parses the reply. After a full
// resynchronization reply, it also reads the snapshot's header.
func (l *Link) handshake() error {
	if _, err := l.Do("PING"); err != nil {
		return err
	}
	if err := l.CheckFollowable(); err != nil {
		return err
	}
	// Valkey 9 supports expiring hash fields, and disconnects replicas that do not. Unless we
	// announce a version, it assumes that we are an older replica. Redis replies to this command
	// with an error, which is safe to ignore.
	if v, err := l.Do("REPLCONF", "version", "9.0.0"); err != nil && v.Kind != '-' {
		return err
	}
	if l.ID == "" {
		l.Send("PSYNC", "?", "-1")
	} else {
		l.Send("PSYNC", l.ID, strconv.FormatInt(l.Offset+1, 10)) // the first byte that we need
	}
	if err := l.Flush(); err != nil {
		return err
	}
	l.in = bufio.NewReaderSize(l.Conn.Conn, 64<<10)
	reply, err := l.readLine()
	if err != nil {
		return err
	}
	words := strings.Fields(reply)
	switch {
	case len(words) == 3 && words[0] == "+FULLRESYNC":
		l.Full = true
		l.ID = words[1]
		l.Offset, err = strconv.ParseInt(words[2], 10, 64)
		if err == nil {
			return l.readSnapshotHeader()
		}
	case len(words) > 0 && words[0] == "+CONTINUE":
		if len(words) > 1 {
			l.ID = words[1]
		}
		return nil
	}
	return fmt.Errorf("PSYNC: %w", resp.ServerError(strings.TrimPrefix(reply, "-")))
}

// readSnapshotHeader reads the line that precedes the snapshot, which gives either its length or
// its EOF mark.
func (l *Link) readSnapshotHeader() error {
	head, err := l.readLine()
	if err != nil {
		return err
	}
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok && len(mark) == 40 {
		l.Mark = mark
		return nil
	}
	if size, ok := strings.CutPrefix(head, "$"); ok {
		l.Size, err = strconv.ParseInt(size, 10, 64)
		if err == nil && l.Size > 0 {
			return nil
		}
	}
	return fmt.Errorf("the server could not write its snapshot: it sent %.80q", head)
}

// syncTimeout is how long the server may stay silent before the link is considered dead. A healthy
// server periodically sends an empty line while it prepares a snapshot, and a PING every 10 seconds
// after that.
const syncTimeout = 60 * time.Second

// readLine returns the next nonempty line. Empty lines are keepalives.
func (l *Link) readLine() (string, error) {
	for {
		if err := l.SetReadDeadline(time.Now().Add(syncTimeout)); err != nil {
			return "", err
		}
		text, err := l.in.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			err = errors.New("the server closed the connection: check its log for the reason")
		}
		if err != nil {
			return "", err
		}
		if line := strings.TrimRight(string(text), "\r\n"); line != "" {
			return line, nil
		}
	}
}

// Read reads raw bytes from the link: first the snapshot, if any, and then the commands.
func (l *Link) Read(p []byte) (int, error) {
	if l.in.Buffered() == 0 {
		if err := l.SetReadDeadline(time.Now().Add(syncTimeout)); err != nil {
			return 0, err
		}
	}
	return l.in.Read(p)
}

// Acknowledge reports to the server that everything up to offset has been applied.
func (l *Link) Acknowledge(offset int64) error {
	l.Send("REPLCONF", "ACK", strconv.FormatInt(offset, 10))
	if err := l.SetWriteDeadline(time.Now().Add(l.timeout)); err != nil {
		return err
	}
	return l.Flush()
}
