package read

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// WATCH on a missing key receives an absence token. Resolve converts the token to version 0, which
// lets EXEC proceed, unless a write to the key has revoked it. A write must revoke the tokens
// issued before it, but not tokens issued later. The test also checks that the shards stay bounded
// and that an evicted token resolves to version 0.
func TestAbsences_RevokeOnlyTokensIssuedBeforeAChange(t *testing.T) {
	var a Absences
	a.init(&store.Observation{})
	defer a.Stop()
	key := []byte("k")
	expect := func(what string, token uint64, wantZero bool) {
		t.Helper()
		checks := []request.Check{{Key: key, Version: token}}
		a.Resolve(checks)
		if (checks[0].Version == 0) != wantZero {
			t.Errorf("%s: version after Resolve = %d; want resolved to 0: %t", what, checks[0].Version, wantZero)
		}
	}
	// Removing an expired value does not revoke the token, because the key was already absent for
	// the client.
	early := a.issue(key)
	a.Revoke(&store.Change{Key: key, Event: "expired", Gone: true})
	expect("token after an expired value is removed", early, true)
	// A write revokes the first token. A second WATCH then receives a new, valid one.
	a.Revoke(&store.Change{Key: key, Event: "set"})
	late := a.issue(key)
	expect("token issued before the change", early, false)
	expect("token issued after the change", late, true)
	// 7 is an ordinary version rather than a token, so Resolve must leave it alone.
	expect("a real version", 7, false)

	// Overflow every shard, which evicts the tokens above.
	for i := range 2 * absenceShards * absencesPerShard {
		a.issue(fmt.Append(nil, i))
	}
	for i := range a.shards {
		if n := len(a.shards[i].valid); n > absencesPerShard {
			t.Fatalf("shard %d holds %d tokens, want at most %d", i, n, absencesPerShard)
		}
	}
	expect("forgotten", late, true)
}
