//go:build integration || long

package tools

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	vnode "github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/types"
)

// testdata/logs/N.zip contains a data directory, with a log but no snapshot, that was written by
// the released server with cluster version N. It also contains the data that this server held.
// Never re-record the file of a published release. To record a new one, run:
//
//	go test -tags integration ./test/tools -run ReleasedLog_ -record-log /path/to/vega-server
//
// The recording sends the server the conformance cases of all types, valid or not, followed by
// moreWrites. After each write it copies the affected keys to another database, so that the final
// data shows the result of every individual write.
var recordLog = flag.String("record-log", "", "path to the released vega-server whose log should be recorded")

// moreWrites lists writes that the conformance cases do not cover. Add any request here that a
// later release handles differently.
var moreWrites = []string{
	"JSON.SET n $ [9223372036854775807,-9223372036854775808,4611686018427387904,2]",
	"JSON.NUMINCRBY n $[0] 1", "JSON.NUMINCRBY n $[1] -1", "JSON.NUMMULTBY n $[2] 2", "JSON.NUMPOWBY n $[3] 64",
	"JSON.MERGE n $ 1 FORMAT JSON",
	`JSON.SET b $ '[{"on":true},{"on":false}]'`, "JSON.DEL b $[?(@.on<true)]", "JSON.DEL b $[-3]",
	"JSON.SET s $ 9223372036854775807", `EVAL "return redis.call('JSON.NUMINCRBY', KEYS[1], '.', 1)" 1 s`,
	"MSETEX 2 x 1 y 2 EX 100000", "DELIFEQ x 2", "DELIFEQ x 1", "RPUSH l a b c d e f g", "ZADD z 1 a 2 b 3 c 4 d",
	"BLPOP l 0", "BRPOP l 0", "BLMPOP 0 1 l LEFT", "BLMOVE l l2 LEFT RIGHT 0", "BRPOPLPUSH l l2 0",
	"BZPOPMIN z 0", "BZPOPMAX z 0", "BZMPOP 0 1 z MIN", "BF.ADD filter a",
	"SET m v", "MOVE m 1", "SET m w", "VEGA MOVE m n2", "SWAPDB 1 2",
	`VEGA STAGE staged 0 "\x00\x00\x01v"`,
	"VEGA INSTALL staged " + strconv.FormatInt(command.StagedSum(0, []byte("\x00\x00\x01v")), 10) + " 0 NX",
}

// A recordedLog describes the writes that the released server executed and the data that resulted.
type recordedLog struct {
	EndMs    int64
	Commands []string // names of the write commands that it executed
	Keys     []recordedKey
}

type recordedKey struct {
	Database  int
	Key, Dump []byte
	ExpireAt  int64
}

// A log stores commands, so a change in a command's behavior would silently change the data that an
// old log produces. The test replays each release's recorded log with this build, and checks that
// the resulting keys equal the ones that the release held.
func TestReleasedLog_ReplayReproducesTheReleasesData(t *testing.T) {
	t.Parallel()
	for v := clusterversion.V1; v <= clusterversion.Released; v++ {
		path := "testdata/logs/" + strconv.Itoa(int(v)) + ".zip"
		if *recordLog != "" && v == clusterversion.Released {
			recordReleasedLog(t, path)
		}
		bubble.Run(t, filepath.Base(path), func(t *testing.T) {
			files := must(zip.OpenReader(path))
			dir := t.TempDir()
			defer files.Close()
			must(0, os.CopyFS(dir, files))
			var want recordedLog
			must(0, json.Unmarshal(must(fs.ReadFile(files, "recorded.json")), &want))
			for _, s := range loggedWrites() {
				if s.Introduced <= v && !slices.Contains(want.Commands, s.FullName()) {
					t.Errorf("the recorded log does not contain %s", s.FullName())
				}
			}

			// Set the node's clock to the end of the recording, so that the same keys have expired.
			sinceStart := time.Until(time.UnixMilli(want.EndMs))
			node := newArchiveEnv(t).start(dir+"/data", smallLog, func(c *vegadb.Config) {
				c.Partitions = 1
				c.Machine = &vnode.Machine{Network: bubble.Network(t), Clock: func() time.Time {
					return time.Now().Add(sinceStart)
				}}
			})
			got := map[string]recordedKey{}
			for _, k := range dumpKeys(dial(t, node.Addr()), want.EndMs) {
				got[k.name()] = k
			}
			for _, k := range want.Keys {
				// Skip hashes with fields that expire soon, because reading all keys takes several
				// simulated seconds.
				if k.hasFieldExpiringBy(want.EndMs + 30_000) {
					delete(got, k.name())
					continue
				}
				replayed, found := got[k.name()]
				same := found && types.Table().Equal(must(rdb.Restore(k.Dump)), must(rdb.Restore(replayed.Dump)))
				if !same || replayed.ExpireAt != k.ExpireAt {
					t.Errorf("after the replay, %s = %q with expiration time %d, want %q and %d",
						k.name(), replayed.Dump, replayed.ExpireAt, k.Dump, k.ExpireAt)
				}
				delete(got, k.name())
			}
			for name := range got {
				t.Errorf("%s exists after the replay but did not exist in the release", name)
			}
		})
	}
}

func (k *recordedKey) name() string {
	return strconv.Itoa(k.Database) + ":" + strconv.Quote(string(k.Key))
}

// hasFieldExpiringBy reports whether the key is a hash with a field that expires by the given Unix
// time in milliseconds.
func (k *recordedKey) hasFieldExpiringBy(ms int64) bool {
	const hashWithExpiries = 24 // RDB type whose payload starts with the earliest expiry
	return k.Dump[0] == hashWithExpiries && int64(binary.LittleEndian.Uint64(k.Dump[1:])) <= ms
}

// loggedWrites returns the commands that are written to a partition's log.
func loggedWrites() (writes []*command.Spec) {
	for id := range types.Table().MaxID() + 1 {
		s := types.Table().ByID(uint16(id))
		if s.Flags&command.FlagWrite != 0 && s.Kind != command.KindEngine {
			writes = append(writes, s)
		}
	}
	return writes
}

// dumpKeys returns the keys of all databases, except those that expire around the end of the recording.
func dumpKeys(c *redis.Conn, endMs int64) (keys []recordedKey) {
	for db := range 16 {
		must(c.Do("SELECT", strconv.Itoa(db)))
		for _, e := range must(c.Do("KEYS", "*")).Elements {
			key := string(e.Bulk)
			k := recordedKey{Database: db, Key: []byte(key), ExpireAt: must(c.Do("PEXPIRETIME", key)).N}
			if k.ExpireAt == -1 || k.ExpireAt > endMs+5000 {
				k.Dump = bytes.Clone(must(c.Do("DUMP", key)).Bulk)
				keys = append(keys, k)
			}
		}
	}
	return keys
}

func recordReleasedLog(t *testing.T, path string) {
	dir := t.TempDir()
	address := "127.0.0.1:" + strconv.Itoa(testports.Take(t, 4))
	server := exec.Command(*recordLog, "--addr", address, "--admin-addr", "", "--data-dir", dir+"/data",
		"--partitions", "1", "--log-segment-bytes", "4194304", "--max-value-bytes", "65536",
		"--history", "0", "--log-level", "warn")
	server.Stderr = os.Stderr
	must(0, server.Start())
	defer server.Process.Kill()
	var r recorder
	suite.EventuallySucceeds(t, func() (err error) {
		if r.conn, err = (&redis.Server{Address: address, Timeout: waitLimit}).Dial(t.Context()); err == nil {
			_, err = r.conn.Do("FLUSHALL")
		}
		return err
	})
	r.log.Commands = []string{"flushall"}
	for _, file := range must(filepath.Glob("../../internal/types/*/testdata/conformance/*.txt")) {
		r.send("FLUSHDB")
		inRun := false
		for line := range strings.Lines(string(must(os.ReadFile(file)))) {
			line = strings.TrimSpace(line)
			// In a conformance file, the commands are between a "run" line and a "----" line.
			if inRun = line == "run" || (inRun && line != "----"); inRun {
				r.send(line)
			}
		}
	}
	r.send("FLUSHDB")
	for _, line := range moreWrites {
		r.send(line)
	}
	// The remaining writes take binary payloads, which must first be read from the server.
	payload := must(r.conn.Do("DUMP", "l")).Bulk
	r.sendArgs([]byte("RESTORE"), []byte("restored"), []byte("0"), payload)
	r.sendArgs([]byte("RESTORE-ASKING"), []byte("refused"), []byte("0"), payload)
	for cursor := "0"; ; {
		chunk := must(r.conn.Do("BF.SCANDUMP", "filter", cursor)).Elements
		if cursor = strconv.FormatInt(chunk[0].N, 10); cursor == "0" {
			break
		}
		r.sendArgs([]byte("BF.LOADCHUNK"), []byte("loaded"), []byte(cursor), chunk[1].Bulk)
	}
	r.log.EndMs = time.Now().UnixMilli()
	r.log.Keys = dumpKeys(r.conn, r.log.EndMs)
	must(0, server.Process.Kill()) // kill it, so that it does not write a snapshot
	_ = server.Wait()

	must(0, os.WriteFile(dir+"/recorded.json", must(json.Marshal(r.log)), 0o644))
	must(0, os.Remove(dir+"/data/OPERATOR"))
	must(0, os.MkdirAll(filepath.Dir(path), 0o755))
	file := must(os.Create(path))
	files := zip.NewWriter(file)
	must(0, files.AddFS(os.DirFS(dir)))
	must(0, files.Close())
	must(0, file.Close())
}

// A recorder sends writes to the released server.
type recorder struct {
	conn   *redis.Conn
	log    recordedLog
	writes int
}

// send parses an inline command and passes it to sendArgs.
func (r *recorder) send(line string) {
	parser := resp.Parser{Limits: resp.DefaultLimits()}
	args, _, err := parser.Next([]byte(line+"\r\n"), nil)
	if err == nil && len(args) > 0 {
		r.sendArgs(args...)
	}
}

// sendArgs sends a command and then copies its keys to database 15. Read-only commands are skipped.
func (r *recorder) sendArgs(args ...[]byte) {
	spec, err := types.Table().Resolve(args)
	if err != nil || spec.Kind == command.KindRead {
		return
	}
	// Wrap a blocking command in a transaction, where it does not block.
	if spec.Wait != nil {
		must(r.conn.Do("MULTI"))
	}
	r.conn.SendBytes(string(args[0]), args[1:]...)
	_, err = r.conn.AwaitReply()
	if spec.Wait != nil {
		_, _ = r.conn.Do("EXEC") // failing commands are part of the recording
	}
	if err == nil && !slices.Contains(r.log.Commands, spec.FullName()) {
		r.log.Commands = append(r.log.Commands, spec.FullName())
	}
	r.writes++
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		copyName := strconv.Itoa(r.writes) + " " + spec.FullName() + " " + string(keys.At(i))
		must(r.conn.Do("COPY", string(keys.At(i)), copyName, "DB", "15"))
	}
}
