//go:build integration || long

package servercmd

import "testing"

// This file continues volume_test.go with tests that are too slow to run by default.

func TestVolume_SettingsThatRemoveThePasswordBlockStartup(t *testing.T) {
	v := newVolume(t)
	const app = "--user app on nopass +@all"
	v.expect(app+" --requirepass secret", "PING", "exit 0")
	// Restarting without --requirepass would leave the default user open, so startup must fail.
	v.expect(app, "PING", "vega-server: the default user has a password")
}
