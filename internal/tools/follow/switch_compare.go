package follow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file compares the two sides for a switch-over. Reading all keys takes too long for the
// pause, so it happens beforehand, while the source still accepts writes. A key that differs then
// is only a suspect, because VegaDB may be lagging. The suspects are compared again during the
// pause, once VegaDB has caught up.

const (
	// maxSuspects limits the number of keys that are compared during the pause.
	maxSuspects = 20_000
	// pausedAttempts is how often a suspect is compared during the pause, when it can still expire
	// between the reads of the two sides.
	pausedAttempts = 3
)

var errTooManySuspects = fmt.Errorf("more than %d keys are different or keep changing", maxSuspects)

// findSuspects compares the keys before the pause.
func (s *switchOver) findSuspects(ctx context.Context) error {
	s.comparison.forSwitch = true
	if err := s.comparison.open(ctx, s.shards, s.target); err != nil {
		return err
	}
	if err := s.comparison.compareAllKeys(s.Sample); err != nil {
		return err
	}
	s.Keys = s.comparison.result.Keys
	return s.comparison.recheck()
}

// recheck compares the keys in result.Differences once more, and keeps those that still differ.
func (c *comparison) recheck() error {
	suspects := map[int][]string{}
	for _, d := range c.result.Differences {
		suspects[d.Database] = append(suspects[d.Database], d.Key)
	}
	previous := c.shard
	selected := c.database
	defer func() { c.shard = previous }()
	c.shard = c.shardOf
	c.result.Differences = nil
	for db, keys := range suspects {
		if err := c.selectDB(db); err != nil {
			return err
		}
		slices.Sort(keys)
		for batch := range slices.Chunk(slices.Compact(keys), compareBatch) {
			different, err := c.compareOnce(batch)
			if err != nil {
				return err
			}
			c.result.Differences = append(c.result.Differences, different...)
		}
	}
	return c.selectDB(selected)
}

// collectSuspects compares a batch of keys once, and adds those that differ to result.Differences.
func (c *comparison) collectSuspects(keys []string) error {
	different, err := c.compareOnce(keys)
	c.result.Differences = append(c.result.Differences, different...)
	if err != nil || len(c.result.Differences) <= 2*maxSuspects {
		return err
	}
	if err = c.recheck(); err == nil && len(c.result.Differences) > maxSuspects {
		err = fmt.Errorf("%w, such as %v", errTooManySuspects, c.result.Differences[0])
	}
	return err
}

// findDifferences compares the libraries and the suspects during the pause, and sets s.Different.
func (s *switchOver) findDifferences(ctx context.Context) (err error) {
	s.Libraries, s.Different, err = compareLibraries(ctx, s.shards, &s.target)
	if err != nil {
		return err
	}
	result := &s.comparison.result
	result.Differences = slices.DeleteFunc(result.Differences, func(d Difference) bool {
		return slices.ContainsFunc(s.Missing, func(o Omission) bool {
			return o.Database == d.Database && o.Key == d.Key
		})
	})
	for attempt := 0; attempt < pausedAttempts && len(result.Differences) > 0; attempt++ {
		if attempt > 0 {
			time.Sleep(comparePause)
		}
		if err := s.comparison.recheck(); err != nil {
			return err
		}
	}
	if len(result.Differences) > 0 && time.Now().After(s.deadline) {
		return fmt.Errorf("the pause ended before %d keys were found equal: use a longer --pause",
			len(result.Differences))
	}
	for _, d := range result.Differences {
		s.Different = append(s.Different, d.String())
	}
	return nil
}

// comparisonFailed returns the error that aborts the switch-over if the two sides could not be
// compared. With Force, or if the cause is a difference, it records the failure for s.Different
// instead.
func (s *switchOver) comparisonFailed(ctx context.Context, err error) error {
	proceed := s.Force || errors.Is(err, errTooManySuspects)
	if !proceed || ctx.Err() != nil {
		return fmt.Errorf("nothing was changed, because the two sides could not be compared: %w", err)
	}
	s.uncompared = fmt.Sprint("the comparison is incomplete: ", err)
	s.comparison.result.Differences = nil
	return nil
}
