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

// Link is a connection on which a server sends its data and writes, as to a replica.
type Link struct {
	*Conn
	// Full is true if a snapshot comes first: the server could not continue.
	Full   bool
	ID     string // the server's replication id
	Offset int64  // bytes of the replication stream before the first command that follows
	// Size is the length of the snapshot, or 0 if Mark follows it.
	Size int64
	Mark string

	in *bufio.Reader
}

// Sync asks the server for its writes after an offset of the replication stream id, or for everything if id is empty.
func (s *Server) Sync(ctx context.Context, id string, offset int64) (*Link, error) {
	c, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	l := &Link{Conn: c, ID: id, Offset: offset}
	if err := l.begin(); err != nil {
		_ = c.Close() // the first error has the cause
		return nil, err
	}
	return l, nil
}

// CheckFollowable returns an error if the server refuses replicas, or if a replica would create other
// Bloom filters. It tells the server what a Link understands, and changes nothing else.
func (c *Conn) CheckFollowable() error {
	// eof: snapshots with a mark at their end; psync2: streams that continue on another server
	// after a failover
	if _, err := c.Do("REPLCONF", "capa", "eof", "capa", "psync2"); err != nil {
		return fmt.Errorf("REPLCONF: %w", err)
	}
	return c.checkBloomDefaults()
}

func (l *Link) begin() error {
	if _, err := l.Do("PING"); err != nil {
		return err
	}
	if err := l.CheckFollowable(); err != nil {
		return err
	}
	// Valkey 9 has hashes whose fields expire. It ends the connection to a replica that cannot have
	// them, and an older one is what it expects without this version. Redis answers with an error,
	// which means nothing.
	if v, err := l.Do("REPLCONF", "version", "9.0.0"); err != nil && v.Kind != '-' {
		return err
	}
	if l.ID == "" {
		l.Send("PSYNC", "?", "-1")
	} else {
		l.Send("PSYNC", l.ID, strconv.FormatInt(l.Offset+1, 10)) // the first byte that is missing
	}
	if err := l.Flush(); err != nil {
		return err
	}
	l.in = bufio.NewReaderSize(l.Conn.Conn, 64<<10)
	answer, err := l.line()
	if err != nil {
		return err
	}
	words := strings.Fields(answer)
	switch {
	case len(words) == 3 && words[0] == "+FULLRESYNC":
		l.Full = true
		l.ID = words[1]
		l.Offset, err = strconv.ParseInt(words[2], 10, 64)
		if err == nil {
			return l.snapshot()
		}
	case len(words) > 0 && words[0] == "+CONTINUE":
		if len(words) > 1 {
			l.ID = words[1]
		}
		return nil
	}
	return fmt.Errorf("PSYNC: %w", resp.ServerError(strings.TrimPrefix(answer, "-")))
}

// snapshot reads how long the snapshot is.
func (l *Link) snapshot() error {
	head, err := l.line()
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

// syncTimeout is how long a server may be silent. It sends an empty line now and then while it
// writes a snapshot, and PING every 10 s afterwards.
const syncTimeout = 60 * time.Second

// line reads a line. Empty ones are keepalives.
func (l *Link) line() (string, error) {
	for {
		if err := l.SetReadDeadline(time.Now().Add(syncTimeout)); err != nil {
			return "", err
		}
		text, err := l.in.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			err = errors.New("the server closed the connection: its log says why")
		}
		if err != nil {
			return "", err
		}
		if line := strings.TrimRight(string(text), "\r\n"); line != "" {
			return line, nil
		}
	}
}

// Read reads the snapshot and the commands.
func (l *Link) Read(p []byte) (int, error) {
	if l.in.Buffered() == 0 {
		if err := l.SetReadDeadline(time.Now().Add(syncTimeout)); err != nil {
			return 0, err
		}
	}
	return l.in.Read(p)
}

// Acknowledge tells the server up to which offset everything is applied.
func (l *Link) Acknowledge(offset int64) error {
	l.Send("REPLCONF", "ACK", strconv.FormatInt(offset, 10))
	if err := l.SetWriteDeadline(time.Now().Add(l.timeout)); err != nil {
		return err
	}
	return l.Flush()
}
