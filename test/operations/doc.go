// Package operations runs the commands of the guides that docs/operations.md lists, exactly as
// printed, against a cluster of three nodes with users, TLS and certificates for peers
// (`make test-packaging`). So a command that no longer works fails a test.
//
// Every ```sh or ```console block is run, in the order that guides_test.go gives. The output of a
// console block is compared with the real one; ids, times and sizes may differ. Steps in
// operations_test.go add what the page tells in words, such as a node that dies.
//
// A second test installs the previous release, and upgrades it under load with the page's commands
// (`make test-upgrade`).
//
// # Machines
//
// The page has several machines; the test has one. Each machine is a folder with its own /etc, /var
// and so on, and an address of its own on a virtual link. The other end of the link is the machine of
// an application, in a network namespace of its own, so the test needs root and iproute2. Paths and
// addresses in commands are replaced (world.translate), and replaced back in their output. Small
// stand-ins on PATH play the programs that need real machines: ssh, scp, sudo and systemctl. The
// stand-in of systemctl reads the unit files that the page has installed, with drop-ins, environment
// files and credentials. `make install` and Prometheus are real.
package operations
