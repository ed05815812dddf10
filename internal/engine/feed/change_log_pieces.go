package feed

import (
	"io"
	"sync"
	"time"
)

// The response to a HISTORY request is a page of change log records. A page that is too large for
// one reply is sent in pieces, which the client requests one at a time by offset. This file cuts a
// page into pieces and caches it between those requests.

const (
	// changeLogPieceBytes is the maximum size of a reply to HISTORY. Only a page that consists of
	// one large record can be bigger, and it is sent in several pieces.
	changeLogPieceBytes = 4 << 20
	// filePieceBytes is the size of a piece that is read from a file, such as a base snapshot or a
	// large record.
	filePieceBytes = 1 << 20
	// pageCacheBytes limits the memory used by a pageCache. A single page is allowed to exceed it.
	pageCacheBytes = 256 << 20
	pageCacheTTL   = 10 * time.Second // how long a page stays cached after its last use
)

// An encodedPage is the complete content of a response to HISTORY. It consists of head, which is in
// memory, followed by an optional tail, which is on disk.
type encodedPage struct {
	head     []byte
	tail     *io.SectionReader // ops of a large record, still on disk; may be nil
	segments []segment         // segments of tail, if it is sent as commands
	release  func()            // frees the memory charge for head on eviction; may be nil
}

// size returns the total number of bytes that the client will receive.
func (p *encodedPage) size() uint64 {
	if n := len(p.segments); n > 0 {
		return uint64(len(p.head)) + p.segments[n-1].end
	}
	if p.tail == nil {
		return uint64(len(p.head))
	}
	return uint64(len(p.head)) + uint64(p.tail.Size())
}

// pieceAt returns the piece that starts at offset. If the piece must be read from a file, pieceAt
// calls buffer to obtain memory for it.
func (p *encodedPage) pieceAt(offset uint64, buffer func() []byte) ([]byte, error) {
	from := int64(min(offset, p.size()))
	head := p.head[min(from, int64(len(p.head))):]
	remaining := int64(p.size()) - from
	if p.tail == nil || remaining == 0 {
		return head[:min(len(head), changeLogPieceBytes)], nil
	}
	piece := buffer()[:min(remaining, filePieceBytes)]
	// The piece begins with the unsent part of head, if any, and is filled up from the file.
	copied := copy(piece, head)
	_, err := p.tail.ReadAt(piece[copied:], max(from-int64(len(p.head)), 0))
	return piece, err
}

// A pageCache holds the encoded pages that clients are reading piece by piece, so that each page is
// built only once. It is safe for concurrent use.
type pageCache struct {
	mu    sync.Mutex
	pages map[pageKey]*cachedPage // guarded by mu
	bytes int                     // guarded by mu
}

// A pageKey identifies a cached page by the request that produced it.
type pageKey struct {
	partition uint32
	after     uint64
	form      uint8 // the request flags that affect the content
	search    string
	segment   int // 1-based segment number, or 0 for the page itself
}

type cachedPage struct {
	encoded *encodedPage
	expiry  *time.Timer
}

// find returns the cached page for key and restarts its expiry timer. It returns nil if the page is
// not cached.
func (l *pageCache) find(key pageKey) *encodedPage {
	l.mu.Lock()
	defer l.mu.Unlock()
	page := l.pages[key]
	if page == nil {
		return nil
	}
	page.expiry.Reset(pageCacheTTL)
	return page.encoded
}

// add caches a page and reports whether it did so. It does nothing if the key is already cached, or
// if the page would take a nonempty cache over pageCacheBytes.
func (l *pageCache) add(key pageKey, encoded *encodedPage) (kept bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pages[key] != nil || (l.bytes > 0 && l.bytes+len(encoded.head) > pageCacheBytes) {
		return false
	}
	if l.pages == nil {
		l.pages = map[pageKey]*cachedPage{}
	}
	l.pages[key] = &cachedPage{encoded, time.AfterFunc(pageCacheTTL, func() { l.remove(key) })}
	l.bytes += len(encoded.head)
	return true
}

// remove evicts the page for key, if any, and releases its memory charge.
func (l *pageCache) remove(key pageKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if page := l.pages[key]; page != nil {
		page.expiry.Stop()
		l.bytes -= len(page.encoded.head)
		delete(l.pages, key)
		if release := page.encoded.release; release != nil {
			release()
		}
	}
}
