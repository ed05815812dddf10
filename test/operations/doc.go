// Package operations tests the operations guides in docs by running their commands exactly as
// printed, so that a command that stops working fails a test. The commands run against a
// three-node cluster with users, TLS and peer certificates. Run the tests with "make
// test-packaging".
//
// Every sh or console code block is executed, in the order listed in guides_test.go. For a console
// block, the actual output is compared with the output on the page, ignoring IDs, times and sizes.
// Anything that a guide describes only in prose, such as a node failure, is simulated by a step in
// operations_test.go.
//
// A second test, run by "make test-upgrade", installs an older release and upgrades it under
// load using the commands from the guide.
//
// # Simulated machines
//
// The guides refer to several machines, which the test simulates on one. Each machine is a
// directory with its own /etc, /var and so on, and has its own address on a virtual network link.
// The other end of the link is the application's machine, which has its own network namespace, so
// the test requires root and iproute2. world.translate rewrites the paths and addresses in each
// command, and world.untranslate reverses that in the output.
//
// Small fakes on PATH replace the programs that would need real machines: ssh, scp, sudo and
// systemctl. The fake systemctl reads the unit files that the guide has installed, including
// drop-ins, environment files and credentials. "make install" and Prometheus are the real programs.
package operations
