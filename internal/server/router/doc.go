// Package router is vega-router: the server's front end (package server) without partitions of its
// own. All requests go to a cluster through package remote.
//
//	client ──▶ server.Session ──▶ remote.Cluster ──▶ nodes
//
//	r, err := router.Start(router.Options{Settings: settings, Version: "1.0"})
//	if err != nil { … }
//	defer r.Close(ctx)
//
// The package reads the files that the settings name, puts the parts together, and serves health, metrics and
// statistics of the router over HTTP.
//
// A router keeps no state that a client could miss: scan cursors are the cluster's, sessions the
// client's. Several routers can run side by side, and a client may change from one to another
// between two requests.
//
// Protocols, users, limits and the order of requests are package server's; retries and leaders are
// package client's.
package router
