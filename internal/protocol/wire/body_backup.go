package wire

// BackupBody is the body of BACKUP: u32 partition, u64 token, u64 offset, u32 most.
type BackupBody struct {
	Partition uint32 `json:"partition,omitempty"`

	// Token is that of the reply to BackupAll. With BackupAll, it is
	// the backup that the new one replaces, or 0
	Token uint64 `json:"token,omitempty"`

	Offset uint64 `json:"offset,omitempty"` // in the snapshot file; only with a token
	Most   uint32 `json:"most,omitempty"`   // maximum number of bytes; 0: the server decides
}

// Append appends the encoding.
func (b *BackupBody) Append(dst []byte) []byte { return appendFields(dst, b) }

// Decode reads and validates the body of a BACKUP request with these operation flags.
func (b *BackupBody) Decode(flags uint8, body []byte) error {
	if err := readFields(body, b).end(); err != nil {
		return err
	}

	outOfRange := b.Partition >= maxPartitions || b.Offset > 1<<62
	needsToken := b.Offset != 0 || flags&(BackupEnd|BackupKeep) != 0
	// The flags exclude each other, and BackupAll names no place in a file.
	conflicts := severalBits(flags) || (flags == BackupAll && (b.Offset != 0 || b.Partition != 0))
	if outOfRange || conflicts || (needsToken && b.Token == 0) {
		return ErrBackup
	}
	return nil
}

// BackupPiece is the body of the reply to BACKUP: u64 token, u64 size, u64 index, u64 entries, u32 timeline,
// and the bytes of the file from the requested offset.
type BackupPiece struct {
	Token    uint64 `json:"token"`    // for the following requests
	Size     uint64 `json:"size"`     // of the whole file; with BackupAll, the number of partitions
	Index    uint64 `json:"index"`    // the last log entry that the file includes; with BackupAll, the version offset
	Entries  uint64 `json:"entries"`  // in the file
	Timeline uint32 `json:"timeline"` // of that index
	Data     []byte `json:"-"`        // a view; empty at the end of the file, and with BackupEnd
}

const backupPieceHeader = 4*8 + 4

// BackupPieceOverhead is the size of a reply without its piece of the file.
const BackupPieceOverhead = FrameOverhead + backupPieceHeader

// AppendHeader appends all fields except Data. The caller appends Data next.
func (p *BackupPiece) AppendHeader(dst []byte) []byte {
	return appendFields(dst, p.Token, p.Size, p.Index, p.Entries, p.Timeline)
}

// Decode reads the body of a reply.
func (p *BackupPiece) Decode(body []byte) error {
	r := readFields(body, &p.Token, &p.Size, &p.Index, &p.Entries, &p.Timeline)
	p.Data = r.rest
	if p.Size > 1<<62 || uint64(len(p.Data)) > p.Size {
		return ErrBackup
	}
	return r.err
}
