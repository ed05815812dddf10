//go:build integration || long

package switchover

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/partitiontest"
)

// TestSwitch_ConfirmsTheRoleOnlyWhenTheSettingHasArrived asks a node twice to confirm that its
// cluster is a standby, a read-only copy of another cluster. The role is a replicated setting,
// which can reach the node later than the request does. The first call times out because the
// setting never arrives. During the second call the setting is applied, and the reply must echo the
// reported progress.
func TestSwitch_ConfirmsTheRoleOnlyWhenTheSettingHasArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Switch{State: new(standby.State), Partitions: partitiontest.NewSet(t, store.NewMemory(0))}
		// "await" is the value of the standby setting to wait for. "complete" is the replication
		// progress in milliseconds, here an arbitrary number.
		call := []byte(`{"await":"on","complete":77}`)
		if _, err := peers.HandleJSON(s.Handle)(t.Context(), call); err == nil {
			t.Error("Handle succeeded before the standby setting was applied, want an error")
		}
		// Apply the setting while the second call is waiting for it.
		time.AfterFunc(time.Second, func() {
			s.State.Update(&meta.State{Settings: []meta.Setting{{Key: meta.SettingStandby, Value: metagroup.On}}})
		})
		var status wire.StandbyStatus
		reply, err := peers.HandleJSON(s.Handle)(t.Context(), call)
		if err := errors.Join(err, json.Unmarshal(reply, &status)); err != nil || status.CompleteMs != 77 {
			t.Errorf("Handle = %s, %v; want a status with CompleteMs 77", reply, err)
		}
	})
}
