//go:build container

package container

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the compose files that VegaDB ships, one for a single node and one for a
// three-node cluster, by running them as a user would.
//
// A check lists a shell command to run in a container, its expected exit code, and a substring of
// its expected output. container.client("") returns a go-redis client without a password, wantValue
// checks the result of GET, and must fails the test on an error.

// project is a compose file, run by Docker Compose.
type project struct {
	t       *testing.T
	command []string
}

// composeCommand returns the command that runs Docker Compose against the container engine.
func composeCommand(t *testing.T) []string {
	if !isPodman() {
		return []string{*enginePath, "compose"}
	}
	socket := filepath.Join(os.TempDir(), rand.Text()) // a path in t.TempDir can be too long
	// Serve Podman's Docker-compatible API. "--time 0" disables its idle timeout.
	service := exec.Command(*enginePath, "system", "service", "--time", "0", "unix://"+socket)
	must(t, service.Start())
	t.Cleanup(func() {
		service.Process.Signal(syscall.SIGTERM)
		service.Wait()
	})
	suite.EventuallySucceeds(t, func() error {
		_, err := os.Stat(socket)
		return err
	})
	return []string{"env", "DOCKER_HOST=unix://" + socket, *composePath}
}

// openProject prepares to run a compose file. It stops the given services from publishing ports,
// because the ports may be in use on the host. The project gets a unique name, so that the cleanup
// cannot remove the volumes of a real deployment.
func openProject(t *testing.T, file string, services ...string) project {
	override := "services:\n"
	for _, service := range services {
		override += "  " + service + ": {ports: !reset []}\n"
	}
	overrideFile := filepath.Join(t.TempDir(), "override.yaml")
	must(t, os.WriteFile(overrideFile, []byte(override), 0o600))
	p := project{t, append(composeCommand(t),
		"--project-name", strings.ToLower(rand.Text()), "--file", file, "--file", overrideFile)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("compose logs:\n%s", p.compose("logs"))
		}
		p.compose("down", "--volumes")
	})
	return p
}

func (p project) compose(args ...string) string {
	p.t.Helper()
	return mustExecute(p.t, slices.Concat(p.command, args)...)
}

// up runs the docker-compose command given in the file's header comment. While waiting, it triggers
// Podman's health checks (see container.health).
func (p project) up() {
	p.t.Helper()
	var output strings.Builder
	up := exec.CommandContext(p.t.Context(), p.command[0],
		slices.Concat(p.command[1:], []string{"up", "--detach", "--wait"})...)
	up.Stdout = &output
	up.Stderr = &output
	done := make(chan error, 1)
	go func() { done <- up.Run() }()
	suite.Eventually(p.t, "docker-compose up has exited", func() bool {
		if isPodman() {
			for id := range strings.FieldsSeq(engine(p.t, "ps", "--quiet", "--filter", "label=com.docker.compose.project")) {
				execute(p.t, *enginePath, "healthcheck", "run", id)
			}
		}
		return len(done) > 0
	})
	if err := <-done; err != nil {
		p.t.Fatalf("docker-compose up: %v\n%s", err, &output)
	}
}

func (p project) service(name string) container {
	return container{p.t, p.compose("ps", "--quiet", name)}
}

func TestCompose_OneNodeKeepsItsData(t *testing.T) {
	p := openProject(t, "../../packaging/compose.yaml", "vega")
	p.up()
	must(t, p.service("vega").client("").Set(t.Context(), "k", "v", 0).Err())
	p.compose("down")
	p.up()
	wantValue(t, p.service("vega").client(""), "k", "v")
}

func TestCompose_ThreeNodesSurviveTheLossOfOne(t *testing.T) {
	p := openProject(t, "../../packaging/compose-cluster.yaml", "vega1", "vega2", "vega3")
	p.up()
	p.service("vega1").wantChecks(check{"vega-client cluster status --wait --within 2m", 0, ""})
	must(t, p.service("vega1").client("").Set(t.Context(), "before", "v", 0).Err())
	// Kill the node that accepted the write. The other two must serve old data and accept new
	// writes.
	p.compose("kill", "vega1")
	survivor := p.service("vega2").client("")
	suite.EventuallySucceeds(t, func() error { return survivor.Set(t.Context(), "after", "v", 0).Err() })
	wantValue(t, survivor, "before", "v")

	// A node that starts without a majority cannot serve data, so both health checks must exit with
	// code 1.
	p.compose("down")
	p.compose("up", "--detach", "vega1")
	alone := p.service("vega1")
	suite.Eventually(t, "the node is listening", func() bool { return alone.shell("nc -z 127.0.0.1 6379").code == 0 })
	alone.wantChecks(check{"redis-cli -e get before", 1, ""}, check{"vega-server health", 1, "not ready"})

	p.up()
	// With all nodes running again, vega1 must return the write that it missed.
	wantValue(t, p.service("vega1").client(""), "after", "v")
}
