package peer

import (
	"context"
)

// Vega starts vega-server.
type Vega struct {
	Program string
	Debug   bool     // serve profiles on the admin port
	More    []string // arguments, such as --import
	TLS     Certificate

	Variables []string // for its environment, as NAME=value
}

// Name implements Kind.
func (Vega) Name() string { return "VegaDB" }

// Start implements Kind.
func (v Vega) Start(ctx context.Context, dir string, d Durability) (*Server, error) {
	admin, err := freeAddr()
	if err != nil {
		return nil, err
	}
	return launch(ctx, &Server{
		Name:      v.Name(),
		AdminAddr: admin,
		variables: v.Variables,
		ready:     respReady,
		TLS:       v.TLS != Certificate{},
		start:     func(s *Server) error { return s.run(0, v.Program, append(v.args(s, d), v.More...)...) },
	}, dir)
}

// args keeps the server's defaults but for durability and the number of connections.
func (v Vega) args(s *Server, d Durability) []string {
	args := []string{
		"--addr", s.Addr, "--admin-addr", s.AdminAddr, "--max-connections", "15000", "--log-level", "warn",
	}
	if v.Debug {
		args = append(args, "--debug-endpoints")
	}
	if s.TLS {
		args = append(args, "--tls-cert", v.TLS.Cert, "--tls-key", v.TLS.Key)
	}
	if d == InMemory {
		return append(args, "--in-memory")
	}
	return append(args, "--data-dir", s.Dir, "--fsync", string(d))
}
