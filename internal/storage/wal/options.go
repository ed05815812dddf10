package wal

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// SyncPolicy decides when appended records are made durable without an explicit Sync.
type SyncPolicy uint8

const (
	// Always syncs as soon as the writer is free. A write is acknowledged only when it is durable.
	Always SyncPolicy = iota
	// EverySec syncs once a second. While a sync takes longer than [stallLimit], Append returns [ErrBusy].
	// This limits how many seconds of writes a power cut can lose.
	EverySec
	// Never leaves syncing to the operating system. The log itself syncs only full segments, and everything
	// at Close.
	Never
)

func (p SyncPolicy) String() string {
	switch p {
	case Always:
		return "always"
	case EverySec:
		return "everysec"
	case Never:
		return "never"
	}
	return fmt.Sprintf("SyncPolicy(%d)", uint8(p))
}

// Record is one entry of one group's log.
type Record struct {
	Group   uint32
	Type    uint8  // chosen by the caller; 0 is invalid
	Term    uint64 // below 1<<56
	Index   uint64
	Payload []byte
}

// Options configure a log. FS and Dir are required.
type Options struct {
	FS  vfs.FS
	Dir string
	// SegmentBytes is the size of a new segment file. Default 64 MiB; at least two records of
	// maximum size. A record that needs more gets a larger file. On a small disk, files are smaller.
	SegmentBytes int64
	// MaxRecordBytes is the largest payload that [Log.Append] accepts. Default 16 MiB, at most
	// [FormatRecordBytes].
	MaxRecordBytes int64
	// QueueBytes limits the records that are appended but not yet passed to the operating system. Default
	// 64 MiB; at least one record of maximum size.
	QueueBytes int64
	// ReserveBytes is the space that only [Log.AppendReserved] may use when the disk is full. At most a
	// quarter of a segment. Default 0.
	ReserveBytes int64
	// SpareBytes returns how many bytes of the disk must stay free after a segment has been created. This
	// space is for snapshots, without which the log could never be truncated. appended is the size of all
	// records since Open. OnNoSpace is called when there is no space for another segment. A goroutine of the
	// log calls both, possibly before Open has returned; they must not wait for the log. May be nil.
	SpareBytes func(appended int64) int64
	OnNoSpace  func()
	// ReserveMemory is called before Open allocates a buffer for a large batch of records. If it returns an
	// error, Open fails. May be nil.
	ReserveMemory func(bytes int64) error
	// FreeDiskSpace is called when a new segment needs so many more free bytes. It may delete files of
	// less importance before it returns. It runs like OnNoSpace. May be nil.
	FreeDiskSpace func(bytes int64)
	Policy        SyncPolicy
	// Replicated is set if the node runs Raft groups. With a slow disk, policy Always then waits
	// longer for more appends. May be nil.
	Replicated bool
	// OnDurable is called after everything up to pos has become durable. The positions ascend, and there is
	// one call at a time, from the log's goroutine or from SyncHere. The next sync waits for OnDurable to
	// return, so it must not wait for the log. May be nil.
	OnDurable func(pos uint64)
	// OnFatal is called once when a write or an fsync has failed. The content of the disk is then unknown,
	// so the process must end. The log acknowledges nothing more. May be nil.
	OnFatal func(error)
	// Clock returns the creation time of segments. Default time.Now.
	Clock func() time.Time
	// Logger receives rare events, such as a cut after a crash or a full disk. Default: discarded.
	Logger *slog.Logger

	appendBytes int64 // limits the records of one Append, with the segment that they need
	aheadBytes  int64 // limits the segments that are prepared as a precaution
}

// FormatRecordBytes is the largest payload that the log format allows. [Log.AppendReserved] and
// [Open] accept records up to this size whatever the options are, because a leader with other
// settings may have proposed them.
const FormatRecordBytes = 1 << 30 // keeps every length far below the commit marker

const (
	defaultSegmentBytes   = 64 << 20
	defaultMaxRecordBytes = 16 << 20
	defaultQueueBytes     = 64 << 20
	segmentsPerDisk       = 32       // a segment has at most this part of the free space at the start,
	smallSegmentBytes     = 16 << 20 // or this size
	maxBatchBytes         = 1 << 20  // a batch is closed when it is larger; a single larger Append is its own batch
)

// withDefaults fills in the defaults and rejects invalid options.
func (o Options) withDefaults() (Options, error) {
	if o.FS == nil || o.Dir == "" {
		return o, fmt.Errorf("wal: FS and Dir are required")
	}
	if o.Policy > Never {
		return o, fmt.Errorf("wal: unknown policy %d", o.Policy)
	}
	setDefault(&o.SegmentBytes, defaultSegmentBytes)
	setDefault(&o.MaxRecordBytes, min(defaultMaxRecordBytes, o.SegmentBytes/2))
	setDefault(&o.QueueBytes, defaultQueueBytes)
	if o.MaxRecordBytes > FormatRecordBytes {
		return o, fmt.Errorf("wal: MaxRecordBytes %d exceeds the format's limit of %d",
			o.MaxRecordBytes, FormatRecordBytes)
	}
	frame := recordSize(int(o.MaxRecordBytes)) + commitBytes
	o.SegmentBytes = alignUp(max(o.SegmentBytes, headerBytes+2*frame), headerBytes)
	o.QueueBytes = max(o.QueueBytes, frame)
	o.appendBytes = o.SegmentBytes
	o.aheadBytes = 2 * max(o.QueueBytes, o.SegmentBytes)
	// The log is freed and allocated in whole segments, so a few of them must not fill the disk.
	free, err := o.FS.Free(o.Dir)
	if small := max(free/segmentsPerDisk, smallSegmentBytes); err == nil && small < uint64(o.SegmentBytes) {
		o.SegmentBytes = alignUp(int64(small), headerBytes)
		o.aheadBytes = 3 * o.SegmentBytes
	}
	o.ReserveBytes = max(0, min(o.ReserveBytes, o.SegmentBytes/4))
	if o.Clock == nil {
		o.Clock = time.Now
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.OnDurable == nil {
		o.OnDurable = func(uint64) {}
	}
	if o.OnFatal == nil {
		o.OnFatal = func(error) {}
	}
	return o, nil
}

func setDefault(v *int64, def int64) {
	if *v <= 0 {
		*v = def
	}
}

func alignUp(n, to int64) int64 { return (n + to - 1) / to * to }
