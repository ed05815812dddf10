package feed

import (
	"io"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

const (
	// changeLogPieceBytes limits a reply to HISTORY. Only a page with one large record has more.
	changeLogPieceBytes = 4 << 20
	// keptPagesBytes limits the memory of largePages. A single page may exceed it.
	keptPagesBytes = 256 << 20
	keptPageTime   = 10 * time.Second // a page stays so long after its last use
)

// encodedPage is the content of a reply to HISTORY.
type encodedPage struct {
	start    []byte
	rest     *io.SectionReader // the ops of a large record, still in their file; may be nil
	segments []segment         // of rest, if that is sent as commands
	release  func()            // returns the charge for start when largePages drops it; may be nil
}

func (p *encodedPage) size() uint64 {
	if n := len(p.segments); n > 0 {
		return uint64(len(p.start)) + p.segments[n-1].end
	}
	if p.rest == nil {
		return uint64(len(p.start))
	}
	return uint64(len(p.start)) + uint64(p.rest.Size())
}

func (p *encodedPage) pieceAt(offset uint64) ([]byte, error) {
	from := int64(min(offset, p.size()))
	start := p.start[min(from, int64(len(p.start))):]
	left := int64(p.size()) - from
	if p.rest == nil || left == 0 {
		return start[:min(len(start), changeLogPieceBytes)], nil
	}
	piece := make([]byte, min(left, changelog.LargeOpsBytes))
	copied := copy(piece, start)
	_, err := p.rest.ReadAt(piece[copied:], max(from-int64(len(p.start)), 0))
	return piece, err
}

// largePages keeps the encoded pages of which clients are reading pieces, so that each is built only once.
type largePages struct {
	mu    sync.Mutex
	pages map[pageKey]*keptPage // guarded by mu
	bytes int                   // guarded by mu
}

type pageKey struct {
	partition uint32
	after     uint64
	form      uint8 // the flags that change the content
	search    string
	segment   int // from 1, for the commands of one segment; 0: the page itself
}

type keptPage struct {
	encoded *encodedPage
	expiry  *time.Timer
}

// find returns a page, or nil if it is not kept.
func (l *largePages) find(key pageKey) *encodedPage {
	l.mu.Lock()
	defer l.mu.Unlock()
	page := l.pages[key]
	if page == nil {
		return nil
	}
	page.expiry.Reset(keptPageTime)
	return page.encoded
}

// keep adds a page, unless that would exceed keptPagesBytes.
func (l *largePages) keep(key pageKey, encoded *encodedPage) (kept bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pages[key] != nil || (l.bytes > 0 && l.bytes+len(encoded.start) > keptPagesBytes) {
		return false
	}
	if l.pages == nil {
		l.pages = map[pageKey]*keptPage{}
	}
	l.pages[key] = &keptPage{encoded, time.AfterFunc(keptPageTime, func() { l.drop(key) })}
	l.bytes += len(encoded.start)
	return true
}

// hasCharges reports whether a kept page will soon return memory to the budget.
func (l *largePages) hasCharges() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, page := range l.pages {
		if page.encoded.release != nil {
			return true
		}
	}
	return false
}

func (l *largePages) drop(key pageKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if page := l.pages[key]; page != nil {
		page.expiry.Stop()
		l.bytes -= len(page.encoded.start)
		delete(l.pages, key)
		if release := page.encoded.release; release != nil {
			release()
		}
	}
}
