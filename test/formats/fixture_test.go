//go:build unix && (integration || long)

package formats

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// releases lists every published release, with the cluster version that it writes.
var releases = []release{
	{"0.1.0", clusterversion.V1},
	{"0.2.0", clusterversion.V2},
	{"0.3.0", clusterversion.V3},
	{"0.4.0", clusterversion.V4},
	{"0.5.0", clusterversion.V5},
	{"0.6.0", clusterversion.V6},
}

type release struct {
	name    string
	version clusterversion.Version
}

// introduced lists the fixtures that need a feature that the first release lacked.
var introduced = map[string]clusterversion.Version{
	"compressed": clusterversion.V4,
	"rollback":   clusterversion.V5,
}

// A release is recorded from its final commit, so that commit cannot contain its own fixtures.
func TestReleases_IncludeEveryEarlierOneInTheChangelog(t *testing.T) {
	headings := regexp.MustCompile(`(?m)^## \[([\d.]+)\]`)
	published := headings.FindAllStringSubmatch(string(must(os.ReadFile("../../CHANGELOG.md"))), -1)
	if len(published) == 0 {
		t.Fatal("found no releases in the changelog")
	}
	for _, heading := range published {
		name := heading[1]
		isRecorded := slices.ContainsFunc(releases, func(r release) bool { return r.name == name })
		if !isRecorded && name != vegadb.Version {
			t.Errorf("release %s has no fixtures; see \"Make a release\" in CONTRIBUTING.md", name)
		}
	}
}

// A fixture is a test's own copy of recorded files.
type fixture struct {
	*testing.T
	release release
	dir     string
}

// forEachRelease runs test on each release's fixture of the given name, with a simulated clock.
func forEachRelease(t *testing.T, name string, test func(f *fixture)) {
	t.Parallel()
	for _, r := range releases {
		if r.version < introduced[name] {
			continue
		}
		bubble.Run(t, r.name, func(t *testing.T) {
			f := unpack(t, filepath.Join("testdata", r.name, name+".zip"))
			f.release = r
			test(f)
		})
	}
}

func unpack(t *testing.T, path string) *fixture {
	files := must(zip.OpenReader(path))
	defer files.Close()
	f := &fixture{T: t, dir: t.TempDir()}
	must(0, os.CopyFS(f.dir, files))
	return f
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

// recorded returns the contents in NAME.json, and advances the clock to the time of their recording.
// Call it before starting a node.
func (f *fixture) recorded(name string) *contents {
	var c contents
	must(0, json.Unmarshal(must(os.ReadFile(f.path(name+".json"))), &c))
	time.Sleep(time.Until(time.UnixMilli(c.EndMs + 1)))
	return &c
}

// start starts a node on one of the fixture's directories, or on a new directory if the name does
// not exist.
func (f *fixture) start(name string, options ...func(*vegadb.Config)) *vegadb.Node {
	onDisk := func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = f.path(name)
		c.Fsync = "never"
	}
	return vegadbtest.Start(f.T, append([]func(*vegadb.Config){onDisk}, options...)...)
}

// importFrom starts a new node with the data in one of the fixture's files.
func (f *fixture) importFrom(name string) *vegadb.Node {
	return f.start("from-"+name, func(c *vegadb.Config) { c.Import = f.path(name) })
}

// client runs vega-client against addr until it finishes or ctx is done.
func (f *fixture) client(ctx context.Context, addr string, args ...string) error {
	var output bytes.Buffer
	code := clientcmd.Run(ctx, &clientcmd.Env{
		Args: append([]string{"--addr", addr, "--timeout", "1m"}, args...),
		In:   strings.NewReader(""), Out: io.Discard, Err: &output,
		Getenv: func(string) string { return "" }, Width: func() int { return 100 },
		Now: time.Now, Dial: bubble.Dialer(f.T), Interruptible: context.WithCancel,
	})
	if code != 0 {
		return fmt.Errorf("vega-client %q exited with code %d: %s", args, code, &output)
	}
	return nil
}

// run is like client, but fails the test on an error.
func (f *fixture) run(addr string, args ...string) {
	f.Helper()
	if err := f.client(f.Context(), addr, args...); err != nil {
		f.Fatal(err)
	}
}

// awaitStatus waits until the status of the cluster at addr satisfies cond.
func awaitStatus(t *testing.T, addr, description string, cond func(s *wire.ClusterStatus) bool) {
	t.Helper()
	suite.EventuallySucceeds(t, func() error {
		request := wire.AdminRequest{Op: wire.AdminStatus}
		r := roundTrip(t, addr, wire.Request{Op: wire.OpAdmin, Body: request.Append(nil)})
		var s wire.ClusterStatus
		if r.Status != wire.OK || json.Unmarshal(r.Body, &s) != nil || !cond(&s) {
			time.Sleep(100 * time.Millisecond) // a status request is expensive
			return fmt.Errorf("waiting until %s; the status is %s", description, r.Body)
		}
		return nil
	})
}

// standbyHas returns a condition for awaitStatus: the standby has all writes up to a time.
func standbyHas(ms int64) func(s *wire.ClusterStatus) bool {
	return func(s *wire.ClusterStatus) bool { return s.Standby != nil && s.Standby.CompleteMs >= ms }
}
