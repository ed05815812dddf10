package embedded

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

func TestUsers_ThatAreSetAtDifferentNodesAtTheSameTimeAllExist(t *testing.T) {
	t.Parallel()
	hash, err := auth.HashIterations("root", 10_000)
	if err != nil {
		t.Fatal(err)
	}
	cfg := vegadb.DefaultConfig()
	cfg.AdminAddr, cfg.Partitions, cfg.LogSegmentBytes, cfg.MaxValueBytes = "", 1, 8<<20, 1<<20
	cfg.UsersFile = filepath.Join(t.TempDir(), "users.toml")
	if err := os.WriteFile(cfg.UsersFile, fmt.Appendf(nil, "[users.root]\nrole = \"admin\"\npassword = %q\n", hash), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := vegadb.StartDevCluster(ctx, 3, vegadb.DevConfig{Node: cfg, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close(context.Background())
	const users = 3
	var clients []*plainClient
	for _, node := range cluster.Nodes() {
		c := dialPlain(t, node.Addr())
		if reply, _ := c.ask("AUTH root root"); reply != "+OK" {
			t.Fatal(reply)
		}
		clients = append(clients, c)
	}
	var setters sync.WaitGroup
	for n, c := range clients {
		setters.Go(func() {
			for i := range users {
				if reply, _ := c.ask(fmt.Sprintf("ACL SETUSER user-%d-%d on nopass ~* +@all", n, i)); reply != "+OK" {
					t.Errorf("node %d: %s", n+1, reply)
				}
			}
		})
	}
	setters.Wait()
	suite.EventuallySucceeds(t, func() error { // the last change may have been made at another node, and still be on its way here
		if _, all := clients[0].ask("ACL USERS"); len(all) != 3*users+1 {
			return fmt.Errorf("%d users: %q", len(all), all)
		}
		return nil
	})
}
