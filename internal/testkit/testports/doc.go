// Package testports reserves loopback ports for a test, so that it can stop a server and restart it
// on the same ports.
//
//	first := testports.Take(t, 30) // first … first+29
//
// Checking that a port is free is not enough. Test processes run concurrently, and a free port may
// belong to a node that another test has temporarily stopped. Ports are therefore claimed in
// blocks: a test binds a UDP socket to the first port number of each block and holds it until the
// test ends. The operating system releases the socket even if the test is killed.
package testports
