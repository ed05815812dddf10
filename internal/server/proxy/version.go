package proxy

import (
	"encoding/json"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// followVersion tracks the cluster version in a router (a proxy process that stores no data) during
// a rolling upgrade. The cluster version is the highest version that all nodes support.
// followVersion publishes it in c.version as a gate, against which each command is checked. This
// lets the router reject commands that the cluster does not support yet, with an error that names
// the nodes to upgrade. A leader running an old release could not produce that error.
//
// It polls the cluster's status until the upgrade is complete, and then stores a nil gate, which
// allows every command. If the router's user is not permitted to read the status, it gives up and
// leaves it to the leaders to reject such commands.
func (c *Cluster) followVersion(cluster *nodeclient.Client) {
	statusRequest := (&wire.AdminRequest{Op: wire.AdminStatus}).Append(nil)
	for {
		var status wire.ClusterStatus
		reply, err := cluster.Ask(c.ctx, nil, wire.OpAdmin, statusRequest)
		if err == nil {
			err = json.Unmarshal(reply, &status)
		}
		// PeerProtocol is the cluster's current version. Once it reaches the newest version that
		// this binary supports, no gate is needed.
		if err == nil && status.PeerProtocol < int(clusterversion.Newest) {
			gate := &clusterversion.Gate{Behind: status.NodesBehind}
			gate.Raise(clusterversion.Version(status.PeerProtocol))
			c.version.Store(gate)
		} else if err == nil || errors.Is(err, nodeclient.ErrPermission) {
			c.version.Store(nil)
			return
		}
		if !timeutil.Sleep(c.ctx, c.opts.Poll) {
			return
		}
	}
}
