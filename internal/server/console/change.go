package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file serves the console's cluster administration, such as draining or removing a node. A
// change takes two requests. The page first posts it to /console/consequences to get the text for a
// confirmation dialog, and then posts it to /console/admin if the user confirms.

// readAdmin decodes an admin request into request and authorizes it. If the request is invalid or
// not allowed, readAdmin writes an error response and returns false.
func (c *Console) readAdmin(w http.ResponseWriter, r *http.Request, request *wire.AdminRequest) bool {
	if !readJSON(w, r, request, wire.MaxAdminRequest) {
		return false
	}
	var denial error
	switch access := c.opts.Access(); {
	case !userOf(r).MayAdmin():
		denial = userOf(r).Deny(r.URL.Path, auth.Administer)
	case access == config.ConsoleNone:
		denial = errStatisticsOnly
	case !request.Reads() && access != config.ConsoleWrite:
		denial = c.readOnlyError()
	default:
		return true
	}
	http.Error(w, denial.Error(), http.StatusForbidden)
	return false
}

// admin serves /console/admin. It executes an admin request, like `vega-client cluster` does.
func (c *Console) admin(w http.ResponseWriter, r *http.Request) {
	var request wire.AdminRequest
	if !c.readAdmin(w, r, &request) {
		return
	}
	// Look up the node's name first, because the request may remove the node.
	node := c.recorder.lastFacts().Cluster.NameOf(request.Node)
	user := userOf(r)
	body := request.Append(nil)
	reply, err := c.opts.Admin(r.Context(), user, body)
	if wire.StatusOf(err) == wire.UnknownOutcome && r.Context().Err() == nil {
		reply, err = c.opts.Admin(r.Context(), user, body) // safe, because admin requests are idempotent
	}
	if !request.Reads() {
		c.opts.Logger.Info("cluster change requested from the console",
			"operation", string(request.Op), "node", node, "user", user.Name,
			"remote", r.RemoteAddr, "error", err)
	}
	// Record an event only on success, which means that the node has validated the strings in the
	// request.
	if !request.Reads() && err == nil {
		c.recorder.events.Add(metrics.Event{
			At: c.opts.Clock().UnixMilli(), Kind: "command", Text: "cluster " + string(request.Op),
			// The subject is the name of the setting or of the node that the request changes.
			Subject: request.Key + node, User: user.Name, Remote: r.RemoteAddr,
		})
	}
	respond(w, json.RawMessage(reply), err)
}

// Consequences holds the text of the confirmation dialog that the page shows before it sends a
// change.
type Consequences struct {
	Question string   `json:"question"`
	Text     string   `json:"text"`
	Warnings []string `json:"warnings"`
	Button   string   `json:"button"`
}

// consequences serves /console/consequences. It describes what an admin request would do in the
// cluster's current state.
func (c *Console) consequences(w http.ResponseWriter, r *http.Request) {
	var request wire.AdminRequest
	if !c.readAdmin(w, r, &request) {
		return
	}
	v, err := c.status(r.Context(), true)
	if err != nil {
		fail(w, err)
		return
	}
	question, button, text := explain(v, &request)
	if question == "" {
		fail(w, wire.ErrAdminOp)
		return
	}
	writeJSON(w, Consequences{Question: question, Text: text, Warnings: v.Warnings(&request), Button: button})
}

// explain returns the text of the confirmation dialog for r. The results are empty if r does not
// need confirmation because it does not change anything.
func explain(v *status.View, r *wire.AdminRequest) (question, button, text string) {
	name := v.Name(r.Node)
	// The request may not name a known node. An empty status avoids nil checks below.
	node := cmp.Or(v.Node(r.Node), &wire.NodeStatus{})
	switch r.Op {
	case wire.AdminDrain:
		return "Drain " + name + "?", "Drain",
			fmt.Sprintf("%s and %s will move to other nodes. The node remains a member, and clients are "+
				"not interrupted. You can cancel the drain at any time.",
				status.CountOf(node.Replicas, "replica"), status.CountOf(node.Leads, "leadership"))
	case wire.AdminUndrain:
		return "Cancel the drain of " + name + "?", "Cancel the drain",
			"The node will be allowed to hold replicas again, and the cluster will move some replicas to it."
	case wire.AdminAvoid:
		if r.Clear {
			return "Let " + name + " lead again?", "Allow",
				"This also lifts an automatic hold. If the node is still sick, it will be held back again."
		}
		return "Keep " + name + " from leading?", "Avoid",
			"The node keeps its replicas and its votes, but will lead only where no other node can."
	case wire.AdminMute:
		if r.Clear {
			return "Unmute " + r.Key + "?", "Unmute", "Its findings will count again, and raise alerts."
		}
		return "Mute " + r.Key + " for " + r.Value + "?", "Mute",
			"Its findings remain visible, but raise no alerts and do not fail cluster status --check."
	case wire.AdminRemove:
		if r.Force {
			return "Remove " + name + " immediately?", "Remove immediately",
				"Do this only if the node is down and will not come back, for example because its disk has " +
					"failed. Other nodes will rebuild its replicas from the remaining ones. Its ID can " +
					"never be used again."
		}
		return "Remove " + name + " permanently?", "Remove",
			fmt.Sprintf("%s will move to other nodes, and the node will then leave the cluster. Its ID can "+
				"never be used again, so the machine can rejoin only with an empty data directory.",
				status.CountOf(node.Replicas, "replica"))
	case wire.AdminRebalance:
		return "Rebalance the cluster now?", "Rebalance",
			"The cluster will compare the current placement of replicas and leaders with the ideal " +
				"placement and start any necessary moves. It also does this automatically at regular intervals."
	case wire.AdminPause:
		return "Pause all moves?", "Pause",
			"No replicas will move until you resume, even on nodes that are draining. Leaders still change " +
				"when nodes fail or fall sick, so reads and writes keep working."
	case wire.AdminResume:
		return "Resume moves?", "Resume",
			"The cluster will resume moving replicas as needed."
	case wire.AdminTransfer:
		return fmt.Sprintf("Make %s the leader of partition %d?", name, *r.Partition), "Transfer",
			"Writes to the partition will pause briefly. The cluster may move the leadership again later " +
				"to balance the load."
	case wire.AdminSplit:
		return fmt.Sprintf("Split partition %d?", *r.Partition), "Split",
			"A new partition will take over the upper half of its slots. Requests for those keys will wait " +
				"until the nodes have copied them. A split cannot be undone."
	case wire.AdminVerify:
		return "Compare all replicas now?", "Verify",
			"The replicas will hash their data in the background. Any differences will appear in the cluster status."
	case wire.AdminReplace:
		return fmt.Sprintf("Replace the replica of partition %d on %s?", *r.Partition, name), "Replace",
			"The node will delete its replica of the partition and receive a new one from the leader."
	case wire.AdminSettings:
		return fmt.Sprintf("Set %s to %q on all nodes?", r.Key, r.Value), "Set",
			"The setting takes effect immediately on all nodes, and also applies to nodes that join later."
	case wire.AdminUsers:
		return "Replace the users on all nodes?", "Replace",
			"The users in the file will replace the cluster's current users. Anyone who is not in the file " +
				"will be logged out and unable to log in again."
	case wire.AdminStandby:
		return fmt.Sprintf("Turn standby %s?", r.Value), "Change",
			"A standby rejects all client writes. The safe way to change this is with vega-client follow " +
				"or vega-client promote."
	case wire.AdminRestore:
		return "Announce a restore?", "Announce",
			"If a version offset is given, the versions of all keys will increase. vega-client does this " +
				"before a restore."
	case wire.AdminToken:
		return "Show the cluster's secret?", "Show",
			"New nodes need the secret to join. Anyone who has it can add nodes, and can therefore read " +
				"and write all data."
	}
	return "", "", ""
}
