//go:build integration || long

package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/metatest"
)

// fakeArchive is an Archive whose Claim method always returns err.
type fakeArchive struct{ err error }

func (a fakeArchive) Claim(context.Context, string) error { return a.err }

// TestExecute_RequestsBecomeMetaGroupCommands sends a sequence of requests to a cluster with one
// node and one partition. Each case gives a substring that the reply or the error must contain. The
// cases share state, so the second "pause" changes nothing.
func TestExecute_RequestsBecomeMetaGroupCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loop := raftgroup.NewLoop(raftgroup.Options{})
		r := metagroup.New(loop, rand.Reader, nowMs)
		// Create cluster 9 with node 1 as its only member, one partition and a target of three
		// replicas.
		metatest.RunAlone(t, loop, r, meta.Bootstrap(ring.NodeID{9},
			meta.Member{NodeInfo: meta.NodeInfo{ID: ring.NodeID{1}, Addr: "a:1", PeerAddr: "a:2", Capacity: 1}}, 1, 3))
		a := Executor{
			Meta: r, Archive: fakeArchive{errors.New("another cluster uses it")},
			Halted: func(uint32) bool { return false },
			Status: func(context.Context) *wire.ClusterStatus { return nil },
			SplitShortage: func(context.Context, *meta.State, int) []wire.MissingRoom {
				return []wire.MissingRoom{{Node: ring.NodeID{1}.String(), DiskBytes: 3 << 20}}
			},
		}
		for _, c := range []struct{ request, want string }{
			{`{"op":"pause"}`, `"changed":true`},
			{`{"op":"pause"}`, `"changed":false`},
			{`{"op":"settings","key":"max-moves","value":"7"}`, `"value":"7"`},
			{`{"op":"settings","key":"max-moves","value":"0"}`, "not a number between 1"},
			{`{"op":"settings","key":"archive","value":"s3://bucket/x"}`, "another cluster uses it"},
			{`{"op":"split","partition":0}`, "--force"},
			{`{"op":"split","partition":1}`, "partitions 0 to 0"},
			{`{"op":"split","partition":0,"force":true}`, "needs another 3 MiB of disk space"},
			{`{"op":"token"}`, "no cluster secret"},
		} {
			reply, err := a.Execute(t.Context(), []byte(c.request))
			if got := fmt.Sprintf("%s %v", reply, err); !strings.Contains(got, c.want) {
				t.Errorf("Execute(%s) = %s, want it to contain %s", c.request, got, c.want)
			}
		}
		// The pause was committed, but the archive setting was not, because claiming its location
		// failed.
		if view := r.View(); !view.Paused || view.Setting(metagroup.SettingArchive) != "" {
			t.Errorf("Paused = %v and Settings = %v, want true and no archive setting", view.Paused, view.Settings)
		}
	})
}

func TestExecute_FailsOnANodeWithoutACluster(t *testing.T) {
	if _, err := new(Executor).Execute(t.Context(), []byte(`{"op":"pause"}`)); !errors.Is(err, nodeapi.ErrNotClustered) {
		t.Error(err)
	}
}

func nowMs() int64 { return time.Now().UnixMilli() }
