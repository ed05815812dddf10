package auth

import (
	"net/netip"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/types"
)

// An in-memory node accepts logins while it imports. A client that has connected by then must not
// keep its access to data that needs a password.
func TestImport_RevokesEarlyLoginsOnAnInMemoryNode(t *testing.T) {
	settings := config.Default()
	settings.InMemory = true
	m, err := NewManager(types.Table(), vfs.NewMem(), &settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	early := m.Anonymous(netip.Addr{})
	for _, invalid := range []string{"user shop on nopass\n", "user default on #short\n"} {
		if _, err := m.Import(t.Context(), invalid); err == nil {
			t.Errorf("Import(%q) = nil, want an error", invalid)
		}
	}
	if _, err := m.Import(t.Context(), "user default on >secret ~* +@all\n"); err != nil {
		t.Fatal(err)
	}
	if early == nil || m.Current(early) != nil {
		t.Errorf("the early login %v is now %v, want it to be revoked", early, m.Current(early))
	}
	if _, err := m.Authenticate(DefaultName, "secret"); err != nil {
		t.Errorf("Authenticate() with the imported password = %v, want nil", err)
	}
}
