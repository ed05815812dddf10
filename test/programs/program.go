package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/test/programs/golang"
)

// goProgram is the first argument that makes this binary run one of the Go programs.
const goProgram = "go-program"

// subscribers lists the programs that subscribe to channels. They are also run through a router.
const subscribers = "bee-queue bull celery-tasks centrifuge django-channels go-redis graphql-subscriptions iovalkey " +
	"node-redis redis-py redis-rb socketio-adapter"

// A program is a script or Go function that exercises one library, together with its result on each
// server.
type program struct {
	Name    string
	Version string
	Checks  string
	Results []result
	command []string
}

// A result is the outcome of running a program on one server.
type result struct {
	Server  string
	Pass    bool
	Seconds float64
	Output  string
}

// findPrograms returns the named programs, or all programs if names is empty, sorted by name.
func findPrograms(tools string, names []string) ([]program, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	programs, err := findScripts(tools)
	if err != nil {
		return nil, err
	}
	for name, p := range golang.Programs {
		programs = append(programs, program{
			Name:    name,
			Version: golang.Version(p.Module),
			Checks:  p.Checks,
			command: []string{self, goProgram, name},
		})
	}
	for _, name := range names {
		if !slices.ContainsFunc(programs, func(p program) bool { return p.Name == name }) {
			return nil, fmt.Errorf("unknown program %q", name)
		}
	}
	programs = slices.DeleteFunc(programs, func(p program) bool {
		return len(names) > 0 && !slices.Contains(names, p.Name)
	})
	slices.SortFunc(programs, func(a, b program) int { return strings.Compare(a.Name, b.Name) })
	return programs, nil
}

// interpreters maps each script directory to the command that runs its scripts. Scripts are run
// from their copies in tools, because Node.js looks for libraries next to the script.
func interpreters(tools string) map[string][]string {
	commands := map[string][]string{"c": {"sh", filepath.Join(tools, "c/run.sh")}, "shell": {"sh"}}
	for _, name := range []string{"node", "php", "python", "ruby"} {
		commands[name] = []string{filepath.Join(tools, "tools/bin", name)}
	}
	return commands
}

// script returns the command that runs a file such as node/bullmq.mjs.
func (o options) script(file string) []string {
	return append(interpreters(o.toolsDir)[filepath.Dir(file)], filepath.Join(o.toolsDir, file))
}

// firstLine matches the comment that starts every script, as in "// bullmq: jobs with retries". It
// captures the library's name and the description of what the script checks.
var firstLine = regexp.MustCompile(`^(?:<\?php )?(?://|#) (\S+): (.+)\n`)

// findScripts returns a program for each script in the language directories.
func findScripts(tools string) ([]program, error) {
	var programs []program
	for dir, interpreter := range interpreters(tools) {
		pins, err := os.ReadFile(versionsFile(dir))
		if err != nil {
			return nil, err
		}
		files, err := filepath.Glob(dir + "/*.*")
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			first := firstLine.FindSubmatch(text)
			if first == nil {
				continue // not a program
			}
			library := string(first[1])
			// Find the line that pins the library, such as "bullmq": "5.1.0" or celery==5.4.0. The
			// optional digit and colon skip the epoch of a Debian version.
			version := regexp.MustCompile(`(?m)^\W*` + regexp.QuoteMeta(library) +
				`["=: ]+(?:\d:)?([0-9.]*[0-9])`).FindSubmatch(pins)
			if version == nil {
				return nil, fmt.Errorf("%s: no version of %s is pinned in %s", file, library, versionsFile(dir))
			}
			name := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
			programs = append(programs, program{
				Name: name, Version: string(version[1]), Checks: string(first[2]),
				command: slices.Concat(interpreter, []string{filepath.Join(tools, file)}),
			})
		}
	}
	return programs, nil
}

// versionsFile returns the file that pins the library versions for a script directory. The lookup
// is per directory because two languages may have libraries with the same name.
func versionsFile(dir string) string {
	if dir == "node" {
		return "node/package.json"
	}
	return "install.sh"
}

// runOn runs the program on a server and then flushes the server. If o.kill is set and the server
// is a cluster, its leader is killed during the run and restarted afterward. Programs whose names
// end in "-cluster" connect to the Redis Cluster port.
func (p *program) runOn(ctx context.Context, s *server, o options) (r result, err error) {
	restart := func() error { return nil }
	if o.kill && s.cluster != nil {
		if restart, err = s.killLeader(ctx); err != nil {
			return r, err
		}
	}
	addr := cmp.Or(s.router, s.addr)
	if strings.HasSuffix(p.Name, "-cluster") {
		addr = s.redisCluster
	}
	r, err = p.run(ctx, addr, o)
	r.Server = s.name
	return r, errors.Join(err, restart(), s.client.FlushAll(ctx).Err())
}

// run runs the program against the server at addr. The program passes if it exits successfully and
// its output ends with "PASS". The error is non-nil only if the program could not be run.
func (p *program) run(ctx context.Context, addr string, o options) (result, error) {
	dir, err := os.MkdirTemp("", "vegadb-program-")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	log := filepath.Join(dir, "output")
	start := time.Now()
	cmd, err := startClient(o, addr, log, p.command)
	if err != nil {
		return result{}, fmt.Errorf("%w (run install.sh to install the programs' dependencies)", err)
	}
	stop := context.AfterFunc(ctx, func() { killGroup(cmd) })
	err = cmd.Wait()
	stop()
	killGroup(cmd)
	text, readErr := os.ReadFile(log)
	if readErr != nil {
		return result{}, readErr
	}
	r := result{Seconds: time.Since(start).Seconds(), Output: string(text)}
	r.Pass = err == nil && strings.HasSuffix(strings.TrimSpace(r.Output), "PASS")
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		r.Output += fmt.Sprintf("FAIL: did not finish within %v\n", o.timeout)
	}
	return r, nil
}

// startClient starts a command that connects to the server at addr. The command runs in the
// directory of its log file and in a new process group, which the caller must kill with killGroup.
func startClient(o options, addr, log string, command []string) (*exec.Cmd, error) {
	// Write to a file rather than a pipe. With a pipe, Wait would block until every worker started
	// by the program had closed it.
	output, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = filepath.Dir(log)
	cmd.Stdout = output
	cmd.Stderr = output
	host, port, _ := net.SplitHostPort(addr)
	cmd.Env = append(os.Environ(), "REDIS_HOST="+host, "REDIS_PORT="+port, "REDIS_URL=redis://"+addr,
		"PATH="+filepath.Join(o.toolsDir, "tools/bin")+":"+os.Getenv("PATH"),
		"GEM_PATH="+filepath.Join(o.toolsDir, "debian/usr/share/rubygems-integration/all"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd, cmd.Start()
}

// killGroup kills a client and any workers that it has started.
func killGroup(cmd *exec.Cmd) { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

// failureReason returns the first line of output that starts with "FAIL", or else the last line.
func (r result) failureReason() string {
	lines := strings.Split(strings.TrimSpace(r.Output), "\n")
	for _, line := range lines {
		if strings.HasPrefix(line, "FAIL") {
			return line
		}
	}
	return lines[len(lines)-1]
}
