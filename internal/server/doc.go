// Package server assembles the client-facing part of vega-server and vega-router. It opens the
// listening ports and wires together the packages that serve their connections.
//
//	s := server.New(server.Options{Commands: table, Live: settings, Local: l, NewEngine: e}) // a node
//	s := server.New(server.Options{Commands: table, Live: settings, Cluster: cluster})       // a router
//	err := s.Start("127.0.0.1:8342")
//
// Requests flow from left to right in this diagram, and replies flow back the same way:
//
//	                          ┌─▶ redis  ─┐                      ┌─▶ engine   this node's data
//	netloop ──▶ session ──────┤           ├─▶ request.Request ───┤
//	sockets     a connection  └─▶ native ─┘                      └─▶ proxy    the cluster's data
//
// Start reading with package session, which holds the state of a connection. Packages redis and
// native implement the two client protocols. Both import session, but they do not import each
// other. None of these three packages imports the engine or the node. A node supplies them through
// Options.NewEngine and Options.Local, and a router runs without either.
//
// # Goroutines
//
// A Server runs the following goroutines:
//
//	drivers      perform network I/O; see package netloop
//	reaper       closes connections that exceed a timeout, and frees the buffers of idle connections
//	pusher       sends topology updates to native clients
//	background   one for each slow command, such as a login, SAVE or ADMIN
//
// Stop lets every session reply to the requests it has already received, and waits for all of these
// goroutines to exit. If its context is done first, it closes the remaining connections.
//
// The tests in this package cover protocols, sessions and connections. The effects of requests are
// tested in package engine.
package server
