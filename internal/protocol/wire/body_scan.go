package wire

import "math"

// ScanBody is the body of a SCAN request, which returns one page of entries.
type ScanBody struct {
	Cursor uint64 // 0 to start a scan, otherwise the cursor from the previous page
	Limit  uint32 // approximate number of entries to return; 0 lets the server choose
	Prefix []byte // optional prefix that keys must have; aliases the frame
}

const scanBodyFixed = 8 + 4

// AppendScan appends the body of a SCAN request to dst.
func AppendScan[K Bytes](dst []byte, cursor uint64, limit uint32, prefix K) []byte {
	dst = le.AppendUint64(dst, cursor)
	dst = le.AppendUint32(dst, limit)
	return append(dst, prefix...)
}

// Decode parses and validates body. If the requested limit is 0 or exceeds lim.MaxScan, it sets
// Limit to lim.MaxScan.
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

// ScanEntry is one entry in a SCAN page. Key and Value alias the frame. If the request set
// ScanKeysOnly, only Key is filled in.
type ScanEntry struct {
	Key      []byte
	Value    []byte
	Version  uint64
	ExpireAt uint64 // in Unix ms, or 0 if the entry never expires
	Typed    bool   // whether Value is in DUMP format (only with ScanAllTypes)
}

// scanTyped is the bit in an entry's encoded expiry field that represents ScanEntry.Typed.
const scanTyped = 1 << 63

const (
	scanPageHeader  = 8 + 4
	scanKeyHeader   = 4
	scanEntryHeader = 4 + 4 + 8 + 8
)

// BeginScanPage appends a placeholder for the page header, which FinishScanPage fills in. A page
// may be empty without being the last one. The scan is complete only when the next cursor is 0.
func BeginScanPage(dst []byte) []byte { return append(dst, make([]byte, scanPageHeader)...) }

// FinishScanPage fills in the header of the page that starts at dst[start:].
func FinishScanPage(dst []byte, start int, next uint64, entries int) {
	le.PutUint64(dst[start:], next)
	le.PutUint32(dst[start+8:], uint32(entries))
}

// AppendScanEntry appends an entry to a page. For a request with ScanKeysOnly, use AppendSized
// instead.
func AppendScanEntry(dst, key, value []byte, version, expireAt uint64) []byte {
	dst = le.AppendUint32(dst, uint32(len(key)))
	dst = le.AppendUint32(dst, uint32(len(value)))
	dst = le.AppendUint64(dst, version)
	dst = le.AppendUint64(dst, expireAt)
	dst = append(dst, key...)
	return append(dst, value...)
}

// AppendScanTyped is like AppendScanEntry, but for a value in DUMP format.
func AppendScanTyped(dst, key, payload []byte, version, expireAt uint64) []byte {
	return AppendScanEntry(dst, key, payload, version, expireAt|scanTyped)
}

// ScanPage iterates over the entries in a SCAN reply.
type ScanPage struct {
	NextCursor uint64 // 0 if the scan is complete
	keysOnly   bool
	list
}

// Decode prepares p to iterate over the body of a SCAN reply. flags must be the operation flags of
// the request.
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

// Next decodes the next entry into e. ok is false when there are no more entries or an error has
// occurred.
func (p *ScanPage) Next(e *ScanEntry) (ok bool, err error) {
	if p.keysOnly {
		key, ok, err := p.nextBytes(math.MaxUint32)
		*e = ScanEntry{Key: key}
		return ok, err
	}
	if !p.has(scanEntryHeader) {
		return false, p.end()
	}
	// The header holds a u32 key length, a u32 value length, a u64 version and a u64 expiry.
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
