//go:build unix && !linux

package clustertest

import (
	"errors"
	"time"
)

type disk struct{ dir string }

func canMount() error { return errors.New("only on Linux") }

func newDisk(string, int64) (*disk, error) { return nil, canMount() }

func (*disk) fill() error                { return nil }
func (*disk) free() error                { return nil }
func (*disk) freeze(time.Duration) error { return nil }
func (*disk) thaw() error                { return nil }
func (*disk) close() error               { return nil }
