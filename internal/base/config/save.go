package config

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
)

// RedisSaveSchedule is Redis's default for the save setting.
const RedisSaveSchedule = "3600 1 300 100 60 10000"

// A SavePoint is one pair of the save setting. A save is due once the data has at least Changes
// unsaved changes, and After has passed since the last save.
type SavePoint struct {
	After   time.Duration
	Changes uint64
}

// SavePoints returns the schedule in c.Save.
func (c *Server) SavePoints() []SavePoint {
	points, _ := parseSavePoints(c.Save) // Validate reports the error
	return points
}

var errSavePoints = errors.New("must be pairs of seconds and changes, with at least one second")

func parseSavePoints(text string) (points []SavePoint, err error) {
	words := strings.Fields(text)
	if len(words)%2 != 0 {
		return nil, errSavePoints
	}
	for pair := range slices.Chunk(words, 2) {
		seconds, secondsErr := strconv.ParseUint(pair[0], 10, 63)
		changes, changesErr := strconv.ParseUint(pair[1], 10, 63)
		if secondsErr != nil || changesErr != nil || seconds == 0 {
			return nil, errSavePoints
		}
		const never = 1 << 32 // more than a century, which still fits in a Duration
		points = append(points, SavePoint{time.Duration(min(seconds, never)) * time.Second, changes})
	}
	return points, nil
}

// scheduleValue is the value of the save setting.
type scheduleValue struct{ stringValue }

func (v scheduleValue) Set(text string) error {
	if _, err := parseSavePoints(text); err != nil {
		return err
	}
	return v.stringValue.Set(strings.Join(strings.Fields(text), " "))
}

func (v scheduleValue) check() error {
	_, err := parseSavePoints(*v.p)
	return err
}
