package wire

// HistoryBody is the body of a HISTORY request, which reads a page of committed changes from a
// partition's change log. A partition is one Raft-replicated shard of the data, and its change log
// is a record of its past writes, ordered by Raft log index. Clients read it to follow changes as
// they happen, or to undo writes by reconstructing earlier data. The body is encoded as follows,
// with byte offsets on the left:
//
//	 0  u32 Partition
//	 4  u32 WaitMs: how long to wait for the first change
//	 8  u64 After: log index after which the changes begin
//	16  u64 Offset: position within the page, if the page is larger than a frame
//	24  Search: bytes to search for (optional, only with the HistoryUndo flag; see changelog.Search)
//
// Release 0.3.0 does not support searching, and rejects such a request with ErrTrailing.
type HistoryBody struct {
	Partition uint32 `json:"partition,omitempty"`
	WaitMs    uint32 `json:"wait_ms,omitempty"`
	After     uint64 `json:"after,omitempty"`
	Offset    uint64 `json:"offset,omitempty"`
	Search    string `json:"search,omitempty"`
}

// maxSearchBytes is the maximum length of HistoryBody.Search. It is large enough for the longest
// key together with its length and database prefix.
const maxSearchBytes = MaxKeyBytes + 64

// Append appends the encoded body to dst.
func (b *HistoryBody) Append(dst []byte) []byte {
	return append(appendFields(dst, &b.Partition, &b.WaitMs, &b.After, &b.Offset), b.Search...)
}

// Decode parses the body of a HISTORY request.
func (b *HistoryBody) Decode(body []byte) error {
	r := readFields(body, &b.Partition, &b.WaitMs, &b.After, &b.Offset)
	if len(r.rest) > maxSearchBytes {
		return ErrTrailing
	}
	b.Search = string(r.rest)
	return r.err
}

// HistoryPiece is the body of a HISTORY reply. It is encoded as the 16-byte cluster ID and a u64
// total size, followed by the data from the requested offset.
//
// When concatenated, the pieces form a page of changes or, for a request with the HistoryEnd flag,
// the partition's newest position. Package changelog defines both encodings. A page needs more than
// one piece only if it consists of a single large record. The client then repeats the request with
// a higher Offset until it has received Size bytes.
type HistoryPiece struct {
	Cluster [16]byte
	Size    uint64 // total size of all pieces
	Data    []byte // aliases the frame
}

// Append appends the encoded piece to dst.
func (p *HistoryPiece) Append(dst []byte) []byte {
	return append(le.AppendUint64(append(dst, p.Cluster[:]...), p.Size), p.Data...)
}

// Decode parses the body of a HISTORY reply.
func (p *HistoryPiece) Decode(body []byte) error {
	r := readFields(body, &p.Cluster, &p.Size)
	p.Data = r.rest
	if uint64(len(p.Data)) > p.Size {
		return ErrTrailing
	}
	return r.err
}
