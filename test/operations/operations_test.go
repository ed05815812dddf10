//go:build operations

package operations

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/markdown"
)

// waitLimit is the timeout for each command. It is reached only if the test fails.
const waitLimit = 5 * time.Minute

// TestMain acts as a fake program if the binary was invoked under the name of one (see
// fakePrograms). Otherwise it runs the tests.
func TestMain(m *testing.M) {
	if fake := fakePrograms[filepath.Base(os.Args[0])]; fake != nil {
		if err := fake(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(clustertest.Main(m))
}

// A step performs the setup and checks around a section's code blocks, covering what the guide
// describes only in prose.
type step struct {
	on     string // machine to run the commands on; defaults to operator
	before func(*player)
	after  func(*player)
}

// steps maps section headings to their steps. Sections without a step run on the operator's
// machine.
var steps = map[string]step{
	"Install": {before: func(p *player) {
		p.clone()
		p.sh(operator, `printf 'VEGA_ADDR=%s:8342\nVEGA_ADMIN_ADDR=\n' $OPS_ADDRESS > /etc/default/vega-server`)
	}, after: func(p *player) {
		p.sh(operator, "until vega-client --addr $OPS_ADDRESS:8342 set installed yes; do sleep 0.1; done")
		p.sh(operator, "systemctl stop vega-server && rm -r /var/lib/vegadb")
	}},
	"Start and stop": {before: func(p *player) {
		p.copy("packaging/vega-server.toml", "../etc/vegadb/vega-server.toml", func(text string) string { return p.w.translate(operator, text) })
	}},
	"Set up users and TLS": {after: func(p *player) {
		p.sh(operator, "cp shop.password shop.first && cp ops.password ops.first")
	}},
	"Start a cluster": {before: func(p *player) {
		// Only addresses are replaced here, because each node has its own paths.
		p.copy("packaging/vega-server-cluster.conf", "vega-server-cluster.conf", p.w.subnets.Replace)
	}},
	"Connect applications": {on: app, before: func(p *player) {
		p.sh(operator, p.loginToCluster())
		p.sh(operator, "until vega-client cluster status --wait; do sleep 0.1; done")
		p.sh(operator, "scp certs/ca.crt shop.password app:")
	}, after: (*player).connectAfterFailovers},
	"Check the status": {before: func(p *player) {
		p.sh(operator, "vega-client config get maxmemory | grep 4294967296")
		p.sh(operator, "vega-client cluster status --wait && seq 2000 | vega-client load - --format lines --prefix key-")
	}},
	"Remove a node": {before: func(p *player) {
		p.addNode("4")
		p.sh(operator, "until vega-client cluster status | grep -q '4 nodes, 4 partitions'; do sleep 0.1; done")
	}, after: func(p *player) {
		p.w.must(p.w.stop("db4", "vega-server.service"))
	}},
	"Replace a dead node": {before: func(p *player) { p.w.kill("db3") }},
	"Recover from the last copy": {
		on: "db2",
		before: func(p *player) {
			p.w.must(p.w.stop("db2", "vega-server.service"))
			// Work on copies, because the other nodes must keep running.
			p.sh("db2", "cp -rL /var/lib/vegadb db4 && cp -r db4 db5")
		},
		after: func(p *player) { p.startAndWait("db2", "10.0.0.2") },
	},
	"Cluster settings and users": {after: func(p *player) {
		p.sh(operator, "vega-client cluster settings replicas 3 && vega-client cluster status --wait")
	}},
	"Rotate a password": {
		// Authentication takes twice as long while a user has two password hashes, which matters on
		// a busy machine.
		before: func(p *player) { p.sh(operator, "export VEGA_TIMEOUT=1m") },
		after:  func(p *player) { p.checkNewPassword("shop") },
	},
	"Replace a lost password": {
		before: func(p *player) { p.sh(operator, "rm ops.password") },
		after:  func(p *player) { p.checkNewPassword("ops") },
	},
	"Monitoring": {after: (*player).scrape},
	"Nightly backups": {after: func(p *player) {
		p.sh(operator, "vega-client backup verify /var/backups/vegadb/*Z && grep vegadb_backup_last_success /var/lib/prometheus/node-exporter/vegadb-backup.prom")
	}},
	"Restore":          {before: func(p *player) { p.startSingleNode("other", "10.1.0.1") }},
	"Set up a standby": {before: func(p *player) { p.startSingleNode("standby", "10.1.0.2") }},
	"After the loss of a site": {before: func(p *player) { p.w.kill("standby") }, after: func(p *player) {
		for _, log := range []string{"follow.log", "back.log"} {
			p.sh(operator, "timeout 30 sh -c 'until grep -q promoted "+log+"; do sleep 0.1; done' || { tail "+log+"; false; }")
		}
		p.sh(operator, "test $(vega-client exists key-1 key-2000 city | tr -dc 0-9) = 2")
	}},
	"Check and repair": {
		on:     "db1",
		before: func(p *player) { p.w.must(p.w.stop("db1", "vega-server.service")) },
		after:  func(p *player) { p.startAndWait("db1", "10.0.0.1") },
	},
	"Undo a change to one key": {before: func(p *player) { p.sh(operator, "vega-client set price 10") }},
	"Restore after losing every node": {before: (*player).loseEveryNode, after: func(p *player) {
		p.sh(operator, "test $(vega-client exists key-1 key-2000 last | tr -dc 0-9) = 3")
		p.sh(operator, "vega-client cluster users | grep by-command")
	}},
}

// A player runs the commands from the guides on a set of simulated machines, and compares their
// output with the output that the guides print.
type player struct {
	t      *testing.T
	w      *world
	blocks []markdown.Block
}

func newPlayer(t *testing.T) *player {
	p := &player{t: t, blocks: readGuides(t)}
	p.w = newWorld(t)
	realMake, err := exec.LookPath("make")
	p.w.must(err)
	t.Setenv("OPS_MAKE", realMake)
	t.Setenv("OPS_ADDRESS", fmt.Sprintf("127.%d.%d.100", 1+rand.IntN(250), rand.IntN(250)))
	return p
}

// The test runs every shell block of the operations guides, section by section, against one
// cluster. Each section is surrounded by the before and after functions of its step.
func TestPage_CommandsWorkAsPrinted(t *testing.T) {
	p := newPlayer(t)
	done := map[string]bool{}
	heading := ""
	finish := func() {
		if after := steps[heading].after; after != nil {
			after(p)
		}
	}
	for _, b := range p.blocks {
		if !hasCommands(b) {
			continue
		}
		if b.Heading != heading {
			finish()
			heading = b.Heading
			if before := steps[heading].before; before != nil {
				before(p)
			}
			done[heading] = true
		}
		begin := time.Now()
		for _, c := range b.Commands() {
			p.play(cmp.Or(steps[heading].on, operator), &b, c)
		}
		t.Logf("%s, line %d: %s", heading, b.Line, time.Since(begin).Round(10*time.Millisecond))
	}
	finish()
	for heading := range steps {
		if !done[heading] {
			t.Errorf("steps has an entry for %q, but no section with that heading contains commands", heading)
		}
	}
}

// play runs a command and compares its output with the page. "cluster status" is retried until it
// matches, because the cluster needs some time to notice a change.
func (p *player) play(machine string, b *markdown.Block, c markdown.Command) {
	p.t.Helper()
	want := masked(strings.Join(c.Output, "\n"))
	// If the page shows an error message, the command is expected to fail.
	wantErr := len(c.Output) > 0 &&
		(strings.HasPrefix(c.Output[0], "vega-client: ") || strings.HasPrefix(c.Output[0], "(error) "))
	ctx, cancel := context.WithTimeout(p.t.Context(), waitLimit)
	defer cancel()
	err := clustertest.Poll(ctx, func() error {
		output, err := p.run(machine, c.Text)
		// Wrapping an error in Stop ends the polling, so the command is not run again.
		if wantErr != (err != nil) {
			return clustertest.Stop(fmt.Errorf("%v\n%s", err, output))
		}
		if got := masked(output); c.Compared && !matches(got, want) {
			err := fmt.Errorf("output:\n%s\nafter masking:\n%s\nwant, according to the page:\n%s",
				output, strings.Join(got, "\n"), strings.Join(want, "\n"))
			if strings.HasSuffix(c.Text, "cluster status") {
				return err
			}
			return clustertest.Stop(err)
		}
		return nil
	})
	if err != nil {
		p.t.Errorf("%s, line %d: the command does not work as printed: %s\n%v", b.Heading, b.Line, c.Text, err)
		// A block without output failed outright, and later sections may depend on it.
		if !c.Compared {
			p.t.FailNow()
		}
	}
}

// run runs a command in a shell on the given machine. Exported variables carry over to later
// commands.
func (p *player) run(machine, text string) (string, error) {
	home := filepath.Join(p.w.root(machine), "home")
	text = p.w.translate(machine, text)
	ctx, cancel := context.WithTimeout(p.t.Context(), waitLimit)
	defer cancel()
	shell := []string{"sh", "-c", "[ ! -e .variables ] || . ./.variables\nset -e\n" + text + "\nexport -p > .variables"}
	if machine == app {
		shell = append([]string{"ip", "netns", "exec", p.w.netns}, shell...)
	}
	cmd := exec.CommandContext(ctx, shell[0], shell[1:]...)
	cmd.Dir = home
	cmd.Env = environment(p.w.dir, p.w.bin, machine)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// Kill the whole process group, so that the shell's children exit too.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	output, err := onTerminal(cmd)
	if ctx.Err() != nil {
		err = fmt.Errorf("the command did not finish within %s: %w", waitLimit, err)
	}
	return p.w.untranslate(output), err
}

// sh runs a shell script for a step and fails the test on error.
func (p *player) sh(machine, text string) {
	p.t.Helper()
	if output, err := p.run(machine, text); err != nil {
		p.t.Fatalf("the script failed: %s\n%v\n%s", text, err, output)
	}
}

// startAndWait starts a stopped node and waits until it serves requests. Until then it replies with
// LOADING, which could fail the guide's next command.
func (p *player) startAndWait(machine, address string) {
	p.t.Helper()
	p.w.must(p.w.start(machine, "vega-server.service"))
	p.sh(operator, "until vega-client --addr "+address+":8342 dbsize; do sleep 0.1; done")
	p.sh(operator, "vega-client cluster status --wait")
}

// find returns the first code block in the given language under a heading.
func (p *player) find(heading, language string) *markdown.Block {
	for i, b := range p.blocks {
		if b.Heading == heading && b.Language == language {
			return &p.blocks[i]
		}
	}
	p.t.Fatalf("the guides have no %s block in %q", language, heading)
	return nil
}

// copy copies a file from the repository to the operator's home directory, passing its contents
// through change.
func (p *player) copy(from, to string, change func(string) string) {
	text, err := os.ReadFile(filepath.Join("../..", from))
	p.w.must(err)
	p.w.must(os.WriteFile(filepath.Join(p.w.root(operator), "home", to), []byte(change(string(text))), 0o600))
}

// clone makes the operator's home look like a clone of the repository after `make build`.
func (p *player) clone() {
	repository, err := filepath.Abs("../..")
	p.w.must(err)
	for name, target := range map[string]string{
		"Makefile":    filepath.Join(repository, "Makefile"),
		"packaging":   filepath.Join(repository, "packaging"),
		"vega-server": clustertest.Server(p.t),
		"vega-client": clustertest.Client(p.t),
		"vega-router": clustertest.Router(p.t),
	} {
		p.link(name, target)
	}
}

// link creates or replaces a symbolic link in the operator's home.
func (p *player) link(name, target string) {
	path := filepath.Join(p.w.root(operator), "home", name)
	p.w.must(os.RemoveAll(path))
	p.w.must(os.Symlink(target, path))
}

// loseEveryNode destroys the cluster once its archive has a last key and a user that is not in the
// users file. It then starts an empty cluster on the same machines.
func (p *player) loseEveryNode() {
	p.sh(operator, "vega-client acl setuser by-command off && vega-client set last yes")
	p.sh(operator, `other="vega-client --addr 10.1.0.1:8342"
until $other restore /backups/archive --into-other-cluster --overwrite --replace-users &&
	$other get last | grep yes && $other acl users | grep by-command; do sleep 0.1; done`)
	for _, machine := range []string{"db1", "db2", "db3"} {
		p.w.kill(machine)
		p.sh(machine, "find /var/lib/vegadb/ -mindepth 1 -delete")
	}
	p.sh(operator, strings.Join(p.find("Start a cluster", "sh").Lines, "\n"))
}

// checkNewPassword checks that a user's new password works and the original one is permanently
// invalid. It checks immediately, after restarting each node, after another edit of the users file,
// and after ACL LOAD.
func (p *player) checkNewPassword(user string) {
	check := func() {
		p.sh(operator, "until vega-client cluster status --wait; do sleep 0.1; done")
		for n := 1; n <= 3; n++ {
			login := fmt.Sprintf("VEGA_USER=%s VEGA_ADDR=10.0.0.%d:8342 VEGA_PASSWORD_FILE=", user, n)
			p.sh(operator, "until "+login+user+".password vega-client ping; do sleep 0.1; done")
			p.sh(operator, login+user+".first vega-client ping 2>&1 | grep -i 'wrong.*password'")
		}
	}
	check()
	// Add a disabled user as an unrelated edit. Loading the edited file must not bring back the old
	// password.
	p.sh(operator, "echo 'user after-"+user+" off' >> users.acl")
	for n := 1; n <= 3; n++ {
		p.sh(operator, fmt.Sprintf("ssh db%d systemctl restart vega-server", n))
		check()
		// The remaining nodes restart with both the guide's change and this edit.
		if n == 1 {
			p.sh(operator, "for n in 1 2 3; do scp users.acl db$n:/etc/vegadb/; done")
		}
	}
	p.sh(operator, "vega-client cluster users | grep after-"+user+" && ssh db1 systemctl restart vega-server")
	check()
	p.sh(operator, "vega-client acl load")
	check()
}

// loginToCluster returns the guide's command that exports the environment variables for
// vega-client.
func (p *player) loginToCluster() string {
	return p.find("Check the status", "console").Commands()[0].Text
}

// connectAfterFailovers kills each node in turn, which includes the leader. After each kill, the
// guide's commands for applications must work as printed. Commands that connect to db.example must
// also work against each surviving node directly.
func (p *player) connectAfterFailovers() {
	b := p.find("Connect applications", "console")
	for dead := 1; dead <= 3; dead++ {
		machine := fmt.Sprint("db", dead)
		p.w.kill(machine)
		p.sh(operator, "until vega-client set elected yes; do sleep 0.1; done")
		for _, c := range b.Commands() {
			p.play(app, b, c)
			for n := 1; n <= 3; n++ {
				if n != dead && strings.Contains(c.Text, "db.example") {
					text := strings.ReplaceAll(c.Text, "db.example", fmt.Sprint("10.0.0.", n))
					p.play(app, b, markdown.Command{Text: text, Output: c.Output, Compared: true})
				}
			}
		}
		p.w.must(p.w.start(machine, "vega-server.service"))
		p.sh(operator, "vega-client cluster status --wait")
	}
}

// addNode starts another node, using the same commands that started the first three.
func (p *player) addNode(n string) {
	script := strings.Join(p.find("Start a cluster", "sh").Lines, "\n")
	// Skip the script's first line, which creates the certificates of the first three nodes.
	i := strings.Index(script, "\n")
	loop := strings.Replace(script[i:], "for n in 1 2 3;", "for n in "+n+";", 1)
	p.sh(operator, fmt.Sprintf("vega-server certs certs db%s=db.example,db%[1]s.example,10.0.0.%[1]s%s", n, loop))
	p.sh(operator, "until vega-client cluster nodes | grep -q 10.0.0."+n+"; do sleep 0.1; done; vega-client cluster status --wait")
}

// startSingleNode starts a separate single node that uses the cluster's users and CA.
func (p *player) startSingleNode(machine, address string) {
	p.sh(operator, fmt.Sprintf(`vega-server certs certs %s=%s
ssh %[1]s mkdir -p /etc/systemd/system/vega-server.service.d
scp /usr/local/bin/vega-server %[1]s:/usr/local/bin/
scp /usr/local/lib/systemd/system/vega-server.service %[1]s:/etc/systemd/system/
scp certs/%[1]s/* users.acl %[1]s:/etc/vegadb/
sed 's/10.0.0.2/%[2]s/; /VEGA_JOIN/d' vega-server-cluster.conf | ssh %[1]s 'cat > /etc/systemd/system/vega-server.service.d/cluster.conf'
ssh %[1]s systemctl start vega-server
until vega-client --addr %[2]s:8342 ping; do sleep 0.1; done`, machine, address))
}
