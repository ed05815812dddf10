//go:build integration || long

package snapshot

import (
	"bytes"
	"context"
	"strings"
	"testing"
)

// This file continues state_test.go with tests that are too slow to run by default.

// The test fakes an oversized state in the header, to avoid allocating 2 GiB. It then checks that a
// large but legal state survives a round trip.
func TestState_OversizedStateIsRejected(t *testing.T) {
	fs := newMem(t)
	m := testMeta(1, 10)
	h := header{Meta: m, stateBytes: MaxStateBytes + 1}
	_, err := writeFile(context.Background(), fs, pathOf(1, 10), h, nil, &WriteOptions{}, 0)
	if err == nil || !strings.Contains(err.Error(), "the limit is 2147483646") {
		t.Errorf("writeFile() = %v, want an error that names the limit", err)
	}
	assertNames(t, fs)
	m.State = make([]byte, 65<<20) // enough for a reply of the default max-value-bytes
	info := write(t, fs, m, nil)
	got, err := Verify(fs, info.Path)
	check(t, err)
	if !bytes.Equal(got.State, m.State) {
		t.Errorf("loaded %d bytes of state, want the %d bytes that were written", len(got.State), len(m.State))
	}
}
