//go:build integration || long

package clientcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// These tests run the cluster subcommands against a fake server (see fakeadmin_test.go). It
// initially reports a healthy cluster of three nodes, db1 to db3, with eight partitions, and each
// test edits that status to create its scenario. The arguments of want are the expected exit code,
// standard output and standard error, where a leading "~" means "contains".

func TestStatus_ShowsAHealthyCluster(t *testing.T) {
	_, w := newFakeAdminServer(t)
	r := w.run(t, "cluster", "status", "--check")
	r.want(t, exitOK, "~the cluster is healthy\n", "")
	r.want(t, exitOK, "~3 nodes, 8 partitions with a target of 3 replicas each; 12,000 keys, 9.0 MiB of memory", "")
	r.want(t, exitOK, "~meta group led by db1, voters db1 db2 db3", "")
	r.want(t, exitOK, "~db1   10.0.0.1:8342  rack-1  active", "")
	w.run(t, "cluster", "status", "--wait").want(t, exitOK, "~is healthy", "")
}

func TestStatus_ShowsTransactionsAcrossPartitionsOnlyIfThereAreSeveral(t *testing.T) {
	st := threeNodes()
	st.Transactions = &wire.TransactionStatus{LeadersTogether: true}
	for _, partitions := range []int{2, 1} {
		st.Partitions = st.Partitions[:partitions]
		if text := newView(&st).transactionsText(layout{}); (text != "") != (partitions > 1) {
			t.Errorf("with %d partitions, transactionsText() = %q, want text only if there are several",
				partitions, text)
		}
	}
}

func TestStatus_ShowsInternalDetailsOnlyWithVerbose(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) { f.status.PeerProtocol = 1 })
	for command, internal := range map[string][]string{
		"status": {"c0ffee00", "epoch", nodeA[:4]}, "nodes": {nodeA[:4]}, "partitions": {"term"},
	} {
		plain := w.run(t, "cluster", command).out
		verbose := w.run(t, "cluster", command, "--verbose").out
		for _, text := range internal {
			if strings.Contains(plain, text) || !strings.Contains(verbose, text) {
				t.Errorf("%q should appear only with --verbose; output without and with it:\n%s\n%s",
					text, plain, verbose)
			}
		}
	}
	w.run(t, "--json", "cluster", "nodes").want(t, exitOK, `~{"id":"`+nodeA+`","name":"db1"`, "")
	// Only db2 supports the next cluster version, so the status must suggest upgrading the other
	// two nodes.
	f.change(func(f *fakeAdminServer) { f.status.Nodes[1].NewerProtocol = 2 })
	w.run(t, "cluster", "status", "--check").want(t, exitOK, "~cluster version 1\n", "")
	w.run(t, "cluster", "status").want(t, exitOK, "~new features need version 2: upgrade nodes db1, db3", "")
	// A node that is down may have been upgraded already.
	f.change(func(f *fakeAdminServer) { f.status.Nodes[2].State = wire.NodeDown })
	const want = "version 2: start node db3 with a release that supports it, and upgrade node db1"
	if out := w.run(t, "cluster", "status").out; !strings.Contains(out, want) {
		t.Errorf("the status does not contain %q:\n%s", want, out)
	}
}

func TestNodes_OmitsTheFiguresOfANodeThatIsDown(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) { f.status.Nodes[2].State = wire.NodeDown })
	out := w.run(t, "cluster", "nodes").out
	for line := range strings.Lines(out) {
		unknown := strings.Contains(strings.Join(strings.Fields(line), " "), "– – –")
		if unknown != strings.Contains(line, "db3") {
			t.Errorf("want dashes for keys, memory and lag only in the row for db3, got:\n%s", out)
		}
	}
}

// Each case breaks the healthy status in one way and lists the phrases that must appear. Only
// --check turns a problem into a failing exit code. Leaders are assigned round-robin, so db3 leads
// partitions 2 and 5.
func TestStatus_ReportsProblems(t *testing.T) {
	f, w := newFakeAdminServer(t)
	for _, c := range []struct {
		name string
		edit func(*wire.ClusterStatus)
		want []string
	}{
		{"a node is down", func(st *wire.ClusterStatus) { st.Nodes[2].State = wire.NodeDown },
			[]string{"is unavailable", "2 partitions without a leader: 2, 5", "6 partitions with fewer live replicas than wanted: 0–1, 3–4, 6–7", "node db3 is down"}},
		{"two nodes are down", func(st *wire.ClusterStatus) { st.Nodes[1].State, st.Nodes[2].State = wire.NodeDown, wire.NodeDown },
			[]string{"is unavailable", "8 partitions without a majority of replicas: 0–7", "vega-server recover"}},
		{"a leader is missing", func(st *wire.ClusterStatus) { st.Partitions[4].Leader = "" }, []string{"is unavailable", "1 partition without a leader: number 4"}},
		{"a replica is behind", func(st *wire.ClusterStatus) {
			st.Partitions[4].Replicas[1].State = "snapshot"
			st.Partitions[4].Replicas[1].Match = 17
		},
			[]string{"is degraded", "1 partition with a replica that is catching up: number 4"}},
		{"a replica is missing", func(st *wire.ClusterStatus) {
			st.Partitions[7].Replicas = st.Partitions[7].Replicas[:2]
		},
			[]string{"is degraded", "1 partition with fewer live replicas than wanted: number 7"}},
		{"the meta group has no leader", func(st *wire.ClusterStatus) { st.Meta.Leader = "" }, []string{"is degraded", "the meta group has no leader", "led by nobody"}},
	} {
		st := threeNodes()
		c.edit(&st)
		f.change(func(f *fakeAdminServer) { f.status = st })
		w.run(t, "cluster", "status").want(t, exitOK, "~", "")
		for _, text := range c.want {
			w.run(t, "cluster", "status", "--check").want(t, exitNotYet, "~"+text, "")
		}
	}
}

func TestStatus_CheckFailsIfUndoArchiveOrStandbyIsUnusable(t *testing.T) {
	f, w := newFakeAdminServer(t)
	for feature, edit := range map[string]func(*wire.ClusterStatus){
		"undo":        func(st *wire.ClusterStatus) { st.ChangeLog = &wire.ChangeLogStatus{Problem: "why"} },
		"the archive": func(st *wire.ClusterStatus) { st.Archive = &wire.ArchiveStatus{Problem: "why"} },
		"the standby": func(st *wire.ClusterStatus) { st.Standby = &wire.StandbyStatus{Problem: "why"} },
	} {
		st := threeNodes()
		edit(&st)
		f.change(func(f *fakeAdminServer) { f.status = st })
		w.run(t, "cluster", "status", "--check").want(t, exitNotYet, "~! "+feature+" cannot be used: why", "")
		w.run(t, "cluster", "status", "--wait").want(t, exitOK, "~is healthy", "")
	}
}

func TestStatus_ShowsNotesAndMovesInProgress(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) {
		f.status.Paused = true
		f.status.Replicas = 5
		f.status.Nodes[0].State, f.status.Nodes[1].Version = wire.NodeDraining, "0.5.0"
		f.status.Nodes[0].Settings = map[string]string{"fsync": "always", "max-value-bytes": "64MiB"}
		f.status.Nodes[1].Settings = map[string]string{"fsync": "everysec", "max-value-bytes": "64MiB"}
		f.status.Nodes[0].Settings["compression"] = "off"
		f.status.Nodes[1].Settings["compression"] = "using no dictionary"
		f.status.Nodes[0].ClockJumps = 2
		f.status.Nodes[0].Admission = wire.AdmitSecret
		f.status.Nodes[1].Joined = 1
		f.status.Nodes[1].Admission = wire.AdmitAnyone
		f.status.Moves = []wire.MoveStatus{{Partition: 3, From: nodeA, To: nodeC, Step: wire.MoveCatchingUp, Percent: 45, BytesDone: 12 << 20,
			BytesTotal: 27 << 20, BytesPerSecond: 4 << 20, SecondsLeft: 4}, {Partition: 5, To: nodeB, Step: wire.MoveLearner, SecondsLeft: -1}}
	})
	for _, text := range []string{"is healthy", "node db1 is draining: 8 replicas left",
		"placement is paused", "2 replicas moving",
		"compression is off on 1 node, using no dictionary on 1 node",
		"the clock of node db1 has jumped 2 times since the node started",
		"accepts other nodes without authentication: configure a cluster secret", "joined", " ago",
		"nodes run different versions: 0.4.0 on 2 nodes, 0.5.0 on 1 node",
		"nodes have different settings: fsync is always on 1 node, everysec on 1 node",
		"each partition should have 5 replicas, but the cluster has only 2 nodes",
		"3  db1   db3  catching-up  ███░░░░░  45 %  12.0 MiB of 27.0 MiB  4.0 MiB/s    4s",
		"5  –     db2  learner      ░░░░░░░░   0 %"} {
		w.run(t, "cluster", "status", "--check").want(t, exitOK, "~"+text, "")
	}
}

func TestStatus_ReportsCorruptReplicas(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) {
		for i := range f.status.Nodes {
			if f.status.Nodes[i].ID == f.status.Partitions[3].Replicas[1].Node {
				f.status.Nodes[i].Corrupt = []int{3}
			}
		}
	})
	w.run(t, "cluster", "status").want(t, exitOK, "~is degraded", "")
	w.run(t, "cluster", "status").want(t, exitOK,
		"~has corrupt replicas, which the other nodes will replace: partition 3", "")
	w.run(t, "cluster", "partitions").want(t, exitOK, "~replicas, 1 corrupt", "")
}

func TestStatus_CountsPendingMoves(t *testing.T) {
	st := &wire.ClusterStatus{Moves: make([]wire.MoveStatus, 4), MovesWaiting: 1240}
	if text := summary(st); !strings.Contains(text, "4 replicas moving, 1,240 waiting to move") {
		t.Errorf("summary does not count the pending moves:\n%s", text)
	}
	st.Paused = true
	if text := summary(st); strings.Contains(text, "waiting to move") {
		t.Errorf("summary counts pending moves although placement is paused:\n%s", text)
	}
}

func TestStatus_KeysOfAnUnqueryableLeaderAreUnknown(t *testing.T) {
	st := threeNodes()
	st.Nodes[0].State = wire.NodeUnqueryable
	if text := summary(&st); !strings.Contains(text, "an unknown number of keys") {
		t.Errorf("summary counts keys although a leader has not reported its own:\n%s", text)
	}
}

// summary returns the summary lines at the top of the status output.
func summary(st *wire.ClusterStatus) string {
	return newView(st).summaryText(layout{}, status.Evaluate(st))
}

func TestCluster_NodesAndPartitionsAreListed(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) {
		f.status.Nodes[2].State = wire.NodeDown
		f.status.Nodes[2].Since = 1
		f.status.Partitions[1].Replicas[1].Role, f.status.Partitions[1].Moving = wire.ReplicaLearner, true
	})
	w.run(t, "cluster", "nodes").want(t, exitOK, "~down ", "")
	w.run(t, "cluster", "partitions").want(t, exitOK, "~  0       0–2047  db1     1,500  400 KiB  db2 !db3   2 of 3 replicas", "")
	// "!" marks the replica on the node that is down.
	w.run(t, "cluster", "partitions").want(t, exitOK, "~!db3 db1", "")
	// db1 has a replica of every partition, so the table has a header and 8 rows.
	if r := w.run(t, "cluster", "partitions", "--node", "10.0.0.1:8342"); strings.Count(r.out, "\n") != 9 {
		t.Errorf("cluster partitions --node printed %q, want 9 lines", r.out)
	}
	if r := w.run(t, "--json", "cluster", "nodes"); strings.Count(r.out, "\n") != 3 || !strings.Contains(r.out, `"peer_addr":"10.0.0.3:8344"`) {
		t.Errorf("cluster nodes --json printed %q, want 3 lines with peer addresses", r.out)
	}
	if r := w.run(t, "--json", "cluster", "partitions"); strings.Count(r.out, "\n") != 8 {
		t.Errorf("cluster partitions --json printed %q, want 8 lines", r.out)
	}
	f.change(func(f *fakeAdminServer) { f.status = threeNodes() })
	w.run(t, "cluster", "partitions", "--problems").want(t, exitOK, "none\n", "")
	var st wire.ClusterStatus
	if err := json.Unmarshal([]byte(w.run(t, "--json", "cluster", "status").out), &st); err != nil || len(st.Partitions) != 8 {
		t.Errorf("decoding cluster status --json returned %v and %+v, want all partitions", err, st)
	}
}

func TestCluster_NodeIsFoundByNameAddressOrID(t *testing.T) {
	f, w := newFakeAdminServer(t)
	// db2 can be identified by name, by name with a port or ID prefix, by ID or a unique prefix of
	// it in either case, and by client or peer address.
	for _, name := range []string{"db2", "db2:8342", "db2/3f2a", "db2:8342/3f2a", nodeB, "3f2a9", "3F2A9", "10.0.0.2:8342", "10.0.0.2:8344"} {
		w.run(t, "cluster", "undrain", name).want(t, exitOK, "db2 was not being drained\n", "")
	}
	for _, r := range f.received() {
		if r.Op != wire.AdminUndrain || r.Node != nodeB {
			t.Errorf("server received %+v, want a request to undrain db2", r)
		}
	}
	// The IDs of db1 and db2 both start with 3f2a.
	w.run(t, "cluster", "drain", "3f2a").want(t, exitNotFound, "", `~"3f2a" may be db1 (10.0.0.1:8342, `+
		"active) or db2 (10.0.0.2:8342, active): specify one of these names")
	// These are a partial name, an ID prefix that is too short, a wrong port, another node's ID and
	// an empty name.
	for _, unknown := range []string{"db", "91b", "db2:7012", "db2/91bc", "/3f2a"} {
		w.run(t, "cluster", "drain", unknown).want(t, exitNotFound, "", "~there is no node")
	}
	w.run(t, "cluster", "drain", "10.0.0.9:8342").want(t, exitNotFound, "", "~there is no node \"10.0.0.9:8342\"; the nodes are db1, db2, db3")
	w.run(t, "cluster", "remove", "db4", "--force").want(t, exitNotFound, "",
		"~nodes that have been fully removed are not listed")
	w.run(t, "--json", "cluster", "drain", "").want(t, exitNotFound, "", `~"status":"NOT_FOUND"`)
}

func TestCluster_ChangesAreRequestedAndReported(t *testing.T) {
	f, w := newFakeAdminServer(t)
	w.run(t, "cluster", "drain", "db3").want(t, exitOK, "db3 is being drained\n",
		"~warning: the cluster will be left with 2 nodes: each partition will have 2 replicas instead of 3\n"+
			"to see progress: vega-client cluster status; to wait until it is empty: vega-client cluster "+
			"drain db3 --wait\n")
	w.run(t, "cluster", "drain", "db3").want(t, exitOK, "~was already being drained", "~warning")
	w.run(t, "cluster", "undrain", "db3").want(t, exitOK, "~may hold replicas again", "")
	w.run(t, "cluster", "pause").want(t, exitOK, "placement is paused\n", "")
	w.run(t, "cluster", "pause").want(t, exitOK, "placement was already paused\n", "")
	w.run(t, "cluster", "resume").want(t, exitOK, "placement has resumed\n", "")
	w.run(t, "cluster", "rebalance").want(t, exitOK, "the cluster is checking the placement and will start "+
		"any necessary moves\n", "~rebalance --wait\n")
	w.run(t, "--json", "cluster", "rebalance").want(t, exitOK, `{"epoch":13,"changed":true}`+"\n", "")
	w.run(t, "cluster", "transfer", "7", "db3").want(t, exitOK, "~the leadership of partition 7 is moving to db3", "")
	w.run(t, "cluster", "remove", "db3").want(t, exitOK, "~is being removed", "~to wait until it is no longer a member: vega-client cluster remove db3 --wait\n")
	w.run(t, "cluster", "remove", "db3", "--force").want(t, exitOK, "db3 is no longer a member\n",
		"~to wait until its replicas have been recreated: vega-client cluster status --wait\n")
	requests := f.received()
	if last := requests[len(requests)-1]; last.Op != wire.AdminRemove || !last.Force || last.Node != nodeC {
		t.Errorf("last request = %+v, want a forced removal of db3", last)
	}
	// The transfer was sent just before the two removals.
	if transfer := requests[len(requests)-3]; transfer.Partition == nil || *transfer.Partition != 7 {
		t.Errorf("transfer request = %+v, want partition 7", transfer)
	}
	// With db1 down, removing db3 would leave only one of three replicas, which must cause a
	// warning.
	f.change(func(f *fakeAdminServer) { f.status.Nodes[0].State = wire.NodeDown })
	w.run(t, "cluster", "remove", "db3", "--force").want(t, exitOK, "~", "~warning: 8 partitions without a majority when db3 is gone: 0–7")
}

func TestCluster_RejectionShowsTheServersMessage(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) {
		f.reject = &wire.Error{Status: wire.InvalidArgument, Text: "the node still has 8 replicas: drain it first"}
	})
	w.run(t, "cluster", "remove", "db3").want(t, exitError, "", "~vega-client: the node still has 8 replicas: drain it first")
	f.change(func(f *fakeAdminServer) { f.reject = &wire.Error{Status: wire.PermissionDenied, Text: "not you"} })
	w.run(t, "cluster", "pause").want(t, exitDenied, "", "~not you")
}

func TestCluster_RetriesAfterALostReply(t *testing.T) {
	f, w := newFakeAdminServer(t)
	// The server applies the first request but drops its reply, so the retry finds placement
	// already paused.
	f.change(func(f *fakeAdminServer) { f.dropNext = 1 })
	w.run(t, "cluster", "pause").want(t, exitOK, "placement was already paused\n", "")
	if n := len(f.received()); n != 2 {
		t.Errorf("server received %d requests, want 2", n)
	}
}

// The fake server advances the drain or removal each time the status is polled. --wait must return
// when it has finished, and --within must limit the wait.
func TestDrain_WaitsUntilTheNodeIsEmpty(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, w := newFakeAdminServer(t)
		f.change(func(f *fakeAdminServer) {
			f.onPoll = func(f *fakeAdminServer) {
				// Each poll moves five of the eight replicas, so the client sees three left at its
				// first poll of the drain and reports those as moved.
				if n := f.node(nodeC); n.State == wire.NodeDraining {
					n.Replicas = max(n.Replicas-5, 0)
					if n.Replicas == 0 {
						n.Leads = 0
					}
				}
			}
		})
		w.terminal = true
		r := w.run(t, "cluster", "drain", "db3", "--wait", "--no-color")
		r.want(t, exitOK, "~OK db3 is empty: 3 replicas moved in ", "~")
		w.terminal = false
		f.change(func(f *fakeAdminServer) {
			f.status = threeNodes()
			f.onPoll = func(f *fakeAdminServer) {
				if f.polls%3 == 0 {
					f.status.Nodes = f.status.Nodes[:2]
				} else if len(f.status.Nodes) == 3 {
					f.status.Nodes[2].State = wire.NodeDraining
				}
			}
		})
		w.run(t, "cluster", "remove", "db3", "--wait").want(t, exitOK, "~db3 is no longer a member: ", "~")
		f.change(func(f *fakeAdminServer) { f.status, f.onPoll = threeNodes(), nil })
		w.run(t, "cluster", "drain", "db3", "--wait", "--within", "1ms").want(t, exitNotYet, "",
			"~still not done after")
		w.run(t, "cluster", "drain", "db3", "--within", "1ms").want(t, exitUsage, "", "~--within requires --wait")
	})
}

func TestRemoveByForce_WaitsUntilTheReplicasAreRebuilt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, w := newFakeAdminServer(t)
		f.change(func(f *fakeAdminServer) {
			f.status.Nodes[2].State = wire.NodeDown
			f.onPoll = func(f *fakeAdminServer) {
				// The first poll sees db3 down, the second sees it removed with three replicas to
				// recreate, and later polls no longer list it.
				switch f.polls {
				case 1:
				case 2:
					f.status.Nodes[2].State = wire.NodeRemoved
					f.status.Nodes[2].Replicas = 3
				default:
					f.status.Nodes = f.status.Nodes[:2]
				}
			}
		})
		w.run(t, "cluster", "remove", "db3", "--force", "--wait").want(t, exitOK, "~db3 is no longer a member: 3 replicas created in ", "~")
	})
}

func TestDrain_WaitEndsWhenTheDrainIsCanceled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, w := newFakeAdminServer(t)
		f.change(func(f *fakeAdminServer) {
			f.onPoll = func(f *fakeAdminServer) {
				if n := f.node(nodeC); f.polls == 3 {
					n.State = wire.NodeActive
					n.Draining = false
				}
			}
		})
		w.run(t, "cluster", "drain", "db3", "--wait").want(t, exitNotYet, "", "~someone canceled the operation")
	})
}

func TestCluster_PauseIsReportedWhereItDelaysMoves(t *testing.T) {
	t.Parallel()
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) { f.status.Paused = true })
	const warning = "~warning: placement is paused: nothing will move until you run vega-client cluster resume\n"
	w.run(t, "cluster", "drain", "db3").want(t, exitOK, "~", warning)
	w.run(t, "cluster", "rebalance").want(t, exitOK, "~", warning)
	w.run(t, "cluster", "remove", "db3").want(t, exitOK, "~", warning)
	w.run(t, "cluster", "remove", "db3", "--wait", "--within", "1ms").want(t, exitNotYet, "", warning)
}

func TestCluster_AgesOfNodeStatesUseTheClustersClock(t *testing.T) {
	f, w := newFakeAdminServer(t)
	const now = 1_800_000_000_000
	for _, c := range []struct {
		name string
		edit func(*wire.NodeStatus)
		want string
	}{
		{"down for a moment", func(n *wire.NodeStatus) { n.State, n.Since = wire.NodeDown, now-300 }, "  down 1s  "},
		{"down for longer", func(n *wire.NodeStatus) { n.State, n.Since = wire.NodeDown, now-3_723_000 }, "  down 1h 2m  "},
		{"down since an unknown time", func(n *wire.NodeStatus) { n.State = wire.NodeDown }, "  down  "},
		{"down while it is drained", func(n *wire.NodeStatus) { n.State, n.Draining, n.Since = wire.NodeDown, true, now-5000 }, "  down 5s, draining  "},
		{"draining", func(n *wire.NodeStatus) { n.State, n.Draining, n.Since = wire.NodeDraining, true, now-65_000 }, "  draining 1m 5s  "},
		{"leaving", func(n *wire.NodeStatus) {
			n.State = wire.NodeDraining
			n.Draining = true
			n.Leaving = true
			n.Since = now - 5000
		}, "  leaving 5s  "},
		{"timestamp in the future", func(n *wire.NodeStatus) { n.State, n.Since = wire.NodeJoining, now+86_400_000 },
			"  joining 1s  "},
	} {
		st := threeNodes()
		st.TimeMs = now
		c.edit(&st.Nodes[2])
		f.change(func(f *fakeAdminServer) { f.status = st })
		if r := w.run(t, "cluster", "nodes"); !strings.Contains(r.out, c.want) {
			t.Errorf("%s: cluster nodes printed %q, want %q in it", c.name, r.out, c.want)
		}
	}
	// Replicas on a node that is being drained do not count as missing.
	st := threeNodes()
	st.Nodes[2].State = wire.NodeDown
	st.Nodes[2].Draining = true
	st.Nodes[2].Replicas = 0
	for i := range st.Partitions {
		p := &st.Partitions[i]
		p.Target = []string{nodeA, nodeB}
		p.Leader = nodeA
		p.Replicas = slices.DeleteFunc(p.Replicas, func(r wire.ReplicaStatus) bool { return r.Node == nodeC })
	}
	f.change(func(f *fakeAdminServer) { f.status = st })
	if r := w.run(t, "cluster", "status"); strings.Contains(r.out, "fewer live replicas") {
		t.Errorf("status reports replicas of a drained node as missing:\n%s", r.out)
	}
}

func TestCluster_AmbiguousNodeIsRejected(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) {
		f.status.Nodes[0].Addr = f.status.Nodes[2].Addr
		f.status.Nodes[0].State = wire.NodeDown
		f.status.Nodes[0].Name, f.status.Nodes[2].Name = "db3/3f2a", "db3/91bc"
	})
	for _, ambiguous := range []string{"db3", "db3:8342", "10.0.0.3:8342"} {
		w.run(t, "cluster", "remove", ambiguous).want(t, exitNotFound, "",
			`~"`+ambiguous+`" may be db3/3f2a (10.0.0.3:8342, down) or db3/91bc (10.0.0.3:8342, active): `+
				"specify one of these names")
	}
	if n := len(f.received()); n != 0 {
		t.Errorf("server received %+v, want no requests", f.received())
	}
	w.run(t, "cluster", "remove", "db3/3f2a", "--force").want(t, exitOK, "db3/3f2a is no longer a member\n", "~")
}

func TestDrain_ProgressCountsMovesThatAreHalfDone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		st := threeNodes()
		st.Nodes[2].State = wire.NodeDraining
		st.Nodes[2].Replicas = 4
		st.Moves = []wire.MoveStatus{{From: nodeC, To: nodeA, Percent: 50, BytesPerSecond: 1 << 20}, {From: nodeA, Percent: 50}}
		// Four of 8 replicas have moved and a fifth is half done, which is 56%. That took 9 s (9e9
		// ns), so the rest takes 7 s. The move from db1 does not count.
		text := drainText(newView(&st), &st.Nodes[2], 8, 9e9)
		if !strings.Contains(text, " 56 %  4 of 8 replicas left, 1.0 MiB/s, 7s to go") {
			t.Errorf("drainText() = %q, want 56 %% with 4 of 8 replicas left, the rate and the remaining time", text)
		}
	})
}

func TestRebalance_WaitFlagWorksForRebalanceAndStatus(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, w := newFakeAdminServer(t)
		f.change(func(f *fakeAdminServer) {
			f.status.Partitions[1].Leader = ""
			// Remove one replica from six partitions. The fake server moves them back one at a
			// time.
			for p := range 6 {
				f.status.Partitions[p].Replicas = f.status.Partitions[p].Replicas[:2]
			}
			f.onPoll = func(f *fakeAdminServer) {
				if p := f.polls - 2; p >= 0 && p < 6 {
					f.status.Partitions[p] = threeNodes().Partitions[p]
					f.status.Partitions[min(p+1, 5)].Moving = p < 5
				}
			}
		})
		w.run(t, "cluster", "rebalance", "--wait").want(t, exitOK, "~the cluster is balanced: 6 replicas moved", "")
		f.change(func(f *fakeAdminServer) { f.status.Partitions[1].Leader = "" })
		w.run(t, "cluster", "status", "--wait", "--within", "1ms").want(t, exitNotYet, "~is unavailable",
			"~still not done after 1ms: unavailable: 1 partition without a leader: number 1")
		f.listener.Close()
		w.run(t, "cluster", "status", "--wait", "--within", "1ms").want(t, exitNotYet, "", "~no response for")
	})
}

func TestSettings_AreListedReadAndSet(t *testing.T) {
	_, w := newFakeAdminServer(t)
	w.run(t, "cluster", "settings").want(t, exitOK, "~replicas  3      3        replicas of each partition", "")
	w.run(t, "cluster", "settings", "replicas", "5").want(t, exitOK, "5\n", "")
	w.run(t, "cluster", "settings", "replicas").want(t, exitOK, "5\n", "")
	w.run(t, "--json", "cluster", "settings", "replicas").want(t, exitOK, `~"value":"5"`, "")
	w.run(t, "cluster", "settings", "nope").want(t, exitNotFound, "", "~there is no setting")
}

func TestUsers_AreListedAndReplaced(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.change(func(f *fakeAdminServer) {
		f.users.Users = []wire.AdminUser{{Name: "ops", Login: "off"}, {Name: "shop", Login: "password", Rules: "~shop:* +@read"}}
	})
	w.run(t, "cluster", "users").want(t, exitOK, "~shop  password  ~shop:* +@read", "")
	name := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(name, []byte("user ops\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.run(t, "cluster", "users", "--set", name).want(t, exitOK, "2 users on every node\n", "")
	if asked := f.received(); asked[len(asked)-1].Document != "user ops\n" {
		t.Errorf("server received %+v, want the users file in the last request", asked)
	}
	f.change(func(f *fakeAdminServer) { f.users.Stopped = []string{"node db3"} })
	w.run(t, "cluster", "users", "--set", name).want(t, exitOK, "2 users on every running node\n", "~node db3")
	f.change(func(f *fakeAdminServer) { f.users.Unconfirmed = []string{"node db2"} })
	w.run(t, "cluster", "users", "--set", name).want(t, exitError, "", "~node db2")
	w.stdin = " \n"
	w.run(t, "cluster", "users", "--set", "-").want(t, exitError, "", "~is empty")
}

func TestCluster_ReportsUsageErrors(t *testing.T) {
	w := testEnv{env: map[string]string{"VEGA_ADDR": "127.0.0.1:1"}} // unreachable; no request should be sent
	for _, c := range []struct {
		message string
		args    []string
	}{
		{`unknown command "statsu"; did you mean status`, []string{"statsu"}},
		{`unknown command "statsu"; did you mean status`, []string{"statsu", "--wait"}},
		{"unknown flag: --nope", []string{"status", "--nope"}},
		{"did you mean vega-client history?", []string{"history"}},
		{"did you mean vega-client undo?", []string{"undo", "--before", "last"}},
		{"NODE is missing", []string{"drain"}},
		{`PARTITION "x" is not a partition number`, []string{"transfer", "x", "y"}},
		{"NODE is missing", []string{"transfer", "1"}},
		{"unexpected argument", []string{"settings", "a", "b", "c"}},
		{"--within requires --wait", []string{"rebalance", "--within", "1s"}},
		{"--within requires --wait", []string{"remove", "db3", "--within", "1s"}},
	} {
		r := w.run(t, append([]string{"cluster"}, c.args...)...)
		r.want(t, exitUsage, "", "~"+c.message)
		r.want(t, exitUsage, "", "~see: vega-client cluster")
	}
	w.run(t, "cluster", "status").want(t, exitUnreachable, "", "~cannot reach 127.0.0.1:1")
	w.run(t, "cluster").want(t, exitOK, "~Usage:", "")
}

// Tables must be truncated to the terminal's width even if every field has an extreme value.
func TestTables_FitTheirWidthWhereTheyCan(t *testing.T) {
	st := threeNodes()
	for i := range st.Nodes {
		n := &st.Nodes[i]
		n.Addr = "very-long-name-of-a-host." + strings.Repeat("x", 60) + ".example.org:8342"
		n.Zone = strings.Repeat("zone", 9)
		n.Keys = 12_345_678_901
		n.Bytes = 900 << 30
		n.Leads = 1024
		n.Replicas = 4096
		n.AppliedLag = 123_456
		n.Version = "0.14.15-rc.3+build.20300131"
		n.State = wire.NodeDraining
		n.Since = 1
	}
	for i := range st.Partitions {
		st.Partitions[i].Keys = 1_234_567_890
		st.Partitions[i].Bytes = 900 << 30
		st.Partitions[i].Term = 12345
	}
	st.Moves = []wire.MoveStatus{{Partition: 1234, From: nodeA, To: nodeB, Step: wire.MoveCatchingUp, Percent: 100, BytesDone: 1023 << 30, BytesTotal: 1023 << 30, BytesPerSecond: 1023 << 20, SecondsLeft: 86399}}
	v := newView(&st)
	var partitions []*wire.PartitionStatus
	for i := range st.Partitions {
		partitions = append(partitions, &st.Partitions[i])
	}
	l := layout{width: 100}
	out := v.nodesTable(l, testEnv{}.newEnv(nil, nil, nil).Now()) + v.partitionsTable(l, partitions) + v.movesTable(l)
	for line := range strings.Lines(out) {
		if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > 100 {
			t.Errorf("line is %d characters wide, want at most 100: %s", n, line)
		}
	}
}
