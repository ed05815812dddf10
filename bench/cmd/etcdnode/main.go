// Command etcdnode is one node of an etcd cluster: etcd's own server, embedded, with etcd's
// defaults. The comparison starts three of them.
//
//	etcdnode --name node1 --data-dir DIR --client 127.0.0.1:2379 --peer 127.0.0.1:2380 \
//	    --cluster node1=http://127.0.0.1:2380,node2=…,node3=…
//
// The default quota of 2 GiB is raised to 8, so that long runs do not end in an alarm. etcd syncs
// its log before every reply; the comparison leaves that as it is.
package main

import (
	"context"
	"flag"
	"log"
	"net/url"
	"os"
	"os/signal"
	"syscall"

	"go.etcd.io/etcd/server/v3/embed"
)

func main() {
	c := embed.NewConfig()
	client, peer := []url.URL{{Scheme: "http"}}, []url.URL{{Scheme: "http"}}
	flag.StringVar(&c.Name, "name", "", "of this node")
	flag.StringVar(&c.Dir, "data-dir", "", "for its files")
	flag.StringVar(&client[0].Host, "client", "", "host:port for clients")
	flag.StringVar(&peer[0].Host, "peer", "", "host:port for the other nodes")
	flag.StringVar(&c.InitialCluster, "cluster", "", "all nodes: name=http://host:port,…")
	flag.Parse()
	c.ClusterState = embed.ClusterStateFlagNew
	c.ListenClientUrls, c.AdvertiseClientUrls = client, client
	c.ListenPeerUrls, c.AdvertisePeerUrls = peer, peer
	c.LogLevel, c.LogOutputs = "error", []string{"stderr"}
	c.QuotaBackendBytes = 8 << 30

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	node, err := embed.StartEtcd(c)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	// The comparison asks /health until the cluster is ready, with a time limit.
	select {
	case err := <-node.Err():
		log.Fatal(err)
	case <-ctx.Done():
	}
}
