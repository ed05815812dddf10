package wire

// HistoryBody is the body of HISTORY: a request for the committed changes of a partition.
//
//	 0  u32 partition
//	 4  u32 how long to wait for the first change, in ms
//	 8  u64 the log index after which the changes begin
//	16  u64 offset in a page that is larger than a frame
//	24  optional, with HistoryUndo: the bytes to search for, up to the end (see changelog.Search)
//
// Release 0.3.0 rejects a search with ErrTrailing.
type HistoryBody struct {
	Partition uint32 `json:"partition,omitempty"`
	WaitMs    uint32 `json:"wait_ms,omitempty"`
	After     uint64 `json:"after,omitempty"`
	Offset    uint64 `json:"offset,omitempty"`
	Search    string `json:"search,omitempty"`
}

// maxSearchBytes limits HistoryBody.Search. It allows for the longest key, with its length and its database.
const maxSearchBytes = MaxKeyBytes + 64

// Append appends the encoding.
func (b *HistoryBody) Append(dst []byte) []byte {
	return append(appendFields(dst, &b.Partition, &b.WaitMs, &b.After, &b.Offset), b.Search...)
}

// Decode reads the body.
func (b *HistoryBody) Decode(body []byte) error {
	r := readFields(body, &b.Partition, &b.WaitMs, &b.After, &b.Offset)
	if len(r.rest) > maxSearchBytes {
		return ErrTrailing
	}
	b.Search = string(r.rest)
	return r.err
}

// HistoryPiece is the body of the reply to HISTORY: the 16 bytes of the cluster's id, u64 size, and the bytes
// from the requested offset on. Together, the pieces are a page or an end of package changelog. Only a page with
// a single record has more than one.
type HistoryPiece struct {
	Cluster [16]byte
	Size    uint64 // of all pieces
	Data    []byte // a view
}

// Append appends the encoding.
func (p *HistoryPiece) Append(dst []byte) []byte {
	return append(le.AppendUint64(append(dst, p.Cluster[:]...), p.Size), p.Data...)
}

// Decode reads the body of a reply.
func (p *HistoryPiece) Decode(body []byte) error {
	r := readFields(body, &p.Cluster, &p.Size)
	p.Data = r.rest
	if uint64(len(p.Data)) > p.Size {
		return ErrTrailing
	}
	return r.err
}
