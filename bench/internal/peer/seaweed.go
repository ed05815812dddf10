package peer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

var seaweedFS = Release{name: "SeaweedFS", pkg: "seaweedfs", version: "4.18", program: "weed"}

// Bucket is the URL of the bucket of an ObjectStore.
const Bucket = "s3://bench"

// The user anonymous creates the bucket, so that this module needs no library for S3.
const seaweedUsers = `{"identities": [{"name": "anonymous", "actions": ["Admin", "Read", "List", "Write"]},
	{"name": "bench", "actions": ["Read", "List", "Write"],
	"credentials": [{"accessKey": "bench", "secretKey": "secret"}]}]}`

// ObjectStore is a running SeaweedFS with one bucket.
type ObjectStore struct{ *Server }

// Variables are those with which a program finds the store.
func (s ObjectStore) Variables() []string {
	return []string{"AWS_ENDPOINT_URL=http://" + s.Addr, "AWS_ACCESS_KEY_ID=bench", "AWS_SECRET_ACCESS_KEY=secret"}
}

// StartObjectStore starts one below dir. micromamba installs it below installed when it is missing.
func StartObjectStore(ctx context.Context, dir, installed string, log func(string, ...any)) (ObjectStore, error) {
	program, err := seaweedFS.install(ctx, installed, log)
	if err != nil {
		return ObjectStore{}, err
	}
	args := []string{"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3", "-s3.config=s3.json",
		"-master.volumeSizeLimitMB=1024", "-volume.max=40", "-master.telemetry=false", "-s3.port.iceberg=0"}
	var addrs []string
	for _, part := range []string{"s3", "master", "volume", "filer"} {
		for _, flag := range []string{"port", "port.grpc"} {
			addr, err := freeAddr(addrs...)
			if err != nil {
				return ObjectStore{}, err
			}
			addrs = append(addrs, addr)
			args = append(args, fmt.Sprintf("-%s.%s=%s", part, flag, port(addr)))
		}
	}
	start := func(s *Server) error {
		if err := os.WriteFile(filepath.Join(s.Dir, "s3.json"), []byte(seaweedUsers), 0o600); err != nil {
			return err
		}
		return s.run(0, program, args...)
	}
	s, err := launch(ctx, &Server{Name: seaweedFS.name, Addr: addrs[0], start: start, ready: storeReady}, dir)
	return ObjectStore{s}, err
}

// storeReady creates the bucket and an object. The first object makes SeaweedFS allocate its volumes.
func storeReady(ctx context.Context, s *Server) error {
	put := func(path, body string) error {
		url := "http://" + s.Addr + "/" + strings.TrimPrefix(Bucket, "s3://") + path
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		reply, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		if reply.StatusCode != http.StatusOK && reply.StatusCode != http.StatusConflict {
			return errors.New(reply.Status)
		}
		return nil
	}
	if err := put("", ""); err != nil {
		return err
	}
	return put("/first", strings.Repeat("x", 1<<20))
}
