package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// VegaCluster starts three vega-servers with three replicas of each partition.
type VegaCluster struct {
	Program   string
	Fsync     Durability    // empty: Always
	Debug     bool          // serve profiles on the admin port
	Args      []string      // further ones
	Variables []string      // for their environment, as NAME=value
	SyncDelay time.Duration // added to each sync
	Leaders   string        // the cluster's setting of this name; empty: its default
}

// Values of VegaCluster.Leaders.
const (
	LeadersSpread   = "spread"
	LeadersTogether = "together"
)

// WithPartitions returns the same cluster with a fixed number of partitions.
func (v VegaCluster) WithPartitions(n int) VegaCluster {
	v.Args = append(slices.Clip(v.Args), "--partitions", strconv.Itoa(n))
	return v
}

// Name implements ClusterKind.
func (VegaCluster) Name() string { return "VegaDB" }

// Start implements ClusterKind.
func (v VegaCluster) Start(ctx context.Context, dir string) (*Cluster, error) {
	together := false // only after the setting has been changed
	c := &Cluster{Name: v.Name()}
	c.settled = func(ctx context.Context, c *Cluster) error { return vegaSettled(ctx, c, together) }
	for range clusterNodes {
		if err := v.add(c); err != nil {
			return nil, err
		}
	}
	if _, err := c.startAll(ctx, dir); err != nil {
		return nil, err
	}
	if v.Leaders == "" {
		return c, nil
	}
	together = v.Leaders == LeadersTogether
	_, err := Admin(ctx, c.Addrs(), fmt.Sprintf(`{"op":"settings","key":"leaders","value":%q}`, v.Leaders))
	if err == nil {
		err = c.WaitSettled(ctx, 20*time.Millisecond)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// Join starts one more node, which joins the cluster. It returns when the node's process runs: how far
// it has come is for WaitSettled to say.
func (v VegaCluster) Join(c *Cluster, dir string) error {
	if err := v.add(c); err != nil {
		return err
	}
	return c.Nodes[len(c.Nodes)-1].begin(dir)
}

// add gives the cluster one more node, which has not started.
func (v VegaCluster) add(c *Cluster) error {
	s := &Server{Name: v.Name(), ready: respReady, variables: v.Variables}
	if err := c.freeAddrs(&s.Addr, &s.AdminAddr, &s.PeerAddr, &s.ProxyAddr); err != nil {
		return err
	}
	var members []string
	for _, n := range c.Nodes {
		members = append(members, n.PeerAddr)
	}
	s.start = func(s *Server) error { return s.run(v.SyncDelay, v.Program, v.args(s, members)...) }
	c.Nodes = append(c.Nodes, s)
	return nil
}

// args keeps the server's defaults; those that the comparison rests on are said all the same.
func (v VegaCluster) args(s *Server, members []string) []string {
	fsync := v.Fsync
	if fsync == "" {
		fsync = Always
	}
	args := append(Vega{Debug: v.Debug}.args(s, fsync),
		"--peer-addr", s.PeerAddr, "--proxy-addr", s.ProxyAddr, "--allow-no-auth", "--replicas", "3")
	if len(members) > 0 {
		args = append(args, "--join", strings.Join(members, ","))
	}
	return append(args, v.Args...)
}

// VegaStatus is what VegaDB says of a cluster.
type VegaStatus struct {
	Replicas   int
	Nodes      []VegaNode
	Moves      []struct{ Partition int }
	Waiting    int `json:"moves_waiting"` // to move when others have
	Splits     struct{ Waiting int }
	Partitions []VegaPartition

	Transactions struct {
		LeadersTogether bool `json:"leaders_together"`
	}
}

// VegaNode is one node of it.
type VegaNode struct {
	ID, Addr, State string
	Leads, Replicas int
	Bytes           int64 // of its keys
}

// VegaPartition is one partition of it.
type VegaPartition struct {
	Number    int
	Leader    string // a node's id
	Moving    bool
	Splitting int // the partition that it is making; 0: none
	Keys      uint64
	Replicas  []struct{ Node, Role string }
	Target    []string // nodes, the one that is to lead first
}

// AskVega returns the status as one of the nodes at these addresses knows it.
func AskVega(ctx context.Context, addrs ...string) (s VegaStatus, err error) {
	text, err := Admin(ctx, addrs, `{"op":"status"}`)
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(text, &s)
}

// Admin sends an administrative request to one of the nodes at these addresses.
func Admin(ctx context.Context, addrs []string, request string) (reply []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := client.Open(ctx, client.Options{Addresses: addrs})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Admin(ctx, []byte(request))
}

// Split splits the only partition of a VegaDB cluster, which has so many keys. It waits until each key is
// in one partition again, and looks every so often.
func (c *Cluster) Split(ctx context.Context, keys uint64, every time.Duration) error {
	if _, err := Admin(ctx, c.Addrs(), `{"op":"split","partition":0,"force":true}`); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	return c.Nodes[0].Proc.Wait(ctx, every, func() error {
		s, err := AskVega(ctx, c.Addrs()...)
		if err != nil {
			return err
		}
		if p := s.Partitions; len(p) < 2 || p[1].Keys == 0 || p[0].Keys+p[1].Keys != keys {
			return errors.New("the split has not ended")
		}
		return nil
	})
}

// Roles returns the leader of a VegaDB cluster's first partition, and one of its followers.
func (c *Cluster) Roles(ctx context.Context) (leader, follower *Server, err error) {
	s, err := AskVega(ctx, c.Addrs()...)
	if err != nil {
		return nil, nil, err
	}
	for _, n := range s.Nodes {
		if i := slices.Index(c.Addrs(), n.Addr); i >= 0 && n.ID == s.Partitions[0].Leader {
			return c.Nodes[i], c.Nodes[(i+1)%len(c.Nodes)], nil
		}
	}
	return nil, nil, errors.New("the first partition has no leader")
}

// vegaSettled: every node is active, nothing moves, every partition has its replicas, and the one
// leads that is to. With together, one node leads all.
func vegaSettled(ctx context.Context, c *Cluster, together bool) error {
	s, err := AskVega(ctx, c.Addrs()...)
	if err != nil {
		return err
	}
	for _, p := range s.Partitions {
		if together && p.Leader != s.Partitions[0].Leader {
			return fmt.Errorf("partition %d is not led by the coordinator", p.Number)
		}
	}
	return s.Settled(len(c.Nodes))
}

// Settled returns an error unless this many nodes are active, the others are empty, and nothing moves
// or splits.
func (s *VegaStatus) Settled(nodes int) error {
	active := 0
	for _, n := range s.Nodes {
		if n.State == "active" {
			active++
		}
	}
	if active != nodes {
		return fmt.Errorf("%d of %d nodes are active", active, nodes)
	}
	if len(s.Partitions) == 0 {
		return errors.New("no partitions are known")
	}
	if len(s.Moves) > 0 || s.Waiting > 0 {
		return fmt.Errorf("%d replicas are on their way, %d to come", len(s.Moves), s.Waiting)
	}
	if s.Splits.Waiting > 0 {
		return fmt.Errorf("%d splits are to come", s.Splits.Waiting)
	}
	want, held := min(nodes, s.Replicas), map[string]int{}
	for _, p := range s.Partitions {
		if err := p.settled(want); err != nil {
			return fmt.Errorf("partition %d %w", p.Number, err)
		}
		for _, r := range p.Replicas {
			held[r.Node]++
		}
	}
	// A node that has just come has nothing until it has been thought of.
	for _, n := range s.Nodes {
		fair := len(s.Partitions) * want / nodes
		if n.State != "active" {
			fair = 0
		}
		if 10*held[n.ID] < 9*fair || n.State != "active" && n.Replicas > 0 {
			return fmt.Errorf("node %s has %d replicas, where %d would be fair", n.ID, held[n.ID], fair)
		}
	}
	return nil
}

func (p *VegaPartition) settled(want int) error {
	voters := 0
	for _, r := range p.Replicas {
		if r.Role == "voter" {
			voters++
		}
	}
	switch {
	case voters != want || voters != len(p.Replicas):
		return fmt.Errorf("has %d replicas, %d of them voters, and is to have %d", len(p.Replicas), voters, want)
	case p.Moving || p.Splitting != 0:
		return errors.New("moves or splits")
	case len(p.Target) == 0 || p.Leader != p.Target[0]:
		return fmt.Errorf("is led by %q and is to be led by %q", p.Leader, p.Target[:min(1, len(p.Target))])
	}
	return nil
}
