package node

import (
	"errors"
	"math"
	"syscall"
)

// truncationSchedule determines when the next round starts.
type truncationSchedule struct {
	notBefore     int64  // ms
	futileRounds  int    // number of rounds that did not help a log without room
	freeAtFailure uint64 // free bytes on the disk when the last round failed because the disk was full
}

// diskSpace is the state of the disk.
type diskSpace struct {
	LogFull bool                   // the log has no room on the disk
	Free    func() (uint64, error) // returns the number of free bytes
}

// retryFreeBytes is how much more space must be free than at the last failure before a round is tried again
// early.
const retryFreeBytes = 1 << 20

// HasGrown reports whether the log has grown since the last round by more than LogBytes and by more than
// usedBytes, the size of the data.
func (k *truncator) HasGrown(usedBytes int64) bool {
	return k.o.LogBytes > 0 && k.Grown(int64(k.log.Stats().RecordBytes)) > max(k.o.LogBytes, usedBytes)
}

// Due reports whether a round should start now, because the log has grown or has no room.
func (k *truncator) Due(nowMs, usedBytes int64, disk diskSpace) bool {
	if !k.HasGrown(usedBytes) && !disk.LogFull {
		return false
	}
	return nowMs >= k.schedule.notBefore || k.schedule.hasMore(disk)
}

// hasMore reports whether enough additional space is free that a snapshot may succeed now.
func (s *truncationSchedule) hasMore(disk diskSpace) bool {
	free, err := disk.Free()
	return err == nil && free > s.freeAtFailure && free-s.freeAtFailure >= retryFreeBytes
}

// Ended records the result of a round. again means that the next round should start at once: a log without
// room may need as many rounds as there are kept snapshots, because it can be truncated only up to the
// oldest of them.
func (k *truncator) Ended(nowMs int64, err error, disk diskSpace) (again bool) {
	s := &k.schedule
	s.futileRounds++
	s.freeAtFailure = math.MaxUint64
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		s.freeAtFailure, _ = disk.Free()
	}
	switch {
	case err != nil:
		s.notBefore, s.futileRounds = nowMs+k.o.RetryMs, 0
	case disk.LogFull && s.futileRounds >= k.o.Keep:
		s.notBefore, s.futileRounds = nowMs+k.o.NoSpaceMs, 0
	case disk.LogFull:
		return true
	default:
		s.futileRounds = 0
	}
	return false
}
