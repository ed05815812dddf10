package adminport

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server/adminport/process"
	"github.com/prakashpandey/vegadb/internal/types"
)

// fakeSource is a Source that returns statistics set by the test.
type fakeSource struct{ facts stats.Facts }

func (f *fakeSource) Facts() stats.Facts { return f.facts }
func (f *fakeSource) State() stats.State { return f.facts.State }

// busyNode returns a Source with realistic statistics for a cluster node under load.
func busyNode() *fakeSource {
	// Counts has one more element than BoundsSeconds, for the samples above the highest bound.
	latency := stats.Histogram{BoundsSeconds: []float64{1e-6, 4e-6, 16e-6}, Counts: []uint64{900_000, 330_000, 4_560, 7}, SumSeconds: 2.5}
	return &fakeSource{stats.Facts{
		State: stats.State{Ready: true},
		Node: stats.Node{Version: "v1.2.3", Name: "db1", NodeID: "n-7f", ClusterID: "c-11", Addr: "127.0.0.1:8342", StartedAt: time.Now().Add(-90 * time.Minute),
			Durability: "always", Partitions: 64, Keys: 1234567, Types: map[string]int64{"hash": 34567, "string": 1200000}, Expiring: 89, Expired: 12, ClockJumps: 3, StandbyLag: new(0.25), Unusable: map[string]int64{"undo": 0}, Evicted: 4},
		Memory: stats.Memory{UsedBytes: 300 << 20, LimitBytes: 2 << 30, RejectedWrites: 3},
		Log: stats.Log{Segments: 3, DiskBytes: 192 << 20, LiveBytes: 100 << 20, Records: 55,
			Commits: 44, RejectedBusy: 1, RejectedNoSpace: 2,
			Fsync: stats.Histogram{BoundsSeconds: []float64{.001, .01}, Counts: []uint64{90, 9, 1}, SumSeconds: .2}},
		ChangeLog: &stats.ChangeLog{DiskBytes: 4096, Since: time.Unix(1000, 0), Gaps: 2},
		Snapshot:  stats.Snapshot{LastOK: time.Now().Add(-time.Minute), LastBytes: 50 << 20, Written: 4, Failed: 1, LastError: "<script>alert(1)</script>"},
		Server: stats.Server{Connections: map[string]int64{"resp": 40, "native": 2}, Closed: map[string]uint64{"peer": 10, "idle_timeout": 1},
			Accepted: 53, ReceivedBytes: 1000, SentBytes: 2000, Hits: 10, Misses: 4, CertificateExpiry: map[string]time.Time{"data": time.Unix(1_800_000_000, 0)}},
		Fitness:  &stats.Fitness{Held: map[string]int64{"disk": 1}, MeasuredSeconds: 0.3, SinceSeconds: 1700000000},
		Archive:  &stats.Archive{LagSeconds: 0.5, UploadedBytes: 1000, Failures: 2, Gaps: 1},
		Cluster:  busyCluster(),
		Indexes:  []stats.SearchIndex{{Database: 3, Name: "books", Documents: 1000, Bytes: 1 << 20, Backlog: 2, Progress: 1}},
		Commands: []stats.Command{{Name: "get", Latency: latency}, {Name: "set", Errors: 2, Latency: latency}},
	}}
}

// busyCluster returns the statistics of a three-node cluster in which one node is down and
// partitions are being moved.
func busyCluster() *stats.Cluster {
	a := strings.Repeat("a1", 16)
	b := strings.Repeat("b2", 16)
	c := strings.Repeat("c3", 16)
	heard := time.Now().Add(-2 * time.Second)
	return &stats.Cluster{
		Transactions: stats.Transactions{Pending: 1, OldestSeconds: 0.002, CrossPartition: map[string]uint64{"MSET": 12}},
		Member:       true, Epoch: 42, Replicas: 3, MetaLeader: a, MetaTerm: 7, MetaContact: time.Now(), Sessions: 9,
		Members: []stats.Member{
			{ID: a, Self: true, Addr: "10.0.0.1:8342", AdminAddr: "10.0.0.1:8343", Zone: "east", State: "active", Meta: "voter", Leads: 33, Replicas: 64},
			{ID: b, Addr: "10.0.0.2:8342", AdminAddr: "10.0.0.2:8343", Zone: "west", State: "active", Meta: "voter", Leads: 31, Replicas: 64, LastHeard: heard},
			{ID: c, Addr: "10.0.0.3:8342", State: "down", Meta: "voter", Replicas: 64, LastHeard: heard.Add(-time.Minute)},
		},
		Moves:      []stats.Move{{Partition: 5, From: c, To: b, Step: "copying", SentBytes: 1 << 20, TotalBytes: 4 << 20}, {Partition: 6, To: a, Step: "adding"}},
		Partitions: stats.Partitions{Total: 64, Degraded: 64, WithoutLeader: 2},
		Raft: stats.Raft{Leaders: 34, Followers: 31, Elections: 5, ElectionsWon: 4, LeaderChanges: 70, Applied: 1000, Unknown: 2, Busy: 3, ReadRounds: 50,
			ReadRoundsOK: 49, LogMemoryBytes: 1 << 20, ApplyLag: 3, Laggards: 33, WorkerIterations: 100000,
			WorkerBusySeconds: 1.5},
		Reads:     stats.Reads{ByLevel: map[string]uint64{"linearizable": 70, "lease": 20, "session": 5, "bounded": 4, "local": 1}, LeaseHits: 19, Waited: 71},
		Snapshots: stats.Transfers{Sent: 3, SendFailed: 1, SentBytes: 5000, Sending: 1, SendingSent: 1 << 20, SendingPending: 3 << 20},
		Peers:     []stats.Peer{{ID: b, Addr: "10.0.0.2:8344", Connected: true, LastHeard: heard, SentFrames: 10, SentBytes: 999}, {ID: c, Dropped: 8, LastError: "connection refused"}},
	}
}

// get sends a GET request for path to the handler. It uses basic authentication unless name is
// empty. header holds alternating header names and values.
func get(t *testing.T, h http.Handler, path, name, password string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.Host = "127.0.0.1:8343"
	if name != "" {
		r.SetBasicAuth(name, password)
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// options returns Options that serve the statistics of s, without authentication or a console.
func options(s Source) Options {
	return Options{State: s.State, Stats: func() any { return s.Facts() }, Metrics: NodeMetrics(s),
		ProcessMetrics: process.WriteMetrics}
}

// threeUsers returns the users ann (admin), wes (read-write) and rea (read-only). Each user's
// password is its name.
func threeUsers(t *testing.T) *auth.Users {
	t.Helper()
	users := auth.NewUsers(types.Table(), false)
	// This is the Redis ACL file format, in which ">ann" sets the password.
	file := fmt.Sprintf("user ann on >ann %s\nuser wes on >wes %s\nuser rea on >rea %s\n",
		authtest.Admin, authtest.Writer(""), authtest.Reader(""))
	if err := users.Install(file, 1); err != nil {
		t.Fatal(err)
	}
	return users
}

func wantContains(t *testing.T, body string, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if !strings.Contains(body, p) {
			t.Errorf("output does not contain %q:\n%s", p, body)
		}
	}
}
