package members

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// How a node with a new data directory finds its cluster. With --join, it either joins an existing cluster
// or creates one. All nodes may have the same list of addresses, including their own. Then the node with
// the first address creates the cluster. It does so only after all other addresses have answered that they
// are new nodes with the same list. See docs/decisions/0022-who-begins-a-cluster.md.

const (
	joinTimeout   = time.Minute     // limit for a node whose own address is not in the list
	seedTimeout   = time.Second     // limit for a node that already has a cluster
	helloTimeout  = 2 * time.Second // limit for the first answer, because the address may not belong to a node
	joinPause     = 200 * time.Millisecond
	seedsLogEvery = time.Minute // minimum time between two log lines about addresses that do not answer
)

// clusterInfo is the answer to peers.CallInfo.
type clusterInfo struct {
	Cluster    ring.NodeID `json:"cluster"` // zero: none yet, because the node is new
	Partitions int         `json:"partitions"`
	Node       ring.NodeID `json:"node"`           // the answering node
	Join       []string    `json:"join,omitempty"` // the --join list of a new node
	// Version is the newest cluster version that a new node supports.
	Version clusterversion.Version `json:"version,omitempty"`
	// Import is the option --import of a new node, or the one with which the cluster was founded.
	Import string `json:"import,omitempty"`
}

// Search describes a node that looks for its cluster, before it opens its data directory.
type Search struct {
	Seeds []string // the peer addresses of --join
	// Addr is the address at which other nodes reach this one. Seeds may contain it.
	Addr string
	// Import is the option --import. Only the node that founds the cluster imports the data, but the
	// others may have the same option, so that all nodes can start with the same command.
	Import string
	// Transport has the options for the connections, of which Listen, Network, Secret, TLS, Logger
	// and NewestVersion are needed.
	Transport transport.Options
	Rand      io.Reader
	// OnWait is called whenever a new node reports that it waits for other nodes. It may be nil.
	OnWait func()
}

// Find asks the seeds for the cluster that a new node must join, and stores it in want. If this node must
// create the cluster, want does not change, and common is the highest cluster version that all seeds
// support. exists reports whether the node has a data directory.
func (o Search) Find(exists bool, want *datadir.Want) (common clusterversion.Version, err error) {
	s, err := o.start(exists)
	if err != nil {
		return 0, err
	}
	defer s.transport.Close()
	if exists {
		// This node knows its cluster and finds its peers without --join. But if the addresses belong to
		// another cluster, that is a mistake.
		ctx, cancel := context.WithTimeout(context.Background(), seedTimeout)
		defer cancel()
		if info, _ := s.querySeeds(ctx); info != nil {
			want.Cluster = info.Cluster
		}
		return s.version, nil // its log may already hold entries of this version
	}
	info, err := s.run()
	if err != nil || info == nil { // without info, this node creates the cluster
		return s.common, err
	}
	if want.Partitions != 0 && want.Partitions != info.Partitions {
		return 0, fmt.Errorf("the cluster %v began with %d partitions, not %d: leave --partitions out",
			info.Cluster, info.Partitions, want.Partitions)
	}
	if o.Import != "" && o.Import != info.Import {
		return 0, fmt.Errorf("--import: the cluster %v exists already, and a node that joins it gets its data: "+
			"leave --import out, and add the data with vega-client load or restore", info.Cluster)
	}
	want.Cluster = info.Cluster
	want.Partitions = info.Partitions
	want.Import = false
	return s.common, nil
}

func call(ctx context.Context, t *transport.Transport, addr string, kind uint8, body []byte) ([]byte, error) {
	calling, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	reply, err := t.Call(calling, addr, kind, body)
	if err != nil && calling.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("no answer within %v: %w", peers.CallTimeout, err)
	}
	return reply, err
}

// seedSearch is a new node's search for its cluster. It also answers other new nodes.
type seedSearch struct {
	Search
	transport.FrameFunc // the methods of transport.Handler other than Call: they ignore frames and refuse snapshots

	logger    *slog.Logger
	transport *transport.Transport
	id        ring.NodeID // temporary id for the search
	own       int         // position of this node in the --join list; -1: not in the list
	failed    []error     // by address: why it does not count as a new node with the same list; nil: it does

	version clusterversion.Version // the newest that this node supports
	common  clusterversion.Version // the newest that all seeds which have answered support too
}

// start listens at the peer address, unless the node already has a data directory.
func (o Search) start(exists bool) (s *seedSearch, err error) {
	t := o.Transport
	s = &seedSearch{
		FrameFunc: func(ring.NodeID, []byte) {},
		logger:    t.Logger,
		Search:    o,
		own:       slices.Index(o.Seeds, o.Addr),
		failed:    make([]error, len(o.Seeds)),
		version:   t.NewestVersion,
		common:    t.NewestVersion,
	}
	if _, err := io.ReadFull(o.Rand, s.id[:]); err != nil {
		return nil, err
	}
	if exists || s.own < 0 {
		t.Listen = ""
	}
	t.Node = s.id
	t.Boot = 1
	t.Handler = s
	t.Resolve = func(ring.NodeID) (string, bool) { return "", false }
	t.Limits.Handshake = helloTimeout
	s.transport, err = transport.New(t)
	return s, err
}

// Call answers the seed search of another new node.
func (s *seedSearch) Call(_ context.Context, _ ring.NodeID, kind uint8, _ []byte) ([]byte, error) {
	if kind != peers.CallInfo {
		return nil, errors.New("this node does not belong to a cluster yet")
	}
	return json.Marshal(clusterInfo{Node: s.id, Join: s.Seeds, Version: s.version, Import: s.Import})
}

// run asks the addresses until one of them belongs to a cluster, and returns that cluster. It returns nil
// if this node must create the cluster. A node whose own address is in the list waits for the others
// without a time limit. Any other node gives up after joinTimeout.
func (s *seedSearch) run() (*clusterInfo, error) {
	ctx := context.Background()
	if s.own < 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, joinTimeout)
		defer cancel()
	}
	var logged time.Time
	for {
		info, err := s.querySeeds(ctx)
		if info != nil || err != nil {
			return info, err
		}
		waiting := errors.Join(s.failed...)
		if waiting == nil && s.own == 0 {
			s.logger.Info("all seeds are new nodes, and this one is the first of them: it creates the cluster",
				"join", s.Seeds)
			return nil, nil
		}
		if time.Since(logged) >= seedsLogEvery {
			logged = time.Now()
			s.logWaiting()
			if s.OnWait != nil {
				s.OnWait()
			}
		}
		if !timeutil.Sleep(ctx, joinPause) {
			if waiting == nil {
				waiting = fmt.Errorf("all nodes of --join are new, and %s has not created a cluster yet", s.Seeds[0])
			}
			return nil, fmt.Errorf(
				"cannot join a cluster: %s; are the addresses of --join peer "+
					"addresses (port 8344 by default) of running members? "+
					"A node that is to begin a cluster with others has its own peer address in the list",
				oneLine(waiting))
		}
	}
}

// logWaiting logs the seeds for which the node is waiting.
func (s *seedSearch) logWaiting() {
	for i, err := range s.failed {
		if err != nil {
			s.logger.Warn("waiting for a seed to answer", "seed", s.Seeds[i], "err", err)
		}
	}
	if errors.Join(s.failed...) == nil {
		s.logger.Info("all seeds are new nodes; waiting for the first of them to begin the cluster",
			"first", s.Seeds[0])
	}
}

// querySeeds asks every address once. It returns the first cluster that it finds. It returns an
// error if another attempt would not help.
func (s *seedSearch) querySeeds(ctx context.Context) (*clusterInfo, error) {
	answered := map[ring.NodeID]string{}
	for i, addr := range s.Seeds {
		if i == s.own {
			continue
		}
		info, err := askCluster(ctx, s.transport, addr)
		if err == nil && !info.Cluster.IsZero() {
			return info, nil
		}
		if err == nil {
			s.common = min(s.common, info.Version)
			err = s.checkSeeds(info, addr, answered)
		}
		if ctx.Err() == nil || s.failed[i] == nil { // otherwise keep the earlier error, which is more helpful
			s.failed[i] = err
		}
		if isPermanent(err) {
			return nil, fmt.Errorf("cannot join a cluster: %w", err)
		}
	}
	mayBePeer := func(err error) bool { return !errors.As(err, new(*transport.NotAPeerError)) }
	if !slices.ContainsFunc(s.failed, mayBePeer) {
		return nil, fmt.Errorf("cannot join a cluster: %s", oneLine(errors.Join(s.failed...)))
	}
	return nil, nil
}

// askCluster asks the node at a peer address which cluster it belongs to.
func askCluster(ctx context.Context, t *transport.Transport, addr string) (*clusterInfo, error) {
	reply, err := call(ctx, t, addr, peers.CallInfo, nil)
	if err != nil {
		return nil, withAddress(addr, err)
	}
	info := new(clusterInfo)
	if err := json.Unmarshal(reply, info); err != nil {
		return nil, fmt.Errorf("%s: not an answer to the question for its cluster: %w", addr, err)
	}
	return info, nil
}

// checkSeeds checks that a new node has the same --join list, so that both nodes choose the same
// founder of the cluster. It also checks that no node answers at two addresses: a name with several
// nodes behind it gives no information about each of them.
func (s *seedSearch) checkSeeds(info *clusterInfo, addr string, answered map[ring.NodeID]string) error {
	if s.own >= 0 && !slices.Equal(info.Join, s.Seeds) {
		return fmt.Errorf("%s is a new node with another list of seeds (%s): "+
			"--join must be the same on all nodes that begin a cluster together",
			addr, strings.Join(info.Join, ","))
	}
	if s.own == 0 && info.Import != "" && info.Import != s.Import {
		return fmt.Errorf("%s has --import %s, but only this node can import, because it is the first of --join: "+
			"give it the same option", addr, info.Import)
	}
	if before, twice := answered[info.Node]; twice {
		return fmt.Errorf("%s and %s are the same node: --join needs an address of its own for each node", before, addr)
	}
	answered[info.Node] = addr
	return nil
}

// isPermanent reports whether another attempt would give the same error: the other node refuses this one, or a
// certificate is not trusted.
func isPermanent(err error) bool {
	var refused *transport.RefusedError
	if errors.As(err, &refused) && refused.Code != transport.Busy {
		return true
	}
	untrusted := errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.CertificateInvalidError))
	return untrusted || errors.As(err, new(tls.AlertError)) || errors.As(err, new(tls.RecordHeaderError))
}

// withAddress adds the address to err, if err does not contain it.
func withAddress(addr string, err error) error {
	if strings.Contains(err.Error(), addr) {
		return err
	}
	return fmt.Errorf("%s: %w", addr, err)
}

// oneLine returns joined errors as one line.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
