package server

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

func keyspaceHandlers() map[string]handler {
	return map[string]handler{
		"scan": handleScan, "keys": handleKeys,
		"dbsize": handleDBSize, "randomkey": handleRandomKey,
		"flushall": func(s *respSession, spec *command.Spec, args [][]byte) { s.flush(spec, args, database.All) },
		"flushdb":  func(s *respSession, spec *command.Spec, args [][]byte) { s.flush(spec, args, s.database) },
	}
}

func handleDBSize(s *respSession, spec *command.Spec, args [][]byte) {
	if s.forwards != nil {
		s.forwards.count(spec, args)
		return
	}
	l := s.listing()
	if n := s.srv.keys(s.database, l.has); !l.gap {
		s.w.Int(n)
		s.dependOnAll()
		return
	}
	s.w.Error(errGap)
}

func handleRandomKey(s *respSession, spec *command.Spec, args [][]byte) {
	if s.forwards != nil {
		s.forwards.randomKey(spec, args)
		return
	}
	l := s.listing()
	key := s.srv.randomKey(l.has, &keyList{now: s.now, db: s.database, user: s.login.user})
	if l.gap {
		s.w.Error(errGap)
		return
	}
	writeRandomKey(&s.w, key)
	s.dependOnAll()
}

func writeRandomKey(w *resp.Writer, key []byte) {
	if key == nil {
		w.Null()
	} else {
		w.Bulk(key)
	}
}

func handleScan(s *respSession, spec *command.Spec, args [][]byte) {
	o, err := parseScan(args, s.slots().Len())
	if err != nil {
		s.w.Error(err)
		return
	}
	if s.forwards != nil {
		s.forwards.scanCommand(spec, args, o)
		return
	}
	l := s.listing()
	keys := keyList{now: s.now, db: s.database, user: s.login.user, pattern: o.Glob, kind: o.Kind, table: s.srv.table}
	next := keys.page(o, func(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
		return s.srv.scan(only, cursor, limit, l.has, visit)
	})
	if l.gap {
		s.w.Error(errGap)
		return
	}
	writeScan(&s.w, next, len(s.srv.partitions), keys.n, keys.found.Buf)
	s.dependOnAll()
}

// handleKeys creates the list on its own goroutine, so that it does not block other clients.
func handleKeys(s *respSession, spec *command.Spec, args [][]byte) {
	pattern, bad := command.CompilePattern(args[1])
	if bad != nil {
		s.w.Error(bad)
		return
	}
	if s.forwards != nil {
		all := func([]byte) bool { return true }
		s.forwards.keys(spec, args, args[1], 0, math.MaxInt, all, func(uint64) bool { return true }, writeKeyList)
		return
	}
	limit, l := s.srv.live.Current().OutputLimit, s.listing()
	keys := keyList{now: s.now, db: s.database, user: s.login.user, pattern: pattern}
	s.async(spec, func(ctx context.Context, w *resp.Writer) {
		charge := listCharge{s: s.Session}
		defer charge.end()
		for cursor := uint64(0); ; {
			cursor = s.srv.scan(&store.Filter{Database: keys.db}, cursor, keyStep, l.has, keys.visit)
			keys.compare()
			runtime.Gosched() // let other connections run first
			if limit > 0 && int64(len(keys.found.Buf)) > limit {
				w.Error(errTooManyKeys(limit))
				return
			}
			if err := charge.cover(len(keys.found.Buf)); err != nil {
				writeError(w, err)
				return
			}
			if l.gap {
				w.Error(errGap)
				return
			}
			if cursor == 0 {
				break
			}
			if ctx.Err() != nil {
				w.Error(errShutdown)
				return
			}
		}
		writeKeyList(w, &keys.found, keys.n)
	}, s.dependOnAll)
}

// writeKeyList writes an array of n keys, which are already encoded in keys.
func writeKeyList(w, keys *resp.Writer, n int) {
	w.Array(n)
	w.Buf = append(w.Buf, keys.Buf...)
}

// errTooManyKeys refuses a list of keys that is too large for the client.
func errTooManyKeys(limit int64) *resp.Error {
	return &resp.Error{Code: "ERR", Text: fmt.Sprintf("the keys that match exceed output-limit (%d bytes): use SCAN", limit)}
}

// flush removes the keys of a database, or of all.
func (s *respSession) flush(spec *command.Spec, args [][]byte, db int) {
	if err := checkFlush(args); err != nil {
		s.w.Error(err)
		return
	}
	if s.forwards != nil {
		s.forwards.flush(spec, args, db)
		return
	}
	s.async(spec, func(ctx context.Context, w *resp.Writer) {
		if err := s.srv.node.Flush(ctx, db); err != nil {
			writeError(w, err)
			return
		}
		w.OK()
	}, nil)
}

// scanArgs holds the arguments of a SCAN.
type scanArgs struct {
	Cursor  uint64           // in the form of the native protocol
	Count   int              // 1 to maxScanCount
	Pattern []byte           // nil: all
	Glob    *command.Pattern // Pattern, compiled
	Kind    []byte           // nil: all
}

// maxScanCount limits the work of one SCAN, even if COUNT is higher. The client continues with the cursor.
const maxScanCount = 10_000

// parseScan parses the arguments of SCAN.
func parseScan(args [][]byte, partitions int) (o scanArgs, err *resp.Error) {
	cursor, bad := strconv.ParseUint(string(args[1]), 10, 64)
	if bad != nil || cursor > maxCursor {
		return o, &resp.Error{Code: "ERR", Text: "invalid cursor"}
	}
	o = scanArgs{Cursor: cursor << cursorSpare(partitions), Count: 10}
	for rest := args[2:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 {
			return o, errSyntax
		}
		switch strings.ToLower(string(rest[0])) {
		case "count":
			n, ok := resp.ParseInt(rest[1])
			if !ok {
				return o, errNotInteger
			}
			if n < 1 {
				return o, errSyntax
			}
			o.Count = int(min(n, maxScanCount))
		case "match":
			o.Pattern = rest[1]
			if o.Glob, err = command.CompilePattern(o.Pattern); err != nil {
				return o, err
			}
		case "type":
			o.Kind = rest[1]
		default:
			return o, errSyntax
		}
	}
	return o, nil
}

// writeScan writes the reply of SCAN: the next cursor and n keys, which are already encoded in keys.
func writeScan(w *resp.Writer, next uint64, partitions, n int, keys []byte) {
	w.Array(2)
	w.BulkString(strconv.FormatUint(next>>cursorSpare(partitions), 10))
	w.Array(n)
	w.Buf = append(w.Buf, keys...)
}

// checkFlush checks the arguments of FLUSHALL and FLUSHDB. ASYNC and SYNC have the same effect, because the
// time does not depend on the amount of data.
func checkFlush(args [][]byte) *resp.Error {
	switch {
	case len(args) > 2:
		return errSyntax
	case len(args) == 2 && !resp.EqualFold(args[1], "async") && !resp.EqualFold(args[1], "sync"):
		return errSyntax
	}
	return nil
}
