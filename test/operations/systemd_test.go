//go:build operations

package operations

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file simulates just enough of systemd to run the unit files that the guides install. When a
// guide calls systemctl on a simulated machine (see world), a fake binary forwards the arguments to
// the test process over a Unix socket. The test process parses the unit and runs the service as its
// own child.

// A unit holds the settings of a systemd service that determine how its process is run.
type unit struct {
	command []string
	env     []string
	oneshot bool
	notify  bool
}

// loadUnit reads a unit installed on a machine as systemd would, including its drop-ins,
// environment files and credentials.
func (w *world) loadUnit(machine, name string) (*unit, error) {
	dropIns, err := filepath.Glob(filepath.Join(w.root(machine), "etc/systemd/system", name+".d", "*.conf"))
	if err != nil {
		return nil, err
	}
	u := &unit{}
	credentials := filepath.Join(w.root(machine), "credentials", name)
	if err := os.MkdirAll(credentials, 0o700); err != nil {
		return nil, err
	}
	var fileEnv []string // from EnvironmentFile, which overrides Environment
	installed := filepath.Join(w.root(machine), "etc/systemd/system", name)
	if _, err := os.Stat(installed); err != nil {
		installed = filepath.Join(w.root(machine), "usr/local/lib/systemd/system", name)
	}
	for _, file := range append([]string{installed}, dropIns...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		// In a unit file, %d stands for the credentials directory.
		for line := range strings.Lines(strings.ReplaceAll(w.translate(machine, string(text)), "%d", credentials)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			switch key {
			case "Type":
				u.oneshot = value == "oneshot"
				u.notify = value == "notify"
			case "ExecStart":
				u.command = strings.Fields(value)
			case "Environment":
				u.env = append(u.env, value)
			case "EnvironmentFile":
				// A leading "-" marks the file as optional.
				text, err := os.ReadFile(strings.TrimPrefix(value, "-"))
				if err != nil && !(errors.Is(err, fs.ErrNotExist) && value[0] == '-') {
					return nil, err
				}
				fileEnv = append(fileEnv, strings.Fields(string(text))...)
			case "LoadCredential":
				id, from, _ := strings.Cut(value, ":")
				content, err := os.ReadFile(from)
				if err != nil {
					return nil, fmt.Errorf("LoadCredential: %w", err)
				}
				if err := os.WriteFile(filepath.Join(credentials, id), content, 0o600); err != nil {
					return nil, err
				}
			}
		}
	}
	if len(u.command) == 0 {
		return nil, fmt.Errorf("%s has no ExecStart", name)
	}
	u.command[0] = filepath.Join(w.root(machine), "usr/local/bin", u.command[0])
	u.env = append(u.env, fileEnv...)
	if filepath.Base(u.command[0]) == "vega-server" {
		u.env = append(u.env, "VEGA_NAME="+machine) // the simulated machines share one host name
	}
	return u, nil
}

// systemctl implements the systemctl commands that the guides use, for a single unit.
func (w *world) systemctl(machine string, args []string) error {
	if len(args) == 1 && args[0] == "daemon-reload" {
		return nil // unit files are reread on every start
	}
	if len(args) == 3 && args[0] == "enable" && args[1] == "--now" {
		args = []string{"start", args[2]}
	}
	if len(args) != 2 {
		return fmt.Errorf("the fake systemctl does not support %s", strings.Join(args, " "))
	}
	name := args[1]
	// Timers never fire in this test, so only check that the service can be loaded.
	if timer, ok := strings.CutSuffix(name, ".timer"); ok {
		_, err := w.loadUnit(machine, timer+".service")
		return err
	}
	name = strings.TrimSuffix(name, ".service") + ".service"
	switch args[0] {
	case "start":
		return w.start(machine, name)
	case "stop":
		return w.stop(machine, name)
	case "restart":
		return errors.Join(w.stop(machine, name), w.start(machine, name))
	}
	return fmt.Errorf("the fake systemctl does not support %s", args[0])
}

// start starts a service unless it is already running. Like systemd, it waits for a Type=oneshot
// service to exit and for a Type=notify service to report that it is ready.
func (w *world) start(machine, name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.services[machine+" "+name]; p != nil && !p.Ended() {
		return nil
	}
	u, err := w.loadUnit(machine, name)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(w.root(machine), name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	// The "@" selects Linux's abstract socket namespace, so no file is created.
	socket := fmt.Sprintf("@vega-notify-%d-%s-%s", os.Getpid(), machine, name)
	notifications, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		return err
	}
	defer notifications.Close()
	if u.notify {
		u.env = append(u.env, "NOTIFY_SOCKET="+socket)
	}
	p, err := clustertest.StartProgram(u.command, u.env, log)
	if err != nil {
		return err
	}
	w.services[machine+" "+name] = p
	if u.oneshot {
		if err := p.Wait(); err != nil {
			return fmt.Errorf("%s: %w: see %s", name, err, log.Name())
		}
	}
	if u.notify {
		notifications.SetReadDeadline(time.Now().Add(time.Minute))
		if _, _, err := notifications.ReadFrom(make([]byte, 256)); err != nil {
			return fmt.Errorf("%s did not report that it is ready: %w: see %s", name, err, log.Name())
		}
	}
	return nil
}

// stop sends SIGTERM to a service, which must then exit cleanly.
func (w *world) stop(machine, name string) error {
	w.mu.Lock()
	p := w.services[machine+" "+name]
	w.mu.Unlock()
	if p == nil || p.Ended() {
		return nil
	}
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	if err := p.Wait(); err != nil {
		return fmt.Errorf("%s on %s did not stop cleanly: %w", name, machine, err)
	}
	return nil
}

// kill sends SIGKILL to a machine's server, to simulate a machine failure.
func (w *world) kill(machine string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.services[machine+" vega-server.service"]
	w.must(p.Signal(syscall.SIGKILL))
	p.Wait()
}

// stopAll kills all services. If the test has failed, it also logs the end of each service's log.
func (w *world) stopAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, p := range w.services {
		if w.t.Failed() {
			machine, unit, _ := strings.Cut(name, " ")
			log, _ := exec.Command("tail", "-n", "12", filepath.Join(w.root(machine), unit+".log")).Output()
			w.t.Logf("%s:\n%s", name, log)
		}
		if !p.Ended() {
			p.Signal(syscall.SIGKILL)
			p.Wait()
		}
	}
}

// A systemctlRequest is a request from the fake systemctl to the test process, which owns the
// services.
type systemctlRequest struct {
	Machine string
	Args    []string
}

func (w *world) socket() string { return filepath.Join(w.bin, "socket") }

// serveSystemctl serves requests from the fake systemctl until the test ends.
func (w *world) serveSystemctl() {
	ln, err := net.Listen("unix", w.socket())
	w.must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		var c systemctlRequest
		err := json.NewDecoder(r.Body).Decode(&c)
		if err == nil {
			err = w.systemctl(c.Machine, c.Args)
		}
		if err != nil {
			http.Error(rw, err.Error(), http.StatusInternalServerError)
		}
	})}
	go server.Serve(ln)
	w.t.Cleanup(func() { server.Close() })
}
