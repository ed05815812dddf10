package clientcmd

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/certs"
	"github.com/prakashpandey/vegadb/internal/tools/lead"
)

// leadCommand returns the lead command, in which vega-client itself acts as a Redis primary and
// relays VegaDB's data to Redis replicas. It is the reverse of the follow command. This function
// validates the address and opens the listener, and package lead implements the replication
// protocol.
func (a *app) leadCommand() *cobra.Command {
	var certFile, keyFile string
	cmd := &cobra.Command{
		Use:   "lead HOST:PORT",
		Short: "Replicate VegaDB's data to a Redis or Valkey server",
		Long: `Listen on HOST:PORT and act as a primary for Redis or Valkey replicas. A replica that connects
receives all of VegaDB's data, and then every change until you press Ctrl-C. Use this after a
migration to keep the old server up to date, so that you can switch back to it. If a replica
cannot hold a key, for example because it lacks a module, the key is named and the replica is
reported as incomplete. A replica that falls behind is reported every few seconds.

To switch back, stop the applications that write, and press Ctrl-C. The command then waits for
the replicas, and exits with code 0 only if each has acknowledged all the data. Press Ctrl-C again
to stop waiting.

If REDISCLI_AUTH is set, replicas must authenticate with that password (masterauth). A password
is required if you log in to VegaDB, or if other machines can reach the address. If they can
and you connect to VegaDB over TLS, --listen-cert and --listen-key are required too.`,
		Example: `  REDISCLI_AUTH=secret vega-client lead 10.0.0.5:6390
  redis-cli -h old config set masterauth secret
  redis-cli -h old replicaof 10.0.0.5 6390`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if (certFile == "") != (keyFile == "") {
				return usagef("--listen-cert and --listen-key must be used together")
			}
			password := a.Getenv("REDISCLI_AUTH")
			if err := a.checkLeadProtection(args[0], password != "", certFile != ""); err != nil {
				return err
			}
			db, err := a.db(ctx)
			if err != nil {
				return err
			}
			l, err := listenForReplicas(args[0], certFile, keyFile)
			if err != nil {
				return err
			}
			a.notef("waiting for replicas on %s", l.Addr())
			o := lead.Options{Client: db, Password: password, Logf: a.notef, Stop: ctx.Done()}
			err = lead.Serve(context.WithoutCancel(ctx), l, o)
			if err != nil && ctx.Err() != nil {
				return &explanation{Exit: exitError, Status: "INCOMPLETE", Message: err.Error(), endsScript: true}
			}
			return err
		},
	}
	cmd.Flags().StringVar(&certFile, "listen-cert", "", "require TLS from replicas, with this certificate `FILE` (PEM)")
	cmd.Flags().StringVar(&keyFile, "listen-key", "", "private key `FILE` for that certificate (PEM)")
	return cmd
}

// checkLeadProtection returns an error if replicas could read the data at address with less
// protection than this session has for its own connection.
func (a *app) checkLeadProtection(address string, hasPassword, hasTLS bool) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return usagef("%v: use HOST:PORT, for example 127.0.0.1:6390", err)
	}
	source, err := a.options(a.timeout)
	if err != nil {
		return err
	}
	isPublic := host != "localhost" && !net.ParseIP(host).IsLoopback()
	logsIn := source.Password != "" || a.conn.certFile != ""
	switch {
	case !hasPassword && (isPublic || logsIn):
		return usagef("without a password, anyone who can reach %s could read all data: set REDISCLI_AUTH", address)
	case !hasTLS && isPublic && source.TLS != nil:
		return usagef("VegaDB uses TLS, but %s would send its data unencrypted: add --listen-cert and "+
			"--listen-key, or listen on loopback", address)
	}
	return nil
}

// listenForReplicas listens on address, with TLS unless certFile is empty.
func listenForReplicas(address, certFile, keyFile string) (net.Listener, error) {
	if certFile == "" {
		return net.Listen("tcp", address)
	}
	pair, err := certs.ReadKeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("--listen-cert: %w", err)
	}
	return tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{pair}})
}
