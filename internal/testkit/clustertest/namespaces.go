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

// namespaces implements the Namespaces network, in which each node has its own network namespace. A
// bridge in the test's namespace connects the nodes. The test has an address on the bridge, so it
// can reach every node.
//
//	bridge 198.18.S.1 ── node 1: eth0 198.18.S.11
//	                  └─ node 2: eth0 198.18.S.12 …
//
// To block a direction, the sender's neighbor table is given a wrong hardware address for the
// receiver, so that its packets are silently lost.
type namespaces struct {
	direct // provides advertise
	bridge string
	subnet int          // S in the diagram above
	nodes  atomic.Int64 // highest node number so far
}

// blackholeMAC is a hardware address that does not belong to any interface.
const blackholeMAC = "02:00:00:00:ff:ff"

// newNamespaces creates the bridge, on a subnet that is not in use. The bridge is named "vg",
// followed by the process ID in hexadecimal and a random letter, so that sweepNamespaces can tell
// which process created it.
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

// canUseNamespaces returns an error if this process cannot create network namespaces.
func canUseNamespaces() error {
	if os.Geteuid() != 0 {
		return errors.New("not running as root")
	}
	_, err := exec.LookPath("ip")
	return err
}

// IP runs ip(8) once for each of the space-separated argument lists in commands. It stops at the
// first error.
func IP(commands ...string) error {
	for _, c := range commands {
		if err := runCommand("ip", strings.Fields(c)...); err != nil {
			return err
		}
	}
	return nil
}

// address, host and mac assign the addresses in the diagram above. The range 198.18.0.0/15 is
// reserved for network tests (RFC 2544).
func (n *namespaces) address(octet int) string { return fmt.Sprintf("198.18.%d.%d", n.subnet, octet) }
func (n *namespaces) host(node int) string     { return n.address(10 + node) }
func (n *namespaces) mac(node int) string      { return fmt.Sprintf("02:00:00:00:00:%02x", node) }

// enter returns the command prefix that runs a command in the node's namespace. It uses nsenter
// because, unlike "ip netns exec", nsenter leaves the cgroups under /sys visible.
func (n *namespaces) enter(node *Node) []string {
	return []string{"nsenter", "--net=/var/run/netns/" + n.name(node.Number)}
}

// prepare creates a node's namespace and connects it to the bridge.
func (n *namespaces) prepare(node int) error {
	name := n.name(node)
	hostVeth := fmt.Sprintf("%s%d", n.bridge, node)
	n.nodes.Store(int64(node))
	return IP(
		"netns add "+name,
		"link add "+hostVeth+" type veth peer name eth0 netns "+name,
		"link set "+hostVeth+" master "+n.bridge+" up",
		"-n "+name+" link set lo up",
		"-n "+name+" link set eth0 address "+n.mac(node),
		"-n "+name+" address add "+n.host(node)+"/24 dev eth0",
		"-n "+name+" link set eth0 up",
	)
}

func (n *namespaces) Block(from, to int) error   { return n.setNeighbor(from, to, blackholeMAC) }
func (n *namespaces) Unblock(from, to int) error { return n.setNeighbor(from, to, n.mac(to)) }

// setNeighbor sets the hardware address that node from uses to reach node to.
func (n *namespaces) setNeighbor(from, to int, mac string) error {
	name := n.name(from)
	return IP("-n " + name + " neighbour replace " + n.host(to) + " lladdr " + mac + " dev eth0 nud permanent")
}

func (n *namespaces) close() {
	for i := range int(n.nodes.Load()) {
		IP("netns delete " + n.name(i+1)) // also deletes its end of the veth pair
	}
	IP("link delete " + n.bridge)
}

// sweepNamespaces removes namespaces left behind by test processes that were killed.
func sweepNamespaces() {
	list, err := exec.Command("ip", "netns", "list").Output()
	if err != nil {
		return
	}
	for line := range strings.Lines(string(list)) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		bridge, _, ok := strings.Cut(name, "-")
		hex, hasPrefix := strings.CutPrefix(bridge, "vg")
		if !ok || !hasPrefix || len(hex) < 2 {
			continue
		}
		// Strip the random letter from the end of the bridge's name, which leaves the creator's
		// process ID.
		pid, err := strconv.ParseInt(hex[:len(hex)-1], 16, 32)
		if err != nil || alive(int(pid)) {
			continue
		}
		IP("netns delete " + name)
		IP("link delete " + bridge) // may fail, since several namespaces share the bridge
	}
}

// alive reports whether a process with the given ID exists.
func alive(pid int) bool {
	_, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	return err == nil
}

// name returns the name of a node's namespace.
func (n *namespaces) name(node int) string { return fmt.Sprintf("%s-%d", n.bridge, node) }
