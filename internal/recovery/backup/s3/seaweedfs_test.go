//go:build seaweedfs

package s3

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// identities is the SeaweedFS configuration for the credentials that useStore sets.
const identities = `{"identities": [{"name": "tester", "actions": ["Admin", "Read", "List", "Write"],
	"credentials": [{"accessKey": "tester", "secretKey": "secret"}]}]}`

// world is a test fixture that consists of a node with data and a SeaweedFS server, which is
// reached through a proxy that can interrupt requests.
type world struct {
	db    *client.Client
	data  map[string]string
	proxy string
	// breaks, if not nil, selects the requests whose connections the proxy closes midway.
	breaks atomic.Pointer[func(*http.Request) bool]
}

// startSeaweed starts the SeaweedFS binary named by $WEED and returns the URL of its S3 endpoint.
func startSeaweed(t *testing.T) *url.URL {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600); err != nil {
		t.Fatal(err)
	}
	// Each of the four SeaweedFS services needs an HTTP port and a gRPC port.
	port := testports.Take(t, 8)
	args := []string{"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3", "-s3.config=s3.json",
		"-master.volumeSizeLimitMB=256", "-volume.max=40", "-master.telemetry=false", "-s3.port.iceberg=0"}
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, port+i), fmt.Sprintf("-%s.port.grpc=%d", part, port+4+i))
	}
	weed := exec.Command(os.Getenv("WEED"), args...)
	weed.Dir = dir
	if err := weed.Start(); err != nil {
		t.Fatalf("start SeaweedFS: %v (run this test with make test-s3)", err)
	}
	t.Cleanup(func() {
		_ = weed.Process.Kill()
		_ = weed.Wait()
	})
	return &url.URL{Scheme: "http", Host: fmt.Sprintf("127.0.0.1:%d", port)}
}

// cutReply is a ResponseWriter that aborts the connection halfway through the first write of the
// body.
type cutReply struct{ http.ResponseWriter }

func (c cutReply) Write(p []byte) (int, error) {
	_, _ = c.ResponseWriter.Write(p[:len(p)/2])
	_ = http.NewResponseController(c.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

// newWorld starts SeaweedFS and the proxy, sets the AWS environment variables so that Open uses the
// proxy, and creates the bucket "backups".
func newWorld(t *testing.T) *world {
	w := &world{data: map[string]string{}}
	target := startSeaweed(t)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewServer(http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
		if breaks := w.breaks.Load(); breaks != nil && (*breaks)(r) {
			// Interrupt an upload halfway through its request, and a download halfway through its
			// response.
			if r.Method != http.MethodGet {
				_, _ = io.CopyN(io.Discard, r.Body, r.ContentLength/2)
				panic(http.ErrAbortHandler)
			}
			reply = cutReply{reply}
		}
		forward.ServeHTTP(reply, r)
	}))
	t.Cleanup(proxy.Close)
	w.proxy = proxy.URL
	useStore(t, w.proxy, "secret")
	// Keep trying to create the bucket until SeaweedFS has started.
	for begun := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		err := w.folder(t, "").(folder).client.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{})
		if err == nil {
			break
		}
		if time.Since(begun) > 3*time.Minute {
			t.Fatal(err)
		}
	}
	return w
}

func (w *world) folder(t *testing.T, prefix string) backup.Folder {
	dir, err := Open(t.Context(), "s3://backups/"+prefix)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// breakRequests makes the proxy interrupt every request for which breaks returns true, until the
// test ends.
func (w *world) breakRequests(t *testing.T, breaks func(*http.Request) bool) {
	w.breaks.Store(&breaks)
	t.Cleanup(func() { w.breaks.Store(nil) })
}

func (w *world) take(t *testing.T, dir backup.Folder, o backup.Options) {
	t.Helper()
	if _, err := backup.Take(t.Context(), w.db, dir, o); err != nil {
		t.Fatal(err)
	}
}

// verify opens and verifies the backup in dir, and returns it along with any problems.
func verify(t *testing.T, dir backup.Folder) (*backup.Backup, []error) {
	t.Helper()
	b, err := backup.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	problems, err := b.Verify(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return b, problems
}

// expectData checks that the backup in dir is valid and contains exactly the data that the test
// wrote.
func (w *world) expectData(t *testing.T, dir backup.Folder) {
	t.Helper()
	b, problems := verify(t, dir)
	got := map[string]string{}
	for e, err := range b.All(t.Context()) {
		problems = append(problems, err)
		got[string(e.Key)] = string(e.Value)
	}
	if err := errors.Join(problems...); err != nil || !maps.Equal(got, w.data) {
		t.Fatalf("the backup contains %d entries, want the %d that were written (error: %v)",
			len(got), len(w.data), err)
	}
}

func expectError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one that contains %q", err, text)
	}
	t.Log(err)
}

// The test takes and reads backups through a real S3-compatible server, with and without injected
// network failures. The subtests share one node and one bucket, but use different prefixes. The
// node has two partitions, so each backup consists of a manifest and two snapshot files.
func TestFolder_KeepsBackupsInSeaweedFS(t *testing.T) {
	w := newWorld(t)
	w.connect(t, vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 2 }).Addr())
	// Write 160 random values of 256 KiB, and record them in w.data. Each partition's file is then
	// about 20 MiB, which needs a multipart upload with two parts of at most 16 MiB.
	w.write(t, 160, 256<<10)

	t.Run("a backup contains all data and is not overwritten", func(t *testing.T) {
		dir := w.folder(t, "whole")
		w.take(t, dir, backup.Options{})
		w.expectData(t, dir)
		if _, err := backup.Take(t.Context(), w.db, dir, backup.Options{}); !errors.Is(err, backup.ErrComplete) {
			t.Error(err)
		}
		if _, err := backup.Open(w.folder(t, "who")); !errors.Is(err, backup.ErrNoBackup) {
			t.Errorf("Open() on a prefix of the backup's name returned %v, want ErrNoBackup", err)
		}
	})

	t.Run("a new node imports a backup or an RDB file", func(t *testing.T) {
		dir := w.folder(t, "import")
		w.take(t, dir, backup.Options{})
		err := dir.Put("dump.rdb", func(out io.Writer) error { return backup.WriteRDB(t.Context(), w.db, rdb.NewWriter(out), true) })
		if err != nil {
			t.Fatal(err)
		}
		for _, place := range []string{dir.String(), dir.Path(""), dir.Path("dump.rdb")} {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.Import, c.ObjectStore = place, Open })
			db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]string{}
			_, err = backup.Scan(t.Context(), db, backup.Options{}, func(e backup.Entry) error {
				got[string(e.Key)] = string(e.Value)
				return nil
			})
			if err := errors.Join(err, db.Close()); err != nil || !maps.Equal(got, w.data) {
				t.Errorf("importing %s produced %d entries, want the %d that were written (error: %v)",
					place, len(got), len(w.data), err)
			}
		}
	})

	t.Run("interrupted uploads and downloads are retried", func(t *testing.T) {
		var count atomic.Int64
		w.breakRequests(t, func(r *http.Request) bool {
			// Interrupt every other request that uploads a part or downloads a range.
			hasData := r.URL.Query().Has("partNumber") || r.Header.Get("Range") != ""
			return hasData && count.Add(1)%2 == 1
		})
		dir := w.folder(t, "cut")
		w.take(t, dir, backup.Options{Parallel: 1})
		w.expectData(t, dir)
	})

	t.Run("a store that goes down leaves a backup that can be resumed", func(t *testing.T) {
		var down atomic.Bool
		w.breakRequests(t, func(r *http.Request) bool {
			// The store goes down, and stays down, in the middle of the second partition's file.
			// The first file is complete by then, so there is something to resume.
			if strings.HasSuffix(r.URL.Path, "00001.snap") && r.URL.Query().Get("partNumber") == "2" {
				down.Store(true)
			}
			return down.Load()
		})
		dir := w.folder(t, "down")
		_, err := backup.Take(t.Context(), w.db, dir, backup.Options{Parallel: 1})
		expectError(t, err, w.proxy)
		w.breaks.Store(nil)
		if _, err := backup.Open(dir); !errors.Is(err, backup.ErrIncomplete) {
			t.Fatal(err)
		}
		w.take(t, dir, backup.Options{Resume: true})
		w.expectData(t, dir)
	})

	t.Run("missing and corrupt objects are reported", func(t *testing.T) {
		dir := w.folder(t, "damaged")
		w.take(t, dir, backup.Options{})
		const changed, missing = "partition-00000.snap", "partition-00001.snap"
		f, err := dir.Open(changed)
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
		if err != nil {
			t.Fatal(err)
		}
		// Flip one bit in the first file, and delete the second.
		content[len(content)/2] ^= 1
		err = dir.Put(changed, func(out io.Writer) error {
			_, err := io.Copy(out, bytes.NewReader(content))
			return err
		})
		if err := errors.Join(err, dir.Remove(missing)); err != nil {
			t.Fatal(err)
		}
		// f was opened before the object was replaced, so it must fail instead of mixing the two
		// versions.
		_, err = f.ReadAt(make([]byte, 1), 0)
		expectError(t, err, "replaced while it was read")
		_, problems := verify(t, dir)
		expectError(t, errors.Join(problems...), dir.Path(changed)+" is corrupt")
		expectError(t, errors.Join(problems...), dir.Path(missing)+" is missing")
	})

	t.Run("a series keeps the newest backups", func(t *testing.T) {
		dir := w.folder(t, "series")
		// Take a backup on each of three days while keeping two, which must remove the first.
		for day := range 3 {
			now := func() time.Time { return time.Date(2030, 1, 1+day, 4, 0, 0, 0, time.UTC) }
			if _, _, err := backup.TakeNext(t.Context(), w.db, dir, 2, backup.Options{Now: now}); err != nil {
				t.Fatal(err)
			}
		}
		names, err := dir.Sub("2030-01-01T040000Z").List()
		if err != nil || len(names) > 0 {
			t.Errorf("List() of the oldest backup = %v, %v, want no files", names, err)
		}
		w.expectData(t, dir.Sub("2030-01-02T040000Z"))
	})

	t.Run("wrong credentials and a missing bucket are reported", func(t *testing.T) {
		dir, err := Open(t.Context(), "s3://no-such-bucket/x")
		if err != nil {
			t.Fatal(err)
		}
		_, err = backup.Open(dir)
		expectError(t, err, "has no bucket no-such-bucket")
		useStore(t, w.proxy, "wrong")
		_, err = backup.Take(t.Context(), w.db, w.folder(t, "refused"), backup.Options{})
		expectError(t, err, "check the credentials")
	})
}
