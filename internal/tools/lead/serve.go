package lead

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Options configures Serve.
type Options struct {
	Client   *client.Client
	Password string // password that replicas must send (masterauth), if any
	// Logf reports progress and replica errors to the user.
	Logf func(format string, args ...any)
	// Stop is closed to make Serve finish gracefully. It may be nil.
	Stop <-chan struct{}
}

func (o *Options) stopping() bool {
	select {
	case <-o.Stop:
		return true
	default:
		return false
	}
}

// Serve accepts replica connections on l and replicates to each of them. It fails when ctx is done,
// or when VegaDB rejects the credentials or permissions of Options.Client.
//
// After Options.Stop has been closed, Serve waits for the replicas to catch up. It returns nil only
// if there was a replica, and every replica has acknowledged all of VegaDB's data.
func Serve(ctx context.Context, l net.Listener, o Options) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-ctx.Done():
		case <-o.Stop:
			o.Logf("stopping as soon as the replicas have all the data")
		}
		_ = l.Close()
	}()
	limiter := auth.NewLimiter(failuresPerMinute, time.Now, nil)
	results := outcomes{early: map[string]error{}, final: map[string]error{}}
	var wg sync.WaitGroup
	for {
		conn, err := l.Accept()
		if err != nil {
			if !o.stopping() {
				cancel(err)
			}
			wg.Wait()
			return cmp.Or(context.Cause(ctx), results.err())
		}
		wg.Go(func() {
			r := &replica{
				o: &o, conn: conn, w: bufio.NewWriterSize(deadlineWriter{conn}, 256<<10),
				limiter: limiter, acks: newAcknowledgments(), lowestAbsent: database.Max, missing: map[string]bool{},
			}
			err := r.serve(ctx)
			if n := len(r.missing); n > 0 {
				o.Logf("replica %s remains incomplete (missing keys: %d)", conn.RemoteAddr(), n)
			}
			switch {
			// Report nothing after a failure, or for a connection that never started to replicate.
			case ctx.Err() != nil || !r.syncStarted.Load():
				return
			case errors.Is(err, client.ErrPermission), errors.Is(err, client.ErrUnauthenticated):
				cancel(err) // otherwise replicas would reconnect forever
			case r.complete:
				err = nil
				o.Logf("replica %s has acknowledged every write", conn.RemoteAddr())
			case err == io.EOF: // not errors.Is: a wrapped EOF comes from VegaDB
				err = errors.New("it has disconnected")
				o.Logf("replica %s has disconnected", conn.RemoteAddr())
			case !o.stopping(): // otherwise the result of Serve reports it
				o.Logf("replica %s: %v", conn.RemoteAddr(), err)
			}
			results.add(r.name(), o.stopping(), err)
		})
	}
}

// A replica is the connection to one Redis or Valkey replica.
type replica struct {
	o             *Options
	conn          net.Conn
	w             *bufio.Writer
	limiter       *auth.Limiter
	authenticated bool
	// valkey is true for Valkey 9 or later, which has its own encoding for hashes with expiring
	// fields.
	valkey bool
	// syncStarted is true once the replica has sent PSYNC or SYNC.
	syncStarted atomic.Bool
	// port is the port on which the replica serves its clients, if it has announced one.
	port string
	// complete is set if feed has ended with all the data on the replica.
	complete bool
	// libraries holds the function libraries that were last sent to the replica.
	libraries [][]byte
	// leftOut lists the metadata that could not be replicated, as last reported to the user.
	leftOut []string
	// database is the database that is currently selected on the replica.
	database int
	// The replica has the databases up to highestPresent, and lacks those from lowestAbsent.
	highestPresent, lowestAbsent int
	// missing holds the stored form of each key that the replica cannot hold, and missingReported
	// is their number as last reported to the user.
	missing         map[string]bool
	missingReported int

	offset atomic.Int64 // number of bytes sent after the snapshot
	acks   *acknowledgments
	// silence disconnects a replica that sends nothing for too long. It has no effect while
	// transferring is set, because a replica sends nothing while it receives a snapshot.
	silence      *time.Timer
	transferring atomic.Bool
	feeding      sync.WaitGroup // the goroutine that runs feed
}

const (
	// timeout is how long a replica may go without sending or reading before it is disconnected.
	timeout   = 60 * time.Second
	pingEvery = 5 * time.Second
	// failuresPerMinute limits the failed logins from one address, as a server does by default.
	failuresPerMinute = 30
)

// serve reads and handles the replica's commands until the connection fails or ctx is done. Once
// the replica has sent PSYNC, a separate goroutine (see feed) does all the writing.
func (r *replica) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	r.silence = time.AfterFunc(timeout, func() {
		if !r.transferring.Load() {
			cancel(fmt.Errorf("it has sent nothing for %v", timeout))
		}
	})
	defer r.silence.Stop()
	defer r.feeding.Wait()
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { _ = r.conn.Close() })()
	defer r.conn.Close()
	go func() {
		select {
		case <-ctx.Done():
		case <-r.o.Stop:
			if !r.syncStarted.Load() {
				cancel(errors.New("it connected too late"))
			}
		}
	}()
	r.authenticated = r.o.Password == ""
	parser := resp.Parser{Limits: resp.UnauthenticatedLimits()}
	buf := make([]byte, 0, 4096)
	for {
		args, n, err := parser.Next(buf, nil)
		if err != nil {
			return err
		}
		if n == 0 {
			if len(buf) == cap(buf) {
				buf = append(make([]byte, 0, 2*cap(buf)), buf...) // growth is bounded by the parser's limits
			}
			r.silence.Reset(timeout)
			got, err := r.conn.Read(buf[len(buf):cap(buf)])
			if err != nil {
				return cmp.Or(context.Cause(ctx), err) // canceling ctx closes the connection
			}
			buf = buf[:len(buf)+got]
			continue
		}
		if len(args) > 0 {
			if err := r.command(ctx, cancel, args); err != nil {
				return err
			}
		}
		buf = append(buf[:0], buf[n:]...)
	}
}

// command handles one command from the replica. After PSYNC, the replica sends only
// acknowledgments, which are not replied to.
func (r *replica) command(ctx context.Context, cancel context.CancelCauseFunc, args [][]byte) error {
	is := func(name string) bool { return resp.EqualFold(args[0], name) }
	reply := "+OK\r\n"
	switch {
	case r.syncStarted.Load():
		if is("replconf") && len(args) > 2 && resp.EqualFold(args[1], "ack") {
			offset, _ := resp.ParseInt(args[2])
			r.acks.add(offset)
		}
		return nil
	case is("auth"):
		// The command is AUTH [username] password. The username is ignored.
		r.authenticated = r.login(args[len(args)-1])
		if !r.authenticated {
			reply = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
		}
	case !r.authenticated:
		reply = "-NOAUTH Authentication required.\r\n"
	case is("ping"):
		reply = "+PONG\r\n"
	case is("psync"), is("sync"):
		r.syncStarted.Store(true)
		psync := is("psync") // evaluate now: the next command overwrites args
		r.feeding.Go(func() {
			err := r.feed(ctx, psync)
			r.complete = err == nil
			cancel(err)
		})
		return nil
	case is("replconf"):
		r.parseReplconf(args[1:])
	default:
		reply = fmt.Sprintf("-ERR unknown command '%.40s': this port is for replicas\r\n", resp.OneLine(args[0]))
	}
	if _, err := r.w.WriteString(reply); err != nil {
		return err
	}
	return r.w.Flush()
}

// login reports whether password is correct, and the replica's address is not locked out.
func (r *replica) login(password []byte) bool {
	remote, _ := netip.ParseAddrPort(r.conn.RemoteAddr().String()) // zero if the address is unknown
	err := r.limiter.Try(remote.Addr(), func() error {
		if subtle.ConstantTimeCompare(password, []byte(r.o.Password)) != 1 {
			return auth.ErrWrong
		}
		return nil
	})
	return err == nil
}

// parseReplconf parses the name/value pairs of a REPLCONF command. Valkey announces its version
// this way, whereas Redis does not.
func (r *replica) parseReplconf(pairs [][]byte) {
	for ; len(pairs) > 1; pairs = pairs[2:] {
		if resp.EqualFold(pairs[0], "listening-port") {
			r.port = string(pairs[1])
		}
		if resp.EqualFold(pairs[0], "version") {
			major, _, _ := strings.Cut(string(pairs[1]), ".")
			n, err := strconv.Atoi(major)
			r.valkey = err == nil && n >= 9
		}
	}
}

// name identifies the replica across its connections.
func (r *replica) name() string {
	host, _, _ := net.SplitHostPort(r.conn.RemoteAddr().String())
	return net.JoinHostPort(host, r.port)
}

// randomID returns 40 random hexadecimal digits, the format that replicas expect for replication
// IDs and EOF marks.
func randomID() string {
	b := make([]byte, 20)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
