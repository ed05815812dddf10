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

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// operator is the machine on which the page's commands run.
const operator = "operator"

// app is the machine of an application. It cannot reach the loopback addresses of the nodes.
const app = "app"

// world is all machines of the page. Each one is a folder of dir.
type world struct {
	t     testing.TB
	dir   string
	bin   string // the stand-ins
	nets  *strings.Replacer
	space string // the network namespace of app

	mu       sync.Mutex
	services map[string]*clustertest.Program // guarded by mu; by machine and unit
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, dir: t.TempDir(), services: map[string]*clustertest.Program{}}
	w.bin = filepath.Join(w.dir, "bin")
	// Networks of its own, so that two tests at the same time can use the page's ports.
	n := 2 * rand.IntN(128)
	w.nets = strings.NewReplacer("10.0.0.", fmt.Sprintf("198.19.%d.", n), "10.1.0.", fmt.Sprintf("198.19.%d.", n+1))
	w.connect()
	w.makeStandIns()
	w.serveSystemctl()
	for _, machine := range []string{operator, app, "db1", "db2", "db3", "db4", "other", "standby"} {
		w.create(machine)
	}
	t.Cleanup(w.stopAll)
	return w
}

// connect creates the link between the nodes and app, and lets app find the first nodes by the name db.example.
func (w *world) connect() {
	w.space = fmt.Sprintf("vo%x", os.Getpid())
	names := filepath.Join("/etc/netns", w.space) // `ip netns exec` shows its files in /etc
	w.t.Cleanup(func() {
		clustertest.IP("link delete "+w.space, "netns delete "+w.space)
		os.RemoveAll(names)
	})
	commands := []string{
		"netns add " + w.space, "link add " + w.space + " type veth peer name eth0 netns " + w.space,
		"link set " + w.space + " up", "-n " + w.space + " link set lo up", "-n " + w.space + " link set eth0 up",
		"-n " + w.space + w.nets.Replace(" address add 10.0.0.200/24 dev eth0"),
	}
	for _, address := range strings.Fields(w.nets.Replace("10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.1.0.1 10.1.0.2")) {
		commands = append(commands, "address add "+address+"/24 dev "+w.space)
	}
	w.must(clustertest.IP(commands...))
	w.must(os.MkdirAll(names, 0o755))
	hosts := w.nets.Replace("10.0.0.1 db.example\n10.0.0.2 db.example\n10.0.0.3 db.example\n")
	w.must(os.WriteFile(filepath.Join(names, "hosts"), []byte(hosts), 0o644))
}

// root returns the folder of a machine.
func (w *world) root(machine string) string { return filepath.Join(w.dir, machine) }

// create creates a machine without VegaDB.
func (w *world) create(machine string) {
	root := w.root(machine)
	for _, dir := range []string{"etc/vegadb", "etc/default", "etc/systemd/system", "var/lib", "usr/local/bin", "home"} {
		w.must(os.MkdirAll(filepath.Join(root, dir), 0o755))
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
	missed = regexp.MustCompile(`(^|\W)/(etc|var|usr/local|backups)\b`)
)

// translate replaces addresses and paths of the page by real ones.
func (w *world) translate(machine, text string) string {
	root := w.root(machine)
	text = machinePath.ReplaceAllString(w.nets.Replace(text), "${1}"+root+"${2}")
	if missed.MatchString(regexp.MustCompile(regexp.QuoteMeta(w.dir)+`\S*`).ReplaceAllString(text, "")) {
		w.t.Errorf("a path of the machine that runs this test would be used, so nothing is run:\n%s", text)
		return ""
	}
	return text
}

// untranslate replaces real addresses and paths in an output by those of the page.
func (w *world) untranslate(text string) string {
	text = regexp.MustCompile(regexp.QuoteMeta(w.dir)+`/\w+`).ReplaceAllString(text, "")
	for _, net := range []string{"10.0.0.", "10.1.0."} {
		text = strings.ReplaceAll(text, w.nets.Replace(net), net)
	}
	return text
}
