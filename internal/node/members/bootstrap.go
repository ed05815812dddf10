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

// This file implements the search that a node with a new data directory performs when it is started
// with --join. The node queries the addresses in that option, called seeds, and either finds an
// existing cluster or creates one.
//
// All nodes may be given the same list of seeds, including their own addresses. In that case the
// node with the first address creates the cluster, but only after every other seed has confirmed
// that it is a new node with the same list. See docs/design/membership.md.

const (
	// joinTimeout limits the search of a node that is not one of the seeds.
	joinTimeout = time.Minute
	// seedTimeout limits the check of the seeds by a node that already belongs to a cluster.
	seedTimeout = time.Second
	// handshakeTimeout limits the handshake, because a seed address may not belong to a VegaDB
	// node.
	handshakeTimeout = 2 * time.Second
	// joinPause is the delay between attempts.
	joinPause = 200 * time.Millisecond
	// seedsLogInterval is the minimum interval between log messages about unresponsive seeds.
	seedsLogInterval = time.Minute
)

// clusterInfo is the reply to peers.CallInfo.
type clusterInfo struct {
	Cluster    ring.NodeID `json:"cluster"` // zero if the node is new
	Partitions int         `json:"partitions"`
	Node       ring.NodeID `json:"node"`           // the node that replied
	Join       []string    `json:"join,omitempty"` // a new node's --join list
	// Version is the newest cluster version that a new node supports.
	Version clusterversion.Version `json:"version,omitempty"`
	// Import is a new node's --import option, or the option that the cluster was created with.
	Import string `json:"import,omitempty"`
}

// Search holds the parameters that a node needs to look for its cluster. The search runs before the
// node opens its data directory.
type Search struct {
	Seeds []string // peer addresses from --join
	// Addr is this node's peer address. It may be one of the Seeds.
	Addr string
	// Import is the --import option. Only the node that creates the cluster imports the data. The
	// others accept the same option so that all nodes can be started with the same command line.
	Import string
	// Transport configures the connections to the seeds. The search uses the fields Listen,
	// Network, Secret, TLS, Logger and NewestVersion.
	Transport transport.Options
	Rand      io.Reader
	// OnWait, if not nil, is called each time a new node logs that it is waiting for other nodes.
	OnWait func()
}

// Find queries the seeds for the cluster that this node should join, and stores the cluster's
// identity in want. If this node should create the cluster instead, Find leaves want unchanged and
// returns the highest cluster version that all seeds support. The exists argument indicates whether
// the node already has a data directory.
func (o Search) Find(exists bool, want *datadir.Want) (common clusterversion.Version, err error) {
	s, err := o.start(exists)
	if err != nil {
		return 0, err
	}
	defer s.transport.Close()
	if exists {
		// The node already belongs to a cluster and can find its peers without --join. Query the
		// seeds anyway, so that opening the directory fails if they belong to a different cluster.
		ctx, cancel := context.WithTimeout(context.Background(), seedTimeout)
		defer cancel()
		if info, _ := s.querySeeds(ctx); info != nil {
			want.Cluster = info.Cluster
		}
		return s.version, nil // the log may already contain entries of this version
	}
	info, err := s.run()
	if err != nil || info == nil { // a nil info means that this node creates the cluster
		return s.common, err
	}
	if want.Partitions != 0 && want.Partitions != info.Partitions {
		return 0, fmt.Errorf("cluster %v was created with %d partitions, not %d; omit --partitions",
			info.Cluster, info.Partitions, want.Partitions)
	}
	if o.Import != "" && o.Import != info.Import {
		return 0, fmt.Errorf("--import: cluster %v already exists, and a joining node receives the "+
			"cluster's data; omit --import and add the data with vega-client load or restore", info.Cluster)
	}
	want.Cluster = info.Cluster
	want.Partitions = info.Partitions
	// A joining node receives the data from the cluster.
	want.Import = false
	return s.common, nil
}

// call sends one request to the node at addr, and waits up to peers.CallTimeout for the reply.
func call(ctx context.Context, t *transport.Transport, addr string, kind uint8, body []byte) ([]byte, error) {
	callCtx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	reply, err := t.Call(callCtx, addr, kind, body)
	if err != nil && callCtx.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("no reply within %v: %w", peers.CallTimeout, err)
	}
	return reply, err
}

// seedSearch is a search in progress. While it runs, it also replies to the queries of other new
// nodes.
type seedSearch struct {
	Search
	// FrameFunc provides the methods of transport.Handler other than Call. They ignore frames and
	// reject snapshots.
	transport.FrameFunc

	logger    *slog.Logger
	transport *transport.Transport
	id        ring.NodeID // temporary node ID, used only for the search
	ownIndex  int         // this node's index in Seeds, or -1
	// seedErrs has one element per seed. An element is nil if the seed is a new node with the same
	// list, and otherwise holds the error from querying the seed.
	seedErrs []error

	version clusterversion.Version // newest version that this node supports
	common  clusterversion.Version // newest version shared with all seeds that replied
}

// start creates the transport for a search. It listens on the peer address only if this is a new
// node and one of the seeds.
func (o Search) start(exists bool) (s *seedSearch, err error) {
	t := o.Transport
	s = &seedSearch{
		FrameFunc: func(ring.NodeID, []byte) {},
		logger:    t.Logger,
		Search:    o,
		ownIndex:  slices.Index(o.Seeds, o.Addr),
		seedErrs:  make([]error, len(o.Seeds)),
		version:   t.NewestVersion,
		common:    t.NewestVersion,
	}
	if _, err := io.ReadFull(o.Rand, s.id[:]); err != nil {
		return nil, err
	}
	if exists || s.ownIndex < 0 {
		t.Listen = ""
	}
	t.Node = s.id
	t.Boot = 1
	t.Handler = s
	// The search calls seeds by address, so it never needs to resolve a node ID.
	t.Resolve = func(ring.NodeID) (string, bool) { return "", false }
	t.Limits.Handshake = handshakeTimeout
	s.transport, err = transport.New(t)
	return s, err
}

// Call replies to a query from another new node that is searching for its cluster.
func (s *seedSearch) Call(_ context.Context, _ ring.NodeID, kind uint8, _ []byte) ([]byte, error) {
	if kind != peers.CallInfo {
		return nil, errors.New("this node does not belong to a cluster yet")
	}
	return json.Marshal(clusterInfo{Node: s.id, Join: s.Seeds, Version: s.version, Import: s.Import})
}

// run polls the seeds until one of them belongs to a cluster, and returns that cluster. It returns
// nil if this node should create the cluster. A node that is one of the seeds waits for the others
// indefinitely. Any other node gives up after joinTimeout.
func (s *seedSearch) run() (*clusterInfo, error) {
	ctx := context.Background()
	if s.ownIndex < 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, joinTimeout)
		defer cancel()
	}
	var messages timeutil.Throttle
	for {
		info, err := s.querySeeds(ctx)
		if info != nil || err != nil {
			return info, err
		}
		waitErr := errors.Join(s.seedErrs...)
		if waitErr == nil && s.ownIndex == 0 {
			s.logger.Info("creating the cluster, because all seeds are new nodes and this node is the first seed",
				"join", s.Seeds)
			return nil, nil
		}
		if messages.Allow(seedsLogInterval) {
			s.logWaiting()
			if s.OnWait != nil {
				s.OnWait()
			}
		}
		if !timeutil.Sleep(ctx, joinPause) {
			if waitErr == nil {
				waitErr = fmt.Errorf("all nodes in --join are new, and %s has not created a cluster yet", s.Seeds[0])
			}
			return nil, fmt.Errorf(
				"cannot join a cluster: %s; check that --join lists the peer addresses (port 8344 by "+
					"default) of running members; to create a new cluster with other nodes, include this "+
					"node's own peer address in the list",
				oneLine(waitErr))
		}
	}
}

// logWaiting logs the seeds that the node is waiting for.
func (s *seedSearch) logWaiting() {
	for i, err := range s.seedErrs {
		if err != nil {
			s.logger.Warn("waiting for a seed to respond", "seed", s.Seeds[i], "err", err)
		}
	}
	if errors.Join(s.seedErrs...) == nil {
		s.logger.Info("all seeds are new nodes; waiting for the first seed to create the cluster",
			"first", s.Seeds[0])
	}
}

// querySeeds queries each seed once and returns the first cluster that it finds, or nil if there is
// none. It returns an error only if retrying would not help.
func (s *seedSearch) querySeeds(ctx context.Context) (*clusterInfo, error) {
	replied := map[ring.NodeID]string{}
	for seed := range askSeeds(ctx, s.transport, s.Seeds, s.Addr) {
		err := seed.err
		if err == nil && !seed.info.Cluster.IsZero() {
			return seed.info, nil
		}
		if err == nil {
			s.common = min(s.common, seed.info.Version)
			err = s.checkSeeds(seed.info, seed.addr, replied)
		}
		// If ctx has expired, keep the earlier error, which is more informative.
		if ctx.Err() == nil || s.seedErrs[seed.index] == nil {
			s.seedErrs[seed.index] = err
		}
		if isPermanent(err) {
			return nil, fmt.Errorf("cannot join a cluster: %w", err)
		}
	}
	// Give up if none of the addresses belongs to a VegaDB peer port.
	mayBePeer := func(err error) bool { return !errors.As(err, new(*transport.NotAPeerError)) }
	if !slices.ContainsFunc(s.seedErrs, mayBePeer) {
		return nil, fmt.Errorf("cannot join a cluster: %s", oneLine(errors.Join(s.seedErrs...)))
	}
	return nil, nil
}

// queryCluster asks the node at the given peer address which cluster it belongs to.
func queryCluster(ctx context.Context, t *transport.Transport, addr string) (*clusterInfo, error) {
	reply, err := call(ctx, t, addr, peers.CallInfo, nil)
	if err != nil {
		return nil, withAddress(addr, err)
	}
	info := new(clusterInfo)
	if err := json.Unmarshal(reply, info); err != nil {
		return nil, fmt.Errorf("%s: invalid reply to a request for cluster information: %w", addr, err)
	}
	return info, nil
}

// checkSeeds verifies that another new node has the same --join list as this one, so that both
// agree on who creates the cluster. It also verifies that no node replies at two addresses. That
// can happen if a host name resolves to several nodes, and such a name does not let us check each
// of them.
func (s *seedSearch) checkSeeds(info *clusterInfo, addr string, replied map[ring.NodeID]string) error {
	if s.ownIndex >= 0 && !slices.Equal(info.Join, s.Seeds) {
		return fmt.Errorf("%s is a new node with a different list of seeds (%s): --join must be the same "+
			"on all nodes that create a cluster together",
			addr, strings.Join(info.Join, ","))
	}
	if s.ownIndex == 0 && info.Import != "" && info.Import != s.Import {
		return fmt.Errorf("%s was started with --import %s, but only the first node in --join imports "+
			"data; start this node with the same option", addr, info.Import)
	}
	if prevAddr, seen := replied[info.Node]; seen {
		return fmt.Errorf("%s and %s are the same node: --join must list a distinct address for each node",
			prevAddr, addr)
	}
	replied[info.Node] = addr
	return nil
}

// isPermanent reports whether a retry would fail with the same error. That is the case if the other
// node rejects this one, or if the TLS handshake fails because of an untrusted certificate or
// mismatched settings.
func isPermanent(err error) bool {
	var rejected *transport.RejectedError
	if errors.As(err, &rejected) && rejected.Code != transport.Busy {
		return true
	}
	untrusted := errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.CertificateInvalidError))
	return untrusted || errors.As(err, new(tls.AlertError)) || errors.As(err, new(tls.RecordHeaderError))
}

// withAddress prefixes err with addr, unless its message already contains the address.
func withAddress(addr string, err error) error {
	if strings.Contains(err.Error(), addr) {
		return err
	}
	return fmt.Errorf("%s: %w", addr, err)
}

// oneLine formats the result of errors.Join as a single line.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
