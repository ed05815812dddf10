package server

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// scanPageBytes is the size at which a page ends, so that large values do not create huge frames.
const scanPageBytes = 1 << 20

// errScanFrame refuses a page whose entries do not fit into a frame. Never change it.
var errScanFrame = &wire.Error{Status: wire.TooLarge, Text: "the entries at this cursor exceed the maximum frame size: raise max-value-bytes and output-limit of the server, or scan only the keys and get the values one by one"}

// errScanType refuses a page with a value that the native protocol cannot show. Without an error, a copy of the data
// would silently lack the entry. Never change it.
var errScanType = &wire.Error{Status: wire.WrongType, Text: "a value at this cursor is not a byte string: set the flag AllTypes, or scan only the keys and use the Redis commands of the value's type"}

// isLarge reports whether a collection has more than 64 MiB, with 64 bytes for the work on each element.
func isLarge(e *store.Entry) bool {
	var c store.Collection
	c.View(e)
	room := 64<<20 - 64*int64(c.Len())
	for _, element := range c.From(0) {
		if room -= int64(len(element.Key) + len(element.Value)); room < 0 {
			return true
		}
	}
	return false
}

// scanEntryBytes returns the maximum size of an entry in a page.
func scanEntryBytes(e *store.Entry, keysOnly bool) int {
	const head = 24
	if keysOnly {
		return head + len(e.Key)
	}
	return head + len(e.Key) + len(e.Value)
}

func (s *nativeSession) scan(req *wire.Request, w *wait) error {
	var scan wire.ScanBody
	if err := scan.Decode(req.Body, &s.srv.limits); err != nil {
		return err
	}
	defer s.dependOnAll()
	mark := len(s.w.Buf)
	buf := s.begin(s.w.Buf, req, wire.OK, 0)
	page := len(buf)
	buf = wire.BeginScanPage(buf)
	n, visited, limit := 0, 0, int(scan.Limit)
	keysOnly := req.OpFlags&wire.ScanKeysOnly != 0
	most, full, unreadable := mark+min(scanPageBytes, int(s.srv.limits.MaxFrame)), false, false
	visit := func(e *store.Entry) {
		visited++
		switch {
		case full || !bytes.HasPrefix(e.Key, scan.Prefix) || !wire.ScanWants(req.OpFlags, e.Kind) || command.Expired(e.ExpireAt, s.now) || !s.login.mayUse(e.Key):
			return
		case !keysOnly && e.Kind != command.KindString && req.OpFlags&wire.ScanAllTypes == 0:
			unreadable = true
			return
		case !keysOnly && e.Kind != command.KindString:
			var payload []byte
			if req.OpFlags&wire.ScanNoLarge == 0 || !isLarge(e) {
				payload = s.srv.table.Dump(e)
			}
			if full = len(buf)+scanEntryBytes(e, true)+len(payload) > most; full {
				return
			}
			buf = wire.AppendScanTyped(buf, e.Key, payload, e.Version, uint64(e.ExpireAt))
		case len(buf)+scanEntryBytes(e, keysOnly) > most:
			full = true
			return
		case keysOnly:
			buf = wire.AppendScanKey(buf, e.Key)
		default:
			buf = wire.AppendScanEntry(buf, e.Key, e.Value, e.Version, uint64(e.ExpireAt))
		}
		n++
	}
	// Scan in small steps. If a step does not fit into the page, it is undone and the page ends. If few
	// entries match, the page also ends early, so that it does not block the event loop.
	next := scan.Cursor
	only := store.Filter{Database: database.All}
	if req.OpFlags&wire.ScanOneDatabase != 0 {
		only.Database, _ = database.Split(scan.Prefix)
	}
	walk := func(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 { // may include several partitions
		return s.srv.scan(only, cursor, limit, s.shown(), visit)
	}
	var within *node.Partition
	if w != nil {
		walk, within = s.srv.scanWithin, w.read.parts[0].p
	}
	step := scanStep
	for budget := max(limit, scanVisits); ; {
		before, n0 := len(buf), n
		after := walk(&only, next, min(limit-n, step), visit)
		if unreadable {
			s.w.Buf = buf[:mark]
			if err := s.reads.endReads(w); err != nil {
				return err
			}
			return errScanType
		}
		if full {
			buf, n, full = buf[:before], n0, false
			switch {
			case n > 0:
			case step > 1:
				step = 1
				continue
			case most < mark+int(s.srv.limits.MaxFrame):
				most = mark + int(s.srv.limits.MaxFrame) // the result of one step may fill a whole page
				continue
			default:
				s.w.Buf = buf[:mark]
				return errScanFrame
			}
			break
		}
		next = after
		ended := next == 0 || within != nil && next>>cursorBits != uint64(within.Number)
		tooLong := visited >= budget || only.Skipped > maxSkippedInPage
		if ended || tooLong || n >= limit || len(buf)-mark > scanPageBytes {
			break
		}
	}
	wire.FinishScanPage(buf, page, next, n)
	wire.FinishFrame(buf, mark)
	s.w.Buf = buf
	return s.showReply(mark, req, wire.OK, 0, within, w)
}

// scanStep is the number of entries between two checks of the page's size. scanVisits is the maximum number
// of entries that are visited for one page.
const (
	scanStep   = 64
	scanVisits = 4096
)

func (s *nativeSession) count(req *wire.Request) error {
	db, err := wire.DecodeDatabase(req.Body)
	if err != nil {
		return err
	}
	var n [8]byte
	s.reply(req, wire.OK, 0, wire.AppendInt(n[:0], s.srv.keys(db, s.shown())))
	s.dependOnAll()
	return nil
}
