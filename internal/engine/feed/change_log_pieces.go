package feed

import (
	"sync"
	"time"
)

const (
	// changeLogPieceBytes limits a reply to HISTORY. Only a page with one large record has more.
	changeLogPieceBytes = 4 << 20
	// keptPagesBytes limits the memory of largePages. A single page may exceed it.
	keptPagesBytes = 256 << 20
	keptPageTime   = 10 * time.Second // a page stays so long after its last use
)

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
}

type keptPage struct {
	encoded []byte
	expiry  *time.Timer
}

// find returns a page, or nil if it is not kept.
func (l *largePages) find(key pageKey) []byte {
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
func (l *largePages) keep(key pageKey, encoded []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pages[key] != nil || (l.bytes > 0 && l.bytes+len(encoded) > keptPagesBytes) {
		return
	}
	if l.pages == nil {
		l.pages = map[pageKey]*keptPage{}
	}
	l.pages[key] = &keptPage{encoded, time.AfterFunc(keptPageTime, func() { l.drop(key) })}
	l.bytes += len(encoded)
}

func (l *largePages) drop(key pageKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if page := l.pages[key]; page != nil {
		page.expiry.Stop()
		l.bytes -= len(page.encoded)
		delete(l.pages, key)
	}
}
