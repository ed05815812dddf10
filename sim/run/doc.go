// Command run is the program of one simulated cluster. It prints figures as JSON, and what helps to
// understand a failure. It needs the seeded runtime: command sim builds it, and starts one process
// for each seed.
package main
