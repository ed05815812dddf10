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

// operator is the machine on which the guides' commands run by default.
const operator = "operator"

// app is the application's machine. It cannot reach the nodes' loopback addresses.
const app = "app"

// A world simulates, on one host, all of the machines that the operations guides mention. Each
// machine is a subdirectory of dir with its own /etc, /var and so on. Before a command from a guide
// runs, translate rewrites its paths and IP addresses to the simulated ones.
type world struct {
	t   testing.TB
	dir string
	bin string // directory of the fake programs
	// subnets maps the subnets in the guides to the ones that this test run uses.
	subnets *strings.Replacer
	netns   string // network namespace of app

	mu       sync.Mutex
	services map[string]*clustertest.Program // keyed by machine and unit; guarded by mu
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, dir: t.TempDir(), services: map[string]*clustertest.Program{}}
	w.bin = filepath.Join(w.dir, "bin")
	// Choose random subnets, so that concurrent test runs can all use the ports from the guides.
	n := 2 * rand.IntN(128)
	w.subnets = strings.NewReplacer("10.0.0.", fmt.Sprintf("198.19.%d.", n), "10.1.0.", fmt.Sprintf("198.19.%d.", n+1))
	w.connect()
	w.installFakes()
	w.serveSystemctl()
	for _, machine := range []string{operator, app, "db1", "db2", "db3", "db4", "other", "standby"} {
		w.create(machine)
	}
	t.Cleanup(w.stopAll)
	return w
}

// connect creates the network link between the nodes and app, and makes the name db.example resolve
// to the first three nodes on app.
func (w *world) connect() {
	w.netns = fmt.Sprintf("vo%x", os.Getpid())
	etcDir := filepath.Join("/etc/netns", w.netns) // "ip netns exec" mounts these files in /etc
	w.t.Cleanup(func() {
		clustertest.IP("link delete "+w.netns, "netns delete "+w.netns)
		os.RemoveAll(etcDir)
	})
	commands := []string{
		"netns add " + w.netns, "link add " + w.netns + " type veth peer name eth0 netns " + w.netns,
		"link set " + w.netns + " up", "-n " + w.netns + " link set lo up", "-n " + w.netns + " link set eth0 up",
		"-n " + w.netns + w.subnets.Replace(" address add 10.0.0.200/24 dev eth0"),
	}
	for _, address := range strings.Fields(w.subnets.Replace("10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.1.0.1 10.1.0.2")) {
		commands = append(commands, "address add "+address+"/24 dev "+w.netns)
	}
	w.must(clustertest.IP(commands...))
	w.must(os.MkdirAll(etcDir, 0o755))
	hosts := w.subnets.Replace("10.0.0.1 db.example\n10.0.0.2 db.example\n10.0.0.3 db.example\n")
	w.must(os.WriteFile(filepath.Join(etcDir, "hosts"), []byte(hosts), 0o644))
}

// root returns a machine's root directory.
func (w *world) root(machine string) string { return filepath.Join(w.dir, machine) }

// create creates the directory tree of a machine on which VegaDB is not installed yet.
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
	// machinePath matches the absolute paths that must be moved under a machine's root.
	machinePath = regexp.MustCompile(`(^|[\s'"=:>-])(/(?:etc|var|usr/local|backups)\b)`)
	// anyMachinePath matches such paths in any context, to catch the ones that machinePath
	// overlooks.
	anyMachinePath = regexp.MustCompile(`(^|\W)/(etc|var|usr/local|backups)\b`)
)

// translate replaces the addresses and paths used in the guides with the real ones for machine. If
// a path would still refer to the host's own files, translate fails the test and returns "".
func (w *world) translate(machine, text string) string {
	root := w.root(machine)
	text = machinePath.ReplaceAllString(w.subnets.Replace(text), "${1}"+root+"${2}")
	// Remove the paths that are already under w.dir. Any system path that remains was not
	// translated.
	if anyMachinePath.MatchString(regexp.MustCompile(regexp.QuoteMeta(w.dir)+`\S*`).ReplaceAllString(text, "")) {
		w.t.Errorf("not running this text, because it would use a real path on the host:\n%s", text)
		return ""
	}
	return text
}

// untranslate replaces the real addresses and paths in text with the ones used in the guides.
func (w *world) untranslate(text string) string {
	text = regexp.MustCompile(regexp.QuoteMeta(w.dir)+`/\w+`).ReplaceAllString(text, "")
	for _, net := range []string{"10.0.0.", "10.1.0."} {
		text = strings.ReplaceAll(text, w.subnets.Replace(net), net)
	}
	return text
}
