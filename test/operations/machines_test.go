//go:build operations

package operations

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/verify/clustertest"
)

// operator is the machine on which the page's commands run.
const operator = "operator"

// world is all machines of the page. Each one is a folder of dir.
type world struct {
	t    testing.TB
	dir  string
	bin  string // the stand-ins
	nets *strings.Replacer

	mu       sync.Mutex
	services map[string]*clustertest.Program // guarded by mu; by machine and unit
	ids      map[string]string               // the page's node ids, with the real ones
}

// pageIDs are the ids of db1, db2 … in the page.
var pageIDs = []string{"95920cc8", "b7a6dd08", "88247f71", "11ea281b"}

func newWorld(t testing.TB) *world {
	w := &world{t: t, dir: t.TempDir(), services: map[string]*clustertest.Program{}, ids: map[string]string{}}
	w.bin = filepath.Join(w.dir, "bin")
	// Networks of its own, so that two tests at the same time can use the page's ports.
	a, b := 1+rand.IntN(250), 2*rand.IntN(120)
	w.nets = strings.NewReplacer("10.0.0.", fmt.Sprintf("127.%d.%d.", a, b), "10.1.0.", fmt.Sprintf("127.%d.%d.", a, b+1))
	w.makeStandIns()
	w.serveSystemctl()
	for _, machine := range []string{operator, "db1", "db2", "db3", "db4", "other", "standby"} {
		w.install(machine)
	}
	t.Cleanup(w.stopAll)
	return w
}

// root returns the folder of a machine.
func (w *world) root(machine string) string { return filepath.Join(w.dir, machine) }

// install creates a machine with the programs.
func (w *world) install(machine string) {
	root := w.root(machine)
	for _, dir := range []string{"etc/vegadb", "etc/default", "etc/systemd/system", "var/lib", "usr/local/bin", "home"} {
		w.must(os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	w.must(os.Symlink(clustertest.Client(w.t), filepath.Join(root, "usr/local/bin/vega-client")))
	if machine != operator { // there, a stand-in ends servers that run in the foreground
		w.must(os.Symlink(clustertest.Server(w.t), filepath.Join(root, "usr/local/bin/vega-server")))
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

var (
	// machinePath finds absolute paths that belong to a machine.
	machinePath = regexp.MustCompile(`(^|[\s'"=:>-])(/(?:etc|var|usr/local|backups)\b)`)
	// missed finds paths that machinePath does not find.
	missed  = regexp.MustCompile(`(^|\W)/(etc|var|usr/local|backups)\b`)
	shortID = regexp.MustCompile(`\b(?:95920cc8|b7a6dd08|88247f71|8824|11ea281b|11ea)\b`)
)

// translate replaces addresses, paths and node ids of the page by real ones.
func (w *world) translate(machine, text string) string {
	root := w.root(machine)
	text = machinePath.ReplaceAllString(w.nets.Replace(text), "${1}"+root+"${2}")
	if missed.MatchString(regexp.MustCompile(regexp.QuoteMeta(w.dir)+`\S*`).ReplaceAllString(text, "")) {
		w.t.Errorf("a path of the machine that runs this test would be used, so nothing is run:\n%s", text)
		return ""
	}
	return shortID.ReplaceAllStringFunc(text, func(short string) string {
		for id, real := range w.ids {
			if strings.HasPrefix(id, short) {
				return real
			}
		}
		return short
	})
}

// untranslate replaces real addresses and paths in an output by those of the page.
func (w *world) untranslate(text string) string {
	text = regexp.MustCompile(regexp.QuoteMeta(w.dir)+`/\w+`).ReplaceAllString(text, "")
	for _, net := range []string{"10.0.0.", "10.1.0."} {
		text = strings.ReplaceAll(text, w.nets.Replace(net), net)
	}
	return text
}

// learnIDs reads the ids of new nodes.
func (w *world) learnIDs() {
	for i, id := range pageIDs {
		text, err := os.ReadFile(filepath.Join(w.dir, fmt.Sprint("db", i+1), "var/lib/vegadb/VEGA"))
		if m := regexp.MustCompile(`(?m)^node (\w{8})`).FindSubmatch(text); err == nil && m != nil && w.ids[id] == "" {
			w.ids[id] = string(m[1])
		}
	}
}
