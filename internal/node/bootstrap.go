package node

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

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// How a node with a new data directory finds its cluster. With --join, it either joins an existing cluster
// or creates one. All nodes may have the same list of addresses, including their own. Then the node with
// the first address creates the cluster. It does so only after all other addresses have answered that they
// are new nodes with the same list. See docs/decisions/0022-who-begins-a-cluster.md.

const (
	joinPatience  = time.Minute     // limit for a node whose own address is not in the list
	seedPatience  = time.Second     // limit for a node that already has a cluster
	callPatience  = 5 * time.Second // for one call
	helloPatience = 2 * time.Second // limit for the first answer, because the address may not belong to a node
	joinPause     = 200 * time.Millisecond
	seedsLogEvery = time.Minute // minimum time between two log lines about addresses that do not answer
)

// A new cluster of up to enoughFor nodes gets at most as many partitions as a machine with
// enoughCPUs. On a single node, more CPUs need more partitions, because each write locks its
// partition. In a cluster, one goroutine of each node applies all writes, and more partitions only
// give it more to do. See docs/decisions/0028-number-of-partitions.md.
const enoughFor, enoughCPUs = 12, 16

// clusterInfo is the answer to callInfo.
type clusterInfo struct {
	Cluster    ring.NodeID `json:"cluster"` // zero: none yet, because the node is new
	Partitions int         `json:"partitions"`
	Node       ring.NodeID `json:"node"`           // the answering node
	Join       []string    `json:"join,omitempty"` // the --join list of a new node
}

// findCluster asks the --join addresses for the cluster that a new node must join, and stores it in want.
// If this node must create the cluster, only the number of partitions in want may change.
func findCluster(opts *Options, want *datadir.Want) error {
	o := opts.Cluster
	if o == nil || len(o.Join) == 0 {
		return nil
	}
	exists, err := datadir.Exists(opts.FS, opts.Dir)
	if err != nil {
		return err
	}
	s, err := newSearch(opts, exists)
	if err != nil {
		return err
	}
	defer s.transport.Close()
	if exists {
		// This node knows its cluster and finds its peers without --join. But if the addresses belong to
		// another cluster, that is a mistake.
		ctx, cancel := context.WithTimeout(context.Background(), seedPatience)
		defer cancel()
		if info, _ := s.ask(ctx); info != nil {
			want.Cluster = datadir.ID(info.Cluster)
		}
		return nil
	}
	info, err := s.run()
	if err != nil {
		return err
	}
	if info == nil { // this node creates the cluster
		if len(o.Join) <= enoughFor {
			want.CPUs = min(want.CPUs, enoughCPUs)
		}
		return nil
	}
	if want.Partitions != 0 && want.Partitions != info.Partitions {
		return fmt.Errorf("the cluster %v has %d partitions, not %d: leave --partitions out",
			info.Cluster, info.Partitions, want.Partitions)
	}
	want.Cluster, want.Partitions = datadir.ID(info.Cluster), info.Partitions
	return nil
}

// search is a new node's search for its cluster. It also answers other new nodes.
type search struct {
	nobody
	logger    *slog.Logger
	transport *transport.Transport
	id        ring.NodeID // temporary id for the search
	seeds     []string
	own       int     // position of this node in the --join list; -1: not in the list
	failed    []error // by address: why it does not count as a new node with the same list; nil: it does
}

// newSearch listens at the peer address, unless the node already has a data directory.
func newSearch(opts *Options, exists bool) (*search, error) {
	o := opts.Cluster
	s := &search{
		logger: opts.Logger,
		seeds:  o.Join,
		own:    slices.Index(o.Join, o.peerAddr()),
		failed: make([]error, len(o.Join)),
	}
	if _, err := io.ReadFull(opts.Rand, s.id[:]); err != nil {
		return nil, err
	}
	listen := o.PeerAddr
	if exists || s.own < 0 {
		listen = ""
	}
	var err error
	s.transport, err = transport.New(transport.Options{
		Node: s.id, Boot: 1, Listen: listen, Network: opts.Network, Secret: o.Secret, TLS: o.TLS, Logger: opts.Logger,
		Resolve: func(ring.NodeID) (string, bool) { return "", false }, Handler: s,
		Limits: transport.Limits{Handshake: helloPatience},
	})
	return s, err
}

// peerAddr returns the address at which other nodes reach this one, according to the settings.
func (o *ClusterOptions) peerAddr() string {
	if o.AdvertisePeer != "" {
		return o.AdvertisePeer
	}
	return o.PeerAddr
}

// Call tells other new nodes that this node is new too.
func (s *search) Call(_ context.Context, _ ring.NodeID, kind uint8, _ []byte) ([]byte, error) {
	if kind != callInfo {
		return nil, errors.New("this node does not belong to a cluster yet")
	}
	return json.Marshal(clusterInfo{Node: s.id, Join: s.seeds})
}

// run asks the addresses until one of them belongs to a cluster, and returns that cluster. It returns nil
// if this node must create the cluster. A node whose own address is in the list waits for the others
// without a time limit. Any other node gives up after joinPatience.
func (s *search) run() (*clusterInfo, error) {
	ctx := context.Background()
	if s.own < 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, joinPatience)
		defer cancel()
	}
	var told time.Time
	for {
		info, err := s.ask(ctx)
		if info != nil || err != nil {
			return info, err
		}
		waiting := errors.Join(s.failed...)
		if waiting == nil && s.own == 0 {
			s.logger.Info("all seeds are new nodes, and this one is the first of them: it begins the cluster",
				"join", s.seeds)
			return nil, nil
		}
		if time.Since(told) >= seedsLogEvery {
			told = time.Now()
			s.tellWaiting()
		}
		select {
		case <-time.After(joinPause):
		case <-ctx.Done():
			if waiting == nil {
				waiting = fmt.Errorf("all nodes of --join are new, and %s has not begun a cluster yet", s.seeds[0])
			}
			return nil, fmt.Errorf(
				"cannot join a cluster: %s; are the addresses of --join peer "+
					"addresses (port 8344 by default) of running members? "+
					"A node that is to begin a cluster with others has its own peer address in the list",
				oneLine(waiting))
		}
	}
}

// tellWaiting logs what the node is waiting for.
func (s *search) tellWaiting() {
	for i, err := range s.failed {
		if err != nil {
			s.logger.Warn("waiting for a seed to answer", "seed", s.seeds[i], "err", err)
		}
	}
	if errors.Join(s.failed...) == nil {
		s.logger.Info("all seeds are new nodes; waiting for the first of them to begin the cluster",
			"first", s.seeds[0])
	}
}

// ask asks every address once. It returns the first cluster that it finds. It returns an error if another
// attempt would not help.
func (s *search) ask(ctx context.Context) (*clusterInfo, error) {
	answered := map[ring.NodeID]string{}
	for i, addr := range s.seeds {
		if i == s.own {
			continue
		}
		info, err := s.askOne(ctx, addr)
		if err == nil && !info.Cluster.IsZero() {
			return info, nil
		}
		if err == nil {
			err = s.sameSeeds(info, addr, answered)
		}
		if ctx.Err() == nil || s.failed[i] == nil { // otherwise keep the earlier error, which is more helpful
			s.failed[i] = err
		}
		if hopeless(err) {
			return nil, fmt.Errorf("cannot join a cluster: %w", err)
		}
	}
	if !slices.ContainsFunc(s.failed, func(err error) bool {
		return err == nil || !errors.As(err, new(*transport.StrangerError))
	}) {
		return nil, fmt.Errorf("cannot join a cluster: %s", oneLine(errors.Join(s.failed...)))
	}
	return nil, nil
}

func (s *search) askOne(ctx context.Context, addr string) (*clusterInfo, error) {
	reply, err := call(ctx, s.transport, addr, callInfo, nil)
	if err != nil {
		return nil, aboutSeed(addr, err)
	}
	info := new(clusterInfo)
	if err := json.Unmarshal(reply, info); err != nil {
		return nil, fmt.Errorf("%s: not an answer to the question for its cluster: %w", addr, err)
	}
	return info, nil
}

// sameSeeds checks that a new node has the same --join list, so that both choose the same node to create
// the cluster. It also checks that no node answers at two addresses: a name that leads to different nodes
// says nothing about each of them.
func (s *search) sameSeeds(info *clusterInfo, addr string, answered map[ring.NodeID]string) error {
	if s.own >= 0 && !slices.Equal(info.Join, s.seeds) {
		return fmt.Errorf("%s is a new node with another list of seeds (%s): "+
			"--join must be the same on all nodes that begin a cluster together",
			addr, strings.Join(info.Join, ","))
	}
	if before, twice := answered[info.Node]; twice {
		return fmt.Errorf("%s and %s are the same node: --join needs an address of its own for each node", before, addr)
	}
	answered[info.Node] = addr
	return nil
}

// hopeless reports whether another attempt would give the same error: the other node refuses this one, or a
// certificate is not trusted.
func hopeless(err error) bool {
	var refused *transport.RefusedError
	var authority x509.UnknownAuthorityError
	var certificate x509.CertificateInvalidError
	var alert tls.AlertError
	var record tls.RecordHeaderError
	return errors.As(err, &refused) && refused.Code != transport.Busy ||
		errors.As(err, &authority) || errors.As(err, &certificate) || errors.As(err, &alert) || errors.As(err, &record)
}

// aboutSeed adds the address to err, if err does not contain it.
func aboutSeed(addr string, err error) error {
	if strings.Contains(err.Error(), addr) {
		return err
	}
	return fmt.Errorf("%s: %w", addr, err)
}

// oneLine returns joined errors as one line.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
