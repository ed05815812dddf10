//go:build unix && !linux

package clustertest

import (
	"errors"
)

func canUseNamespaces() error { return errors.New("only on Linux") }

func newNamespaces() (Network, error) { return nil, canUseNamespaces() }
