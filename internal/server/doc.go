// Package server assembles the client side of vega-server and vega-router: it opens the ports, and joins
// the packages that serve their connections.
//
//	s := server.New(server.Options{Commands: table, Live: settings, Local: l, NewEngine: e}) // a node
//	s := server.New(server.Options{Commands: table, Live: settings, Cluster: cluster})       // a router
//	err := s.Start("127.0.0.1:8342")
//
// Bytes take this way, and replies the opposite one:
//
//	                          ┌─▶ redis  ─┐                      ┌─▶ engine   the data of this node
//	netloop ──▶ session ──────┤           ├─▶ request.Request ───┤
//	sockets     a connection  └─▶ native ─┘                      └─▶ proxy    the data of a cluster
//
// Read package session first. Packages redis and native import it, and not each other. None of the three
// imports the engine or the node: Options.NewEngine and Options.Local supply them, and a router has
// neither.
//
// # Goroutines
//
//	drivers      see package netloop
//	reaper       closes connections that exceed a time limit, and frees the buffers of idle ones
//	pusher       sends new topologies to native clients
//	background   one for each command that takes long, such as a login, SAVE or ADMIN
//
// Stop lets all sessions answer their earlier requests, and waits for all of these goroutines. When its
// context ends, it closes the remaining connections.
//
// The tests of this package cover protocols, sessions and connections. Those of what requests do are in package engine.
package server
