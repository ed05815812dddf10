package wire

import "math"

// ScanBody is the body of SCAN.
type ScanBody struct {
	Cursor uint64 // 0 starts a scan; later requests repeat the cursor of the previous page
	Limit  uint32 // approximate number of entries per page; 0: the server decides
	Prefix []byte // return only keys with this prefix; a view; may be empty
}

const scanBodyFixed = 8 + 4

// AppendScan appends the body of SCAN.
func AppendScan[K Bytes](dst []byte, cursor uint64, limit uint32, prefix K) []byte {
	dst = le.AppendUint64(dst, cursor)
	dst = le.AppendUint32(dst, limit)
	return append(dst, prefix...)
}

// Decode reads and validates the body. It limits Limit to 1…MaxScan.
func (s *ScanBody) Decode(body []byte, lim *Limits) error {
	if len(body) < scanBodyFixed {
		return ErrTruncated
	}
	s.Cursor = le.Uint64(body)
	s.Limit = le.Uint32(body[8:])
	if s.Limit == 0 || s.Limit > lim.MaxScan {
		s.Limit = lim.MaxScan
	}
	s.Prefix = body[scanBodyFixed:]
	return CheckKey(s.Prefix, lim)
}

// ScanEntry is one entry of a page.
type ScanEntry struct {
	Key      []byte // a view
	Value    []byte // a view; not with ScanKeysOnly
	Version  uint64 // not with ScanKeysOnly
	ExpireAt uint64 // unix ms, 0 if it never expires; not with ScanKeysOnly
	Typed    bool   // Value is the payload of DUMP; only with ScanAllTypes
}

// scanTyped is the bit of the expiry in an entry with Typed.
const scanTyped = 1 << 63

const (
	scanPageHeader  = 8 + 4
	scanKeyHeader   = 4
	scanEntryHeader = 4 + 4 + 8 + 8
)

// BeginScanPage appends an empty page header, which FinishScanPage completes. An empty page is not always
// the last: only a next cursor of 0 ends the scan.
func BeginScanPage(dst []byte) []byte { return append(dst, make([]byte, scanPageHeader)...) }

// FinishScanPage writes the header of the page that starts at dst[start:].
func FinishScanPage(dst []byte, start int, next uint64, entries int) {
	le.PutUint64(dst[start:], next)
	le.PutUint32(dst[start+8:], uint32(entries))
}

// AppendScanEntry appends an entry of a page without ScanKeysOnly.
func AppendScanEntry(dst, key, value []byte, version, expireAt uint64) []byte {
	dst = le.AppendUint32(dst, uint32(len(key)))
	dst = le.AppendUint32(dst, uint32(len(value)))
	dst = le.AppendUint64(dst, version)
	dst = le.AppendUint64(dst, expireAt)
	dst = append(dst, key...)
	return append(dst, value...)
}

// AppendScanTyped is AppendScanEntry for an entry whose value is a payload of DUMP.
func AppendScanTyped(dst, key, payload []byte, version, expireAt uint64) []byte {
	return AppendScanEntry(dst, key, payload, version, expireAt|scanTyped)
}

// ScanPage iterates over the reply to SCAN.
type ScanPage struct {
	NextCursor uint64 // 0 if the scan is complete
	keysOnly   bool
	list
}

// Decode starts the iteration over the body of a reply to SCAN with these flags.
func (p *ScanPage) Decode(flags uint8, body []byte) error {
	*p = ScanPage{keysOnly: flags&ScanKeysOnly != 0}
	if len(body) < scanPageHeader {
		return ErrTruncated
	}
	itemMin := scanEntryHeader
	if p.keysOnly {
		itemMin = scanKeyHeader
	}
	p.NextCursor = le.Uint64(body)
	return p.begin(body[8:], itemMin, math.MaxUint32)
}

// Next reads the next entry into e. ok is false after the last entry and after an error.
func (p *ScanPage) Next(e *ScanEntry) (ok bool, err error) {
	if p.keysOnly {
		key, ok, err := p.nextBytes(math.MaxUint32)
		*e = ScanEntry{Key: key}
		return ok, err
	}
	if !p.has(scanEntryHeader) {
		return false, p.end()
	}
	header := p.rest
	keyLen := uint64(le.Uint32(header))
	expiry := le.Uint64(header[16:])
	b, err := p.take(scanEntryHeader, keyLen+uint64(le.Uint32(header[4:])))
	if err != nil {
		return false, err
	}
	*e = ScanEntry{
		Key: b[:keyLen:keyLen], Value: b[keyLen:], Version: le.Uint64(header[8:]),
		ExpireAt: expiry &^ scanTyped, Typed: expiry&scanTyped != 0,
	}
	return true, nil
}
