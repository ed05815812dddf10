//go:build unix && (integration || long) && record

package formats

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/types"
)

// moreWrites lists writes that the conformance cases do not cover.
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

// The recording sends the conformance cases of all types, valid or not, followed by moreWrites. After
// each write it copies the affected keys to another database, so that the final data shows the
// result of every individual write.
func TestRecord_Commands(t *testing.T) {
	r := record(t, "commands")
	n := r.startNode(1, "--history", "0")
	w := writer{conn: dial(t, n.Addr)}
	w.send("FLUSHALL")
	for _, file := range must(filepath.Glob("../../internal/types/*/testdata/conformance/*.txt")) {
		w.send("FLUSHDB")
		inRun := false
		for line := range strings.Lines(string(must(os.ReadFile(file)))) {
			line = strings.TrimSpace(line)
			// In a conformance file, the commands are between a "run" line and a "----" line.
			if inRun = line == "run" || (inRun && line != "----"); inRun {
				w.send(line)
			}
		}
	}
	w.send("FLUSHDB")
	for _, line := range moreWrites {
		w.send(line)
	}
	// The remaining writes take binary payloads, which must first be read from the server.
	payload := must(w.conn.Do("DUMP", "l")).Bulk
	w.sendArgs([]byte("RESTORE"), []byte("restored"), []byte("0"), payload)
	w.sendArgs([]byte("RESTORE-ASKING"), []byte("refused"), []byte("0"), payload)
	for cursor := "0"; ; {
		chunk := must(w.conn.Do("BF.SCANDUMP", "filter", cursor)).Elements
		if cursor = strconv.FormatInt(chunk[0].N, 10); cursor == "0" {
			break
		}
		w.sendArgs([]byte("BF.LOADCHUNK"), []byte("loaded"), []byte(cursor), chunk[1].Bulk)
	}
	r.save(n, "recorded", contents{Commands: w.commands})
	n.Kill()
	r.keep(n, "data")
	r.pack()
}

// A writer sends writes to the release, and keeps a copy of each result.
type writer struct {
	conn     *redis.Conn
	commands []string // names of the commands that succeeded
	count    int
}

// send parses an inline command and passes it to sendArgs.
func (w *writer) send(line string) {
	parser := resp.Parser{Limits: resp.DefaultLimits()}
	args, _, err := parser.Next([]byte(line+"\r\n"), nil)
	if err == nil && len(args) > 0 {
		w.sendArgs(args...)
	}
}

// sendArgs sends a command and then copies its keys to database 15. Read-only commands are skipped.
func (w *writer) sendArgs(args ...[]byte) {
	spec, err := types.Table().Resolve(args)
	if err != nil || spec.Kind == command.KindRead {
		return
	}
	// Wrap a blocking command in a transaction, where it does not block.
	if spec.Wait != nil {
		must(w.conn.Do("MULTI"))
	}
	w.conn.SendBytes(string(args[0]), args[1:]...)
	_, err = w.conn.AwaitReply()
	if spec.Wait != nil {
		_, _ = w.conn.Do("EXEC") // failing commands are part of the recording
	}
	if err == nil && !slices.Contains(w.commands, spec.FullName()) {
		w.commands = append(w.commands, spec.FullName())
	}
	w.count++
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		copyName := strconv.Itoa(w.count) + " " + spec.FullName() + " " + string(keys.At(i))
		must(w.conn.Do("COPY", string(keys.At(i)), copyName, "DB", "15"))
	}
}
