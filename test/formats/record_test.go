//go:build unix && (integration || long) && record

package formats

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

var (
	binaries = flag.String("binaries", "", "directory with the vega-server and vega-client to record")
	previous = flag.String("previous", "", "directory with the vega-server of the release before it")
)

// A recording collects the files of a new fixture.
type recording struct {
	*fixture
	name string
}

// record starts the fixture of the given name. Call pack when it is complete.
func record(t *testing.T, name string) recording {
	version := string(must(exec.Command(program("vega-server"), "version").Output()))
	i := slices.IndexFunc(releases, func(r release) bool { return strings.HasPrefix(words(version)[1], r.name) })
	if i < 0 {
		t.Fatalf("the list of releases does not include %s", version)
	}
	if releases[i].version < introduced[name] {
		t.Skip("the release does not have this feature")
	}
	return recording{&fixture{T: t, release: releases[i], dir: t.TempDir()}, name}
}

// pack writes the fixture's zip file.
func (r recording) pack() {
	var packed bytes.Buffer
	files := zip.NewWriter(&packed)
	must(0, files.AddFS(os.DirFS(r.dir)))
	must(0, files.Close())
	dir := filepath.Join("testdata", r.release.name)
	must(0, os.MkdirAll(dir, 0o755))
	must(0, os.WriteFile(filepath.Join(dir, r.name+".zip"), packed.Bytes(), 0o644))
}

func program(name string) string { return filepath.Join(*binaries, name) }

// startCluster starts the release's server with small files, no automatic snapshots, and the flags.
func (r recording) startCluster(o clustertest.Options, flags ...string) *clustertest.Cluster {
	if o.Server == "" {
		o.Server = program("vega-server")
	}
	o.Args = append(words("--max-value-bytes 64KiB --snapshot-log-bytes 1GiB"), flags...)
	return clustertest.Start(r.T, o)
}

func (r recording) startNode(partitions int, flags ...string) *clustertest.Node {
	return r.startCluster(clustertest.Options{Partitions: partitions}, flags...).Node(1)
}

// clientCommand returns the command that runs the release's vega-client against a node.
func (r recording) clientCommand(n *clustertest.Node, args ...string) *exec.Cmd {
	args = append([]string{"--addr", n.Addr, "--timeout", "1m"}, args...)
	return exec.CommandContext(r.Context(), program("vega-client"), args...)
}

func (r recording) runClient(n *clustertest.Node, args ...string) {
	r.Helper()
	if output, err := r.clientCommand(n, args...).CombinedOutput(); err != nil {
		r.Fatalf("vega-client %q: %v\n%s", args, err, output)
	}
}

// keep copies the directory of a node that is not running into the fixture.
func (r recording) keep(n *clustertest.Node, name string) {
	must(0, os.CopyFS(r.path(name), os.DirFS(n.DataDir)))
	must(0, os.RemoveAll(r.path(name+"/OPERATOR"))) // a password, which every startup replaces
}

// save reads the keys of a node into c, and writes c to NAME.json.
func (r recording) save(n *clustertest.Node, name string, c contents) {
	if c.EndMs == 0 {
		c.EndMs = time.Now().UnixMilli()
	}
	c.Keys = readKeys(dial(r.T, n.Addr), c.EndMs)
	r.require(len(c.Keys) > 0, "keys")
	must(0, os.WriteFile(r.path(name+".json"), must(json.Marshal(c)), 0o644))
}

// killAndKeep saves a node's contents, and then its directory as a crash leaves it.
func (r recording) killAndKeep(n *clustertest.Node, name string, c contents) {
	r.save(n, name, c)
	n.Kill()
	r.keep(n, name)
}

// require fails the recording unless the fixture contains what it is meant to.
func (r recording) require(present bool, what string) {
	r.Helper()
	if !present {
		r.Fatal("the recording lacks", what)
	}
}

// requireFiles fails the recording unless some file in the fixture matches pattern.
func (r recording) requireFiles(pattern string) {
	r.Helper()
	r.require(len(must(filepath.Glob(r.path(pattern)))) > 0, pattern)
}

// pipeline sends commands, all of which must succeed.
func pipeline(conn *redis.Conn, commands [][]string) {
	for batch := range slices.Chunk(commands, 500) {
		must(0, conn.StartTimeout())
		for _, args := range batch {
			conn.Send(args...)
		}
		must(conn.AwaitReplies(len(batch)))
	}
}

// writeBase writes values of every type, a function, a user and a search index, and returns the
// queries that read the last three.
func (r recording) writeBase(n *clustertest.Node) (queries []query) {
	const library = "#!lua name=lib\nredis.register_function('hello', function() return 'world' end)"
	conn := dial(r.T, n.Addr)
	pipeline(conn, values("base:"))
	must(conn.Do("FUNCTION", "LOAD", library))
	must(conn.Do(words("ACL SETUSER shop on >password ~shop:* +get")...))
	reads := lines("FCALL hello 0")
	if r.release.version >= clusterversion.V2 {
		must(conn.Do(words("FT.CREATE numbers PREFIX 1 base: SCHEMA n NUMERIC")...))
		reads = append(reads, []string{"FT.SEARCH", "numbers", "@n:[3 3]", "NOCONTENT"})
	}
	for _, args := range append(reads, words("AUTH shop password")) {
		queries = append(queries, query{args, format(must(conn.Do(args...)), nil)})
	}
	return queries
}

// snapshot makes a node write its snapshots.
func (r recording) snapshot(n *clustertest.Node) {
	response := roundTrip(r.T, n.Addr, wire.Request{Op: wire.OpSnapshot})
	must(0, response.Err())
}

// writeFixCases sends fixCases to the node that leads their partition. It returns the exchanges that
// retry their requests.
func (r recording) writeFixCases(n *clustertest.Node) (retries []exchange) {
	// Each step has its own connection, because a lower buffer-limit closes those with large buffers.
	configure := func(settings map[string]string) {
		conn := dial(r.T, n.Addr)
		defer conn.Close()
		args := words("CONFIG SET")
		for name, value := range settings {
			args = append(args, name, value)
		}
		if len(settings) > 0 {
			_, _ = conn.Do(args...) // it reports an error if some other node is down
		}
		for name, value := range settings {
			r.require(must(conn.Setting(name)) == value, "the setting "+name)
		}
	}
	for _, c := range fixCases {
		conn := dial(r.T, n.Addr)
		pipeline(conn, c.setup)
		restored := map[string]string{}
		for name := range c.settings {
			restored[name] = must(conn.Setting(name))
		}
		conn.Close()
		configure(c.settings)
		if e := r.exchange(n, c.name, sessionRequest(c.request)); !c.noRetry {
			retries = append(retries, e)
		}
		configure(restored)
	}
	return retries
}

// sessionRequest returns a command as the first request of a new session, so that its reply is stored.
func sessionRequest(args []string) wire.Request {
	request := wire.Request{
		Op: wire.OpCommand, Body: wire.AppendCommand(nil, 2, args), Flags: wire.FlagSession, Sequence: 1,
	}
	binary.BigEndian.PutUint64(request.Session[:], uint64(time.Now().UnixMilli()))
	copy(request.Session[8:], rand.Text())
	return request
}

// exchange sends a native request and records its response.
func (r recording) exchange(n *clustertest.Node, name string, request wire.Request) exchange {
	const lengthBytes = 4
	request.ID = 1
	e := exchange{name, request.Append(nil)[lengthBytes:], ask(r.T, n.Addr, request)}
	r.Logf("%s: %.100q", name, strings.TrimSpace(string(e.Response)))
	return e
}

// watchRequest returns a WATCH request that does not wait for changes.
func watchRequest(key string, flags uint8, from uint64) wire.Request {
	body := wire.WatchBody{Key: []byte(key), From: wire.WatchPosition{Index: from}}
	return wire.Request{Op: wire.OpWatch, OpFlags: flags, Body: body.Append(nil)}
}

// beginWatch starts a watch, and returns the request that reads all of its changes.
func (r recording) beginWatch(n *clustertest.Node, key string) wire.Request {
	response := roundTrip(r.T, n.Addr, watchRequest(key, wire.WatchBegin, 0))
	must(0, response.Err())
	return watchRequest(key, 0, response.Version+1)
}
