//go:build integration || long

package app_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file checks who may read values that no longer exist, and who may learn key names from a watch.

// addUser creates a user who accepts any password.
func (c *securedCluster) addUser(name, rules string) {
	c.t.Helper()
	conn := c.dial(c.leader.Addr(), "ops")
	defer conn.Close()
	args := append([]string{"ACL", "SETUSER", name, "on", "nopass"}, strings.Fields(rules)...)
	if reply := exchange(conn, args); reply != "OK " {
		c.t.Fatalf("%q = %s", args, reply)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPermissions_AreTheSameForEveryWayOfReadingTheChangeLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		ctx := t.Context()
		start, err := c.open(c.leader.Addr(), "ops").Feed(ctx)
		noError(t, err)
		for name, u := range map[string]struct {
			rules   string
			allowed bool
		}{
			"report":  {"~* +@read +@connection -@dangerous", false},
			"manager": {"~* +@all -sync", false},
			"prefix":  {"~shop:* +sync +get +dump", false},
			"onedb":   {"~* db=0 +sync +get +dump", false},
			"copier":  {"%R~* +sync +get +dump", true},
		} {
			c.addUser(name, u.rules)
			for port, addr := range c.ports {
				db := c.open(addr, name)
				_, nowErr := db.Feed(ctx)
				_, positionErr := db.Feed(ctx, client.After(start.Position()))
				past, timeErr := undo.Open(ctx, db)
				if timeErr == nil {
					_, timeErr = past.Retain(ctx, undo.At(time.Now()), true)
					if _, err := past.Retain(ctx, undo.At(time.Now()), false); !errors.Is(err, client.ErrPermission) {
						t.Errorf("%s on the %s begins an undo that writes: %v, want ErrPermission", name, port, err)
					}
				}
				for from, err := range map[string]error{"now": nowErr, "a position": positionErr, "a time": timeErr} {
					if (u.allowed && err != nil) || (!u.allowed && !errors.Is(err, client.ErrPermission)) {
						t.Errorf("%s on the %s reads from %s: %v, want allowed = %t", name, port, from, err, u.allowed)
					}
				}
			}
		}
	})
}

// watchFunc is Client.Watch or Client.WatchPrefix.
type watchFunc func(*client.Client, context.Context, string, ...client.Option) (*client.Watcher, error)

// nextValue returns the value of the first change after position.
func nextValue(t *testing.T, watch watchFunc, db *client.Client, key, position string) (string, error) {
	t.Helper()
	w, err := watch(db, t.Context(), key, client.After(position))
	noError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for change, err := range w.Changes(ctx) {
		return string(change.Value), err
	}
	return "", nil
}

func TestWatch_RevealsNothingFromATimeWithoutAccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		ctx := t.Context()
		ops := c.open(c.leader.Addr(), "ops")
		admin := c.dial(c.leader.Addr(), "ops")
		defer admin.Close()
		for port, addr := range c.ports {
			for change, keepsAccess := range map[string]bool{
				"DELUSER app": false, "SETUSER app resetkeys": false, "SETUSER app off": false, "SETUSER app +set": true,
			} {
				key := port + change
				c.addUser("app", "resetkeys ~* +get")
				w, err := c.open(addr, "app").Watch(ctx, key)
				noError(t, err)
				exchange(admin, strings.Fields("ACL "+change))
				_, err = ops.Put(ctx, key, []byte("value"))
				noError(t, err)
				c.addUser("app", "resetkeys ~* +get")
				got, err := nextValue(t, (*client.Client).Watch, c.open(addr, "app"), key, w.Position())
				if (keepsAccess && got != "value") || (!keepsAccess && !errors.Is(err, client.ErrCompacted)) {
					t.Errorf("after %s, the watch on the %s resumes with %q, %v", change, port, got, err)
				}
			}
		}
	})
}

func TestWatch_RevealsOnlyListableNamesAndChangesSinceTheUserBegan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		ctx := t.Context()
		c.addUser("getter", "~* +get")
		c.addUser("copier", "%R~* +sync +get +dump +scan")
		ops := c.open(c.leader.Addr(), "ops")
		var checks []func()
		for port, addr := range c.ports {
			getter := c.open(addr, "getter")
			if _, err := getter.WatchPrefix(ctx, "shop:"); !errors.Is(err, client.ErrPermission) {
				t.Errorf("WatchPrefix() without SCAN on the %s = %v, want ErrPermission", port, err)
			}
			for user, watch := range map[string]watchFunc{
				"getter": (*client.Client).Watch, "guest": (*client.Client).WatchPrefix,
			} {
				// The user begins to watch between two writes, which another watch retains.
				key := "shop:" + user + port
				db := c.open(addr, user)
				earlier, err := watch(ops, ctx, key)
				noError(t, err)
				_, err = ops.Put(ctx, key, []byte("old"))
				noError(t, err)
				own, err := watch(db, ctx, key)
				noError(t, err)
				_, err = ops.Put(ctx, key, []byte("new"))
				noError(t, err)
				checks = append(checks, func() {
					if got, err := nextValue(t, watch, db, key, earlier.Position()); !errors.Is(err, client.ErrCompacted) {
						t.Errorf("%s on the %s reads the past: %q, %v; want ErrCompacted", user, port, got, err)
					}
					if got, err := nextValue(t, watch, db, key, own.Position()); got != "new" {
						t.Errorf(`%s on the %s resumes its watch: %q, %v; want "new"`, user, port, got, err)
					}
					if got, err := nextValue(t, watch, c.open(addr, "copier"), key, earlier.Position()); got != "old" {
						t.Errorf(`a user with SYNC on the %s reads the past: %q, %v; want "old"`, port, got, err)
					}
				})
			}
		}
		checkAll := func() {
			for _, check := range checks {
				check()
			}
		}
		checkAll()
		_, err := ops.Admin(ctx, []byte(`{"op":"split","partition":0,"force":true}`))
		noError(t, err)
		checkAll()
	})
}
