//go:build unix

package clustertest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
)

// namespaces is a network in which each node has its own network namespace. A bridge in the test's
// namespace connects them. The test has an address on the bridge and can reach every node.
//
//	bridge 198.18.S.1 ── node 1: eth0 198.18.S.11
//	                  └─ node 2: eth0 198.18.S.12 …
//
// To block a direction, the sender gets a wrong hardware address for the receiver. Its packets are then
// lost without an error.
type namespaces struct {
	direct // for advertise
	bridge string
	subnet int          // S
	nodes  atomic.Int64 // the highest number of a node
}

// nowhere is a hardware address that no interface has.
const nowhere = "02:00:00:00:ff:ff"

func newNamespaces() (*namespaces, error) {
	sweepNamespaces()
	n := &namespaces{bridge: fmt.Sprintf("vg%x%c", os.Getpid(), 'a'+rand.IntN(26))}
	used, err := exec.Command("ip", "-4", "-o", "address").Output()
	if err != nil {
		return nil, err
	}
	n.subnet = rand.IntN(256)
	for strings.Contains(string(used), fmt.Sprintf(" 198.18.%d.", n.subnet)) {
		n.subnet = rand.IntN(256)
	}
	return n, IP(
		"link add "+n.bridge+" type bridge",
		"address add "+n.address(1)+"/24 dev "+n.bridge,
		"link set "+n.bridge+" up",
	)
}

// canUseNamespaces returns an error if the machine does not support them.
func canUseNamespaces() error {
	if os.Geteuid() != 0 {
		return errors.New("not root")
	}
	_, err := exec.LookPath("ip")
	return err
}

// IP runs the command ip once for each argument.
func IP(commands ...string) error {
	for _, c := range commands {
		if err := command("ip", strings.Fields(c)...); err != nil {
			return err
		}
	}
	return nil
}

func (n *namespaces) address(last int) string  { return fmt.Sprintf("198.18.%d.%d", n.subnet, last) }
func (n *namespaces) host(node int) string     { return n.address(10 + node) }
func (n *namespaces) hardware(node int) string { return fmt.Sprintf("02:00:00:00:00:%02x", node) }

// enter returns the command prefix that runs another command in the node's namespace.
// Unlike ip netns exec, nsenter leaves the cgroups in /sys visible.
func (n *namespaces) enter(node *Node) []string {
	return []string{"nsenter", "--net=/var/run/netns/" + n.name(node.Number)}
}

// prepare creates a node's namespace.
func (n *namespaces) prepare(node int) error {
	name := n.name(node)
	outside := fmt.Sprintf("%s%d", n.bridge, node)
	n.nodes.Store(int64(node))
	return IP(
		"netns add "+name,
		"link add "+outside+" type veth peer name eth0 netns "+name,
		"link set "+outside+" master "+n.bridge+" up",
		"-n "+name+" link set lo up",
		"-n "+name+" link set eth0 address "+n.hardware(node),
		"-n "+name+" address add "+n.host(node)+"/24 dev eth0",
		"-n "+name+" link set eth0 up",
	)
}

func (n *namespaces) Block(from, to int) error   { return n.neighbour(from, to, nowhere) }
func (n *namespaces) Unblock(from, to int) error { return n.neighbour(from, to, n.hardware(to)) }

// neighbour sets the hardware address under which a node finds another.
func (n *namespaces) neighbour(from, to int, hardware string) error {
	name := n.name(from)
	return IP("-n " + name + " neighbour replace " + n.host(to) + " lladdr " + hardware + " dev eth0 nud permanent")
}

func (n *namespaces) close() {
	for i := range int(n.nodes.Load()) {
		IP("netns delete " + n.name(i+1)) // this also deletes its end of the interface pair
	}
	IP("link delete " + n.bridge)
}

// sweepNamespaces removes the namespaces of killed test processes.
func sweepNamespaces() {
	list, err := exec.Command("ip", "netns", "list").Output()
	if err != nil {
		return
	}
	for line := range strings.Lines(string(list)) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		bridge, _, ok := strings.Cut(name, "-")
		hex, ours := strings.CutPrefix(bridge, "vg")
		if !ok || !ours || len(hex) < 2 {
			continue
		}
		pid, err := strconv.ParseInt(hex[:len(hex)-1], 16, 32)
		if err != nil || alive(int(pid)) {
			continue
		}
		IP("netns delete " + name)
		IP("link delete " + bridge) // the last one succeeds
	}
}

// alive reports whether a process with this id exists.
func alive(pid int) bool {
	_, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	return err == nil
}

// name returns the name of the namespace of a node.
func (n *namespaces) name(node int) string { return fmt.Sprintf("%s-%d", n.bridge, node) }
