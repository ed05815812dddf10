package follow

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// AppendOnlyFiles returns the files of an append-only directory in the order in which they must be loaded. Its manifest has a line for each:
//
//	file appendonly.aof.1.base.rdb seq 1 type b        b: a snapshot; i: the commands since; h: no longer needed
//	file appendonly.aof.1.incr.aof seq 1 type i startoffset 0        Redis 8 has more fields
func AppendOnlyFiles(dir string) (files []string, err error) {
	manifests, err := filepath.Glob(filepath.Join(dir, "*.manifest"))
	if err != nil {
		return nil, err
	}
	if len(manifests) != 1 {
		return nil, fmt.Errorf("%s is no append-only directory: it has %d files with the ending .manifest, not one", dir, len(manifests))
	}
	text, err := os.ReadFile(manifests[0])
	if err != nil {
		return nil, err
	}
	var base, later []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		at := strings.LastIndex(line, " seq ")
		if !strings.HasPrefix(line, "file ") || at < 5 {
			return nil, fmt.Errorf("%s: the line %.100q is unknown to this version", manifests[0], line)
		}
		name := line[5:at]
		if unquoted, err := strconv.Unquote(name); err == nil {
			name = unquoted
		}
		name = filepath.Join(dir, filepath.Base(name))
		_, kind, _ := strings.Cut(line[at:], " type ")
		switch kind, _, _ = strings.Cut(kind, " "); kind {
		case "b":
			base = append(base, name)
		case "i":
			later = append(later, name) // in order
		case "h":
		default:
			return nil, fmt.Errorf("%s: the type of file in the line %.100q is unknown to this version", manifests[0], line)
		}
	}
	return slices.Concat(base, later), nil
}

// Replay loads append-only files, which may begin with a snapshot. A command that is incomplete at the end, as after a crash, is reported and left out.
//
// Nothing expires while the files are loaded (postpone.go): call Finish after the last one.
type Replay struct {
	Target redis.Server
	Client *client.Client // of the same VegaDB
	Load   loader.LoadOptions
	Tell   func(format string, args ...any)

	Progress loader.Progress
	Commands int64
}

// File loads one file.
func (r *Replay) File(ctx context.Context, name string, in io.Reader) error {
	f := &Follower{}
	t, err := openTarget(ctx, &r.Target, &f.status.applied)
	if err != nil {
		return err
	}
	defer t.close()
	all := bufio.NewReader(in)
	commands := fileInput{all}
	if head, _ := all.Peek(5); string(head) == "REDIS" || string(head) == "VALKE" {
		o := r.Load
		o.Name = name
		snapshot := loader.NewRDBReader(all)
		if err := loader.Load(ctx, &postponing{snapshot}, o, &r.Progress); err != nil {
			return err
		}
		finishSnapshot(snapshot, t, r.Tell)
		commands.Reader = snapshot.Rest()
	}
	c := newCommands(commands, nil, 0, 0)
	for n := 0; ; n++ {
		u, ok, err := c.next(0)
		if err == nil && ok {
			err = r.execute(t, &u)
		}
		if err == nil && n%1024 == 0 || errors.Is(err, io.EOF) {
			if errors.Is(err, io.EOF) {
				t.drain()
			}
			if err := r.report(name, t.takeFailed()); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			if left := len(c.block); left > 0 || len(c.open) > 0 {
				r.Tell("%s ends in the middle of a command or transaction, which is left out", name)
			}
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		case ctx.Err() != nil:
			return ctx.Err()
		}
	}
}

// report returns the error of the first failed command, unless the load may skip commands that VegaDB refuses.
func (r *Replay) report(name string, failed []failure) error {
	for _, f := range failed {
		err := fmt.Errorf("%s before byte %d: %.40q: %w", name, f.end, f.requests[0].start(), f.err)
		if _, refused := errors.AsType[resp.ServerError](f.err); !refused {
			return err
		}
		if !r.Load.SkipBad {
			return fmt.Errorf("%w (--on-error skip goes on after such commands)", err)
		}
		if r.Progress.Bad.Add(1); r.Load.OnBad != nil {
			r.Load.OnBad(err)
		}
	}
	return nil
}

// fileInput reads a file where commands expects a spool.
type fileInput struct{ io.Reader }

func (f fileInput) readWithin(p []byte, _ time.Duration) (int, error) {
	n, err := f.Read(p)
	if n > 0 {
		err = nil
	}
	return n, err
}

// execute sends a unit, with its expiries postponed.
func (r *Replay) execute(t *target, u *unit) error {
	u.requests = apart(u.requests)
	s := sent{unit: *u}
	var changed [][][]byte // commands instead of requests
	for i := range u.requests {
		q := &u.requests[i]
		if q.args[0][0] == '#' {
			continue // a time stamp
		}
		args, err := postponeCommand(q)
		if err != nil {
			return fmt.Errorf("before byte %d: %w", u.end, err)
		}
		changed = append(changed, args)
		r.Commands++
	}
	s.replies = len(changed)
	t.send(s, u.requests[0].db, func(c *redis.Conn) {
		for _, args := range changed {
			c.SendBytes(args...)
		}
	})
	t.database = u.after
	return nil
}
