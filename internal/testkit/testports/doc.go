// Package testports gives tests loopback ports that stay theirs while a server is stopped and started again.
//
//	first := testports.Take(t, 30) // first … first+29
//
// Test processes run side by side, and a port that is free now may be the port of another test's stopped
// node. So a test claims its ports in blocks: it holds a UDP socket with the first number of each block
// until it ends. The system frees that socket also if the test is killed.
package testports
