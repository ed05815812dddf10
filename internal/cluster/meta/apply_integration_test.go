//go:build integration || long

package meta

import "testing"

func TestJoin_StopsAtMaxMembers(t *testing.T) {
	m := boot(1, 3)
	for n := 1; n < MaxMembers-1; n++ {
		if _, r := (&Join{Cluster: testCluster, Node: describe(n)}).apply(m.State); r.Code != OK {
			t.Fatalf("node %d was rejected: %s", n, r.Text)
		}
	}
	m.join(t, MaxMembers-1)
	m.mustReject(t, LimitReached, &Join{Cluster: testCluster, Node: describe(MaxMembers)})
}

// A retried command must return its original result without being applied again. The record of past
// requests must stay bounded and survive a snapshot.
func TestApply_RequestTakesEffectOnce(t *testing.T) {
	m := boot(1, 1)
	id := m.requestID()
	command, err := EncodeCommand(id, &SetSetting{"a", "1"})
	if err != nil {
		t.Fatal(err)
	}
	if _, known := m.Lookup(id); known {
		t.Fatal("Lookup() found the request before it was applied")
	}
	m.apply(t, command)
	// Overwrite the value, so that a second execution of the retried command would be visible.
	m.must(t, &SetSetting{"a", "2"})
	m.apply(t, command)
	if r, known := m.Lookup(id); !known || r.Code != OK || m.Setting("a") != "2" {
		t.Fatalf(`after a retry, a = %q, want "2": the command must not be applied twice`, m.Setting("a"))
	}
	bad := m.requestID()
	command, _ = EncodeCommand(bad, &SetReplicas{0})
	if first, second := m.apply(t, command), m.apply(t, command); first != second || first.Code != Invalid {
		t.Fatalf("an invalid command returned %+v and then %+v, want the same Invalid result twice", first, second)
	}
	// A request is discarded after exactly maxRecent later ones, so that all replicas discard it at
	// the same command.
	for range maxRecent - 2 {
		if _, err := m.Apply(m.Index+1, m.TimestampMs, mustEncode(m.requestID(), &Resume{})); err != nil {
			t.Fatal(err)
		}
	}
	if _, known := m.Lookup(id); known {
		t.Fatal("Lookup() found the oldest request, want it discarded")
	}
	if _, known := m.Lookup(bad); !known {
		t.Fatal("Lookup() did not find a request that is among the last maxRecent")
	}
	for range 3 * maxRecent {
		if _, err := m.Apply(m.Index+1, m.TimestampMs, mustEncode(m.requestID(), &Resume{})); err != nil {
			t.Fatal(err)
		}
	}
	if len(m.recent) > 2*maxRecent {
		t.Fatalf("retained %d requests, want at most %d", len(m.recent), 2*maxRecent)
	}
	restored, err := Decode(m.Encode())
	if err != nil || string(restored.Encode()) != string(m.Encode()) {
		t.Fatalf("the state changed in an Encode/Decode round trip (error: %v)", err)
	}
}
