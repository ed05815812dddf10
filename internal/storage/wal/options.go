package wal

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// A SyncPolicy determines when appended records are made durable without an explicit call to Sync.
type SyncPolicy uint8

const (
	// Always syncs as soon as the writer is free. A write is acknowledged only when it is durable.
	Always SyncPolicy = iota
	// EverySec syncs once per second. If a sync takes longer than [stallLimit], Append returns
	// [ErrBusy] until it completes. This bounds how many seconds of writes can be lost in a power
	// failure.
	EverySec
	// Never leaves syncing to the operating system. The log syncs a segment only when the segment
	// is full or the log is closed.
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

// A Record is one entry in a group's log.
type Record struct {
	Group   uint32
	Type    uint8  // chosen by the caller; 0 is invalid
	Term    uint64 // must be less than 1<<56
	Index   uint64
	Payload []byte
}

// Options configure a log. FS and Dir are required.
type Options struct {
	FS  vfs.FS
	Dir string
	// Extent identifies the part of the existing log that Open needs.
	Extent Extent
	// SegmentBytes is the size of a new segment file. The default is 64 MiB, and the value is
	// raised if necessary to hold two records of the maximum size. A record that does not fit is
	// given a larger segment. On a disk with little free space, smaller segments are used.
	SegmentBytes int64
	// MaxRecordBytes is the largest payload that [Log.Append] accepts. It must not exceed
	// [FormatRecordBytes]. The default is 16 MiB.
	MaxRecordBytes int64
	// QueueBytes limits the total size of the records that have been appended but not yet passed to
	// the operating system. The default is 64 MiB, and the value is raised if necessary to hold one
	// record of the maximum size.
	QueueBytes int64
	// ReserveBytes is the amount of space that only [Log.AppendReserved] may use when the disk is
	// full. It is capped at a quarter of a segment. The default is zero.
	ReserveBytes int64
	// SpareBytes, if non-nil, returns how many bytes must remain free on the disk after a segment
	// is created. This space is kept for snapshots, without which the log could never be truncated.
	// appended is the total size of the records appended since Open.
	//
	// OnNoSpace, if non-nil, is called when there is no space for another segment. Both functions
	// are called from one of the log's goroutines, possibly before Open returns, and must not wait
	// for the log.
	SpareBytes func(appended int64) int64
	OnNoSpace  func()
	// ReserveMemory, if non-nil, is called before Open allocates a buffer for a large batch of
	// records. If it returns an error, Open fails.
	ReserveMemory func(bytes int64) error
	// FreeDiskSpace, if non-nil, is called when the disk is short of space for a new segment, with
	// the number of additional bytes needed. It may delete less important files before it returns.
	// The same restrictions apply as for OnNoSpace.
	FreeDiskSpace func(bytes int64)
	Policy        SyncPolicy
	// Replicated indicates that the node runs Raft groups. If the disk is slow, policy Always then
	// waits longer for more appends before each sync.
	Replicated bool
	// OnDurable, if non-nil, is called after everything up to pos has become durable. Calls are
	// made one at a time with ascending positions, from the log's goroutine or from SyncHere. The
	// next sync does not start until OnDurable returns, so OnDurable must not wait for the log.
	OnDurable func(pos uint64)
	// OnFatal, if non-nil, is called once if a write or an fsync fails. The contents of the disk
	// are then unknown, so the process must exit. The log does not acknowledge any further records.
	OnFatal func(error)
	// Clock supplies the creation time recorded in each segment. The default is time.Now.
	Clock func() time.Time
	// Logger receives rare events, such as a full disk or a torn write found during recovery. If it
	// is nil, they are discarded.
	Logger *slog.Logger

	appendBytes int64 // maximum segment size that a multi-record Append may require
	aheadBytes  int64 // maximum space to prepare ahead of the tail
}

// FormatRecordBytes is the largest payload that the file format allows. [Log.AppendReserved] and
// [Open] accept records up to this size regardless of the options, because a leader with different
// settings may have proposed them.
const FormatRecordBytes = 1 << 30 // keeps every length far below the commit marker

const (
	defaultSegmentBytes   = 64 << 20
	defaultMaxRecordBytes = 16 << 20
	defaultQueueBytes     = 64 << 20
	// A segment may occupy at most 1/segmentsPerDisk of the space that is free at startup, or
	// smallSegmentBytes if that is more.
	segmentsPerDisk   = 32
	smallSegmentBytes = 16 << 20
	// maxBatchBytes is the size at which a batch is sealed. A single Append that exceeds it forms a
	// batch of its own.
	maxBatchBytes = 1 << 20
)

// withDefaults fills in the defaults, adjusts the sizes to fit each other and the disk, and rejects
// invalid options.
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
	// A segment must hold two batches that each contain a record of the maximum size, and the queue
	// must hold one.
	batchSize := recordSize(int(o.MaxRecordBytes)) + commitBytes
	o.SegmentBytes = alignUp(max(o.SegmentBytes, headerBytes+2*batchSize), headerBytes)
	o.QueueBytes = max(o.QueueBytes, batchSize)
	// Record the limit before the segments are shrunk below, so that the size of an acceptable
	// Append does not depend on the free disk space.
	o.appendBytes = o.SegmentBytes
	o.aheadBytes = 2 * max(o.QueueBytes, o.SegmentBytes)
	// Space is allocated and freed in whole segments, so use smaller segments if a few of them
	// would fill the disk.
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

// setDefault sets *v to def unless *v is already positive.
func setDefault(v *int64, def int64) {
	if *v <= 0 {
		*v = def
	}
}

// alignUp rounds n up to a multiple of align.
func alignUp(n, align int64) int64 { return (n + align - 1) / align * align }
