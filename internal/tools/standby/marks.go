package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/history"
)

// A source can lose the end of its log: in a power cut without fsync always, or if it starts from an old copy
// of its files. It then gives the same indexes to other writes. So a position is not enough. The standby also
// stores a mark of the last record of each partition, and the Follower looks whether the source still has it.

// mark identifies a record.
type mark struct {
	index uint64
	time  int64 // unix ms
}

// marks are by partition.
type marks map[int]mark

const markFormat = "%d:%d@%d"

// String returns a form such as "0:17@1766080012345 1:5@1766080012399".
func (m marks) String() string {
	var all []string
	for _, partition := range slices.Sorted(maps.Keys(m)) {
		all = append(all, fmt.Sprintf(markFormat, partition, m[partition].index, m[partition].time))
	}
	return strings.Join(all, " ")
}

func parseMarks(text string) (marks, error) {
	all := marks{}
	for field := range strings.FieldsSeq(text) {
		var partition int
		var m mark
		if _, err := fmt.Sscanf(field, markFormat, &partition, &m.index, &m.time); err != nil {
			return nil, fmt.Errorf("the key %s is damaged: %w", Key, err)
		}
		all[partition] = m
	}
	return all, nil
}

// markAt returns the mark of the first record from an index on, which is zero if the page has none. known is false
// if the source's history has a gap there.
func markAt(ctx context.Context, source history.Source, partition int, index uint64) (m mark, known bool, err error) {
	page, err := source.Read(ctx, partition, index-1)
	if errors.Is(err, client.ErrCompacted) {
		return m, false, nil
	}
	if len(page.Records) > 0 {
		m = mark{page.Records[0].Index, page.Records[0].Time}
	}
	return m, err == nil, err
}

// marksAt returns the marks of the records at a position, as far as there are any.
func marksAt(ctx context.Context, source history.Source, position history.Position) (marks, error) {
	all := marks{}
	for _, c := range position {
		if c.Index == 0 {
			continue
		}
		m, _, err := markAt(ctx, source, c.Partition, c.Index)
		if err != nil {
			return nil, err
		}
		if m.index == c.Index {
			all[c.Partition] = m
		}
	}
	return all, nil
}

// checkedSource is a history.Source that looks for the last record of a partition after each new connection.
type checkedSource struct {
	*client.History

	mu      sync.Mutex
	last    marks          // guarded by mu
	checked map[int]uint64 // guarded by mu; History.Connects before the last check of each partition
}

// Read checks after it has read, so that no restart between the two goes unnoticed.
func (s *checkedSource) Read(ctx context.Context, partition int, after uint64) (history.Page, error) {
	page, err := s.History.Read(ctx, partition, after)
	if err != nil {
		return page, err
	}
	connects := s.Connects()
	s.mu.Lock()
	want, checked := s.last[partition], s.checked[partition] == connects
	s.mu.Unlock()
	if !checked && want.index > 0 {
		got, known, err := markAt(ctx, s.History, partition, want.index)
		if err != nil {
			return history.Page{}, err
		}
		if known && got != want {
			return history.Page{}, fmt.Errorf("%w: it has writes that its source has lost, by a power cut or "+
				"an old copy of the data (partition %d, index %d)", ErrNeedsCopy, partition, want.index)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checked[partition] = connects
	if n := len(page.Records); n > 0 {
		s.last[partition] = mark{page.Records[n-1].Index, page.Records[n-1].Time}
	}
	return page, nil
}
