package main

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func free(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func TestNode_ServesEtcdsClientUntilItIsToldToEnd(t *testing.T) {
	client := free(t)
	peer := free(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- run(ctx, options{name: "a", dir: t.TempDir(), client: client, peer: peer, cluster: "a=http://" + peer})
	}()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{client}})
	if err != nil {
		t.Fatal(err)
	}
	// The client waits until the node is there.
	if _, err := etcd.Put(ctx, "k", "v"); err != nil {
		t.Fatal(err)
	}
	if reply, err := etcd.Get(ctx, "k"); err != nil || reply.Count != 1 {
		t.Error(reply, err)
	}
	if err := etcd.Close(); err != nil {
		t.Error(err)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(fmt.Errorf("the node ended with %w", err))
	}
}
