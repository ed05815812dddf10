package kubernetes

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	core "k8s.io/api/core/v1"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A network stands in for a Kubernetes cluster. It is a Linux bridge with one network namespace per
// pod, and it simulates DNS with hosts files. The test process also has an address on the bridge,
// so that it can call the pods' probes.
type network struct {
	t      *testing.T
	dir    string // holds volumes and logs
	bridge string
	subnet string
	// lastHost is the last byte of the most recently assigned address. A recreated pod always gets
	// a new address.
	lastHost int
	pods     []*pod
}

// A pod simulates a Kubernetes pod with a single container. The container is an ordinary process
// that runs in the pod's network namespace, and its volumes are local directories.
type pod struct {
	net     *network
	name    string
	spec    core.PodSpec
	address string // empty while the pod is not running
	program *clustertest.Program
}

func newNetwork(t *testing.T) *network {
	if os.Geteuid() != 0 {
		t.Fatal("this test must run as root to create network namespaces")
	}
	n := &network{t: t, dir: t.TempDir(), bridge: fmt.Sprintf("vk%x", os.Getpid()), subnet: fmt.Sprintf("198.19.%d.", rand.IntN(256)), lastHost: 10}
	n.must(clustertest.IP("link add "+n.bridge+" type bridge", "address add "+n.subnet+"1/24 dev "+n.bridge, "link set "+n.bridge+" up"))
	t.Cleanup(func() { clustertest.IP("link delete " + n.bridge) })
	return n
}

func (n *network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// add creates the network namespace for a pod. It does not start the pod.
func (n *network) add(name string, spec core.PodSpec) *pod {
	p := &pod{net: n, name: name, spec: spec}
	// Connect the pod with a virtual Ethernet pair. One end is the pod's eth0, and the other, named
	// outside, is attached to the bridge.
	outside := fmt.Sprintf("%s%d", n.bridge, len(n.pods))
	n.must(clustertest.IP("netns add "+p.netns(), "link add "+outside+" type veth peer name eth0 netns "+p.netns(),
		"link set "+outside+" master "+n.bridge+" up", "-n "+p.netns()+" link set lo up",
		"-n "+p.netns()+" link set eth0 up"))
	n.must(os.MkdirAll(filepath.Dir(p.hosts()), 0o755))
	n.must(os.WriteFile(p.hosts(), nil, 0o644))
	n.t.Cleanup(func() {
		if p.program != nil && !p.program.Ended() {
			p.program.Signal(syscall.SIGKILL)
			p.program.Wait()
		}
		clustertest.IP("netns delete " + p.netns())
		os.RemoveAll(filepath.Dir(p.hosts()))
		if n.t.Failed() {
			log, _ := exec.Command("tail", "-n", "8", p.log()).Output()
			n.t.Logf("%s:\n%s", p.name, log)
		}
	})
	n.pods = append(n.pods, p)
	return p
}

func (p *pod) netns() string { return p.net.bridge + "-" + p.name }
func (p *pod) log() string   { return filepath.Join(p.net.dir, p.name+".log") }

// hosts returns the path of the file that "ip netns exec" mounts as /etc/hosts.
func (p *pod) hosts() string { return filepath.Join("/etc/netns", p.netns(), "hosts") }

// updateDNS simulates the cluster's DNS. It updates every hosts file with the name of each running
// server pod, and maps "vega", the name of the client Service, to all of their addresses.
func (n *network) updateDNS() {
	text := "127.0.0.1 localhost\n"
	for _, p := range n.pods {
		if p.address != "" && strings.HasPrefix(p.name, "vega-") && p.spec.Containers[0].Name == "vega-server" {
			text += fmt.Sprintf("%s %s.vega-nodes.%s.svc vega\n", p.address, p.name, namespace)
		}
	}
	for _, p := range n.pods {
		// Overwrite the file in place, so that running processes see the change.
		n.must(os.WriteFile(p.hosts(), []byte(text), 0o644))
	}
}

// start assigns the pod a new address and starts its process.
func (p *pod) start() {
	p.net.t.Helper()
	p.net.lastHost++
	p.address = fmt.Sprint(p.net.subnet, p.net.lastHost)
	p.net.must(clustertest.IP("-n "+p.netns()+" address flush dev eth0",
		"-n "+p.netns()+" address add "+p.address+"/24 dev eth0"))
	p.net.updateDNS()
	c := p.spec.Containers[0]
	log, err := os.OpenFile(p.log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	p.net.must(err)
	defer log.Close()
	p.program, err = clustertest.StartProgram(p.containerCommand(slices.Concat(c.Command, c.Args)), nil, log)
	p.net.must(err)
}

// containerCommand wraps a command so that it runs in the container, as kubectl exec would. It
// expands $(NAME) references and mount paths in the arguments, and substitutes the binaries that
// the test has built. The command sees only the container's environment variables.
func (p *pod) containerCommand(command []string) []string {
	variables := map[string]string{"POD": p.name, "NAMESPACE": namespace}
	expand := func(text string) string {
		return regexp.MustCompile(`\$\((\w+)\)`).ReplaceAllStringFunc(text, func(name string) string { return variables[name[2:len(name)-1]] })
	}
	programs := map[string]string{"vega-server": clustertest.Server(p.net.t), "vega-client": clustertest.Client(p.net.t)}
	all := []string{"ip", "netns", "exec", p.netns(), "env", "-i"}
	// Authentication can take seconds on a busy machine.
	all = append(all, "VEGA_TIMEOUT="+waitLimit.String())
	for _, e := range p.spec.Containers[0].Env {
		// Skip values that Kubernetes would supply. The variables map above stands in for them.
		if e.ValueFrom == nil {
			all = append(all, e.Name+"="+p.resolveMount(expand(e.Value)))
		}
	}
	all = append(all, programs[filepath.Base(command[0])])
	for _, arg := range command[1:] {
		all = append(all, p.resolveMount(expand(arg)))
	}
	return all
}

// resolveMount replaces a volume's mount path in text with the local directory that backs it.
func (p *pod) resolveMount(text string) string {
	for _, mount := range p.spec.Containers[0].VolumeMounts {
		at := regexp.MustCompile(`(^|=)` + regexp.QuoteMeta(mount.MountPath) + `\b`)
		// Replace only one mount, because the result may begin with another mount's path.
		if at.MatchString(text) {
			return at.ReplaceAllString(text, "${1}"+p.volume(mount.Name))
		}
	}
	return text
}

// volume returns the local directory that backs the named volume. Each pod has its own volumes,
// except for the shared secrets.
func (p *pod) volume(name string) string {
	if name == "secrets" {
		return filepath.Join(p.net.dir, name)
	}
	return filepath.Join(p.net.dir, p.name+"-"+name)
}

// exec runs a command in the container and returns its output.
func (p *pod) exec(command ...string) string {
	p.net.t.Helper()
	all := p.containerCommand(command)
	output, err := exec.CommandContext(p.net.t.Context(), all[0], all[1:]...).CombinedOutput()
	if err != nil {
		p.net.t.Fatalf("pod %s: %s failed: %v\n%s", p.name, strings.Join(command, " "), err, output)
	}
	return string(output)
}

// stop deletes the pod by sending SIGTERM and then removing its DNS name. The server must exit
// cleanly without being killed.
func (p *pod) stop() {
	p.net.t.Helper()
	p.net.must(p.program.Signal(syscall.SIGTERM))
	if err := p.program.Wait(); err != nil {
		p.net.t.Fatalf("%s did not stop cleanly: %v", p.name, err)
	}
	p.address = ""
	p.net.updateDNS()
}
