//go:build integration || long

package tools

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the heap is small, so the default would collect very often
	m.Run()
}
