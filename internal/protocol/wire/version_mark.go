package wire

import (
	"errors"
	"fmt"
	"time"
)

// VersionMark is what a copy of a cluster's data knows about that cluster's key versions. The zero
// value describes a copy that knows nothing, such as a file that Redis wrote.
type VersionMark struct {
	Offset VersionOffset
	Index  uint64    // highest log index in any partition
	At     time.Time // when Index was current; zero if unknown
}

// ErrImplausibleVersions means that a copy records versions that no cluster can have issued, or
// that leave no space for more.
var ErrImplausibleVersions = errors.New("the key versions that the copy records are implausible")

const (
	// lastTrustedTime is the start of the year 2100 in Unix microseconds. A clock that shows a later
	// time is ignored, because it would use up the remaining versions.
	lastTrustedTime = 4_102_444_800_000_000
	// markPrecision is how much too early VersionMark.At can be, because backups round it down.
	markPrecision = time.Second
	// maxMarkAge limits what a wrong VersionMark.At can add to the offset.
	maxMarkAge = 365 * 24 * time.Hour
)

// NextOffset returns the offset for a cluster that takes over the copy at the time now.
//
// The copy cannot know what happened after it was made: its cluster may have kept writing, and
// other clusters may have been restored from this copy or from another one. Only the time connects
// all of them, so the offset is normally now in Unix microseconds. A partition appends less than
// one entry per microsecond, so the versions of all those clusters have fallen behind that number.
//
// If the copy's versions are ahead of the clock, as they are if this clock is slow or an earlier
// one was fast, the offset exceeds them by VersionMargin and by the copy's age in microseconds. The
// margin is not added otherwise, because it would put the new cluster ahead of the clock.
func (m VersionMark) NextOffset(now time.Time) (VersionOffset, error) {
	next := versionAt(now)
	highest := min(uint64(m.Offset), MaxVersionOffset) + min(m.Index, MaxVersionOffset)
	if highest > min(next, versionAt(m.At.Add(markPrecision))) {
		var age time.Duration
		if !m.At.IsZero() {
			age = min(max(now.Sub(m.At), 0), maxMarkAge)
		}
		next = max(next, highest+VersionMargin+uint64(age.Microseconds()))
	}
	if next > MaxVersionOffset {
		return 0, fmt.Errorf("%w: offset %d and log index %d, but the limit for their sum is about 2^52",
			ErrImplausibleVersions, m.Offset, m.Index)
	}
	return VersionOffset(next), nil
}

// versionAt returns the version that corresponds to the time t, or 0 if t cannot be right.
func versionAt(t time.Time) uint64 {
	if t.Before(time.UnixMicro(0)) || t.After(time.UnixMicro(lastTrustedTime)) {
		return 0
	}
	return uint64(t.UnixMicro())
}

// markFormat is the text form of a VersionMark: Offset, Index, and At in Unix milliseconds.
const markFormat = "%d %d %d"

// String returns the form in which exports store m.
func (m VersionMark) String() string {
	return fmt.Sprintf(markFormat, m.Offset, m.Index, m.At.UnixMilli())
}

// ParseVersionMark is the inverse of VersionMark.String. An empty text yields the zero mark.
func ParseVersionMark(text string) (m VersionMark, err error) {
	if text == "" {
		return m, nil
	}
	var atMs int64
	if _, err := fmt.Sscanf(text, markFormat, &m.Offset, &m.Index, &atMs); err != nil {
		return VersionMark{}, fmt.Errorf("%w: %.80q", ErrImplausibleVersions, text)
	}
	m.At = time.UnixMilli(atMs)
	return m, nil
}
