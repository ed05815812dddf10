package wire

// This file defines the bodies of BACKUP requests and replies. To back up a cluster, a client first
// sends a request with the BackupAll flag, which fixes one point in time for all partitions and
// returns a token. With that token, it then reads each partition's snapshot file in chunks.
// BackupKeep keeps a file open without reading from it, and BackupEnd releases the file.

// BackupBody is the body of a BACKUP request, which reads a partition's snapshot file in chunks. It
// is encoded as a u32 partition, a u64 token, a u64 offset and a u32 maximum size.
type BackupBody struct {
	Partition uint32 `json:"partition,omitempty"`

	// Token identifies the backup, and comes from the reply to the BackupAll request that started
	// it. In a BackupAll request, it is the token of an earlier backup to abandon, or 0.
	Token uint64 `json:"token,omitempty"`

	Offset   uint64 `json:"offset,omitempty"` // position in the snapshot file; requires a token
	MaxBytes uint32 `json:"most,omitempty"`   // maximum bytes to return; 0 lets the server choose
}

// Append appends the encoded body to dst.
func (b *BackupBody) Append(dst []byte) []byte { return appendFields(dst, b) }

// Decode parses and validates the body of a BACKUP request that has the given operation flags.
func (b *BackupBody) Decode(flags uint8, body []byte) error {
	if err := readFields(body, b).end(); err != nil {
		return err
	}

	// The bound on the offset ensures that it fits in an int64, even after a length is added.
	outOfRange := b.Partition >= maxPartitions || b.Offset > 1<<62
	needsToken := b.Offset != 0 || flags&(BackupEnd|BackupKeep) != 0
	// The flags are mutually exclusive, and a BackupAll request must not specify a partition or an
	// offset.
	conflicts := severalBits(flags) || (flags == BackupAll && (b.Offset != 0 || b.Partition != 0))
	if outOfRange || conflicts || (needsToken && b.Token == 0) {
		return ErrBackup
	}
	return nil
}

// BackupPiece is the body of a BACKUP reply, and carries one chunk of a snapshot file. It is
// encoded as a u64 token, a u64 size, a u64 index, a u64 entry count and a u32 timeline, followed
// by the file's contents from the requested offset.
type BackupPiece struct {
	Token    uint64 `json:"token"`    // to be sent in subsequent requests
	Size     uint64 `json:"size"`     // total file size, or the partition count for BackupAll
	Index    uint64 `json:"index"`    // last log index in the snapshot, or the version offset for BackupAll
	Entries  uint64 `json:"entries"`  // number of entries in the snapshot
	Timeline uint32 `json:"timeline"` // timeline (branch of the log's history) that Index belongs to
	Data     []byte `json:"-"`        // aliases the frame; empty at end of file and for BackupEnd
}

const backupPieceHeader = 4*8 + 4

// BackupPieceOverhead is the size of a BACKUP reply frame, excluding the file data.
const BackupPieceOverhead = FrameOverhead + backupPieceHeader

// AppendHeader appends all fields except Data to dst. The caller must append Data next.
func (p *BackupPiece) AppendHeader(dst []byte) []byte {
	return appendFields(dst, p.Token, p.Size, p.Index, p.Entries, p.Timeline)
}

// Decode parses the body of a BACKUP reply.
func (p *BackupPiece) Decode(body []byte) error {
	r := readFields(body, &p.Token, &p.Size, &p.Index, &p.Entries, &p.Timeline)
	p.Data = r.rest
	if p.Size > 1<<62 || uint64(len(p.Data)) > p.Size {
		return ErrBackup
	}
	return r.err
}
