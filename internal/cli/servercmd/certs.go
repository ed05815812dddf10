package servercmd

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/certs/authority"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// newCerts returns the certs subcommand, which manages a small certificate authority and the node
// and client certificates that it issues.
func newCerts(env *Env) *cobra.Command {
	var clients []string
	renewDays := 0
	cmd := &cobra.Command{
		Use:   "certs DIR [NODE[=HOST,…] …]",
		Short: "create, renew and list TLS certificates for nodes and clients",
		Long: `Manages a small certificate authority (CA) in DIR, for clusters that do not already have a CA.

For each NODE, it creates a directory with two certificates: one that the node presents to clients,
and one that it presents to other nodes. Clients must connect to one of the node's HOSTs, or to NODE
if no HOST is given. Existing certificates are kept. Finally, it lists all certificates.

Clients need ca.crt to verify the servers. Keep DIR secret and do not store it on the nodes, because
anyone who has its keys can add nodes and read all data. Nodes and clients reload renewed
certificates automatically.`,
		Example: `  vega-server certs certs db1=db1.example,10.0.0.1 db2=10.0.0.2 db3=10.0.0.3
  scp certs/db1/* root@db1.example:/etc/vegadb/
  vega-server certs certs --client shop       create a client certificate for tls-client-ca
  vega-server certs certs --renew 60          renew certificates that expire within 60 days`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := vfs.CheckLocal(args[0]); err != nil {
				return err
			}
			ca, err := authority.Open(args[0], time.Now())
			if err != nil {
				return err
			}
			for _, arg := range args[1:] {
				name, hosts, hasHosts := strings.Cut(arg, "=")
				if !hasHosts {
					hosts = name
				}
				if err := ca.Node(name, strings.Split(hosts, ",")); err != nil {
					return err
				}
			}
			for _, name := range clients {
				if err := ca.Client(name); err != nil {
					return err
				}
			}
			certs, err := ca.Renew(time.Duration(renewDays) * 24 * time.Hour)
			if err != nil {
				return err
			}
			return writeCertificates(env.Stdout, certs)
		},
	}
	cmd.Flags().StringSliceVar(&clients, "client", nil, "create a certificate for the client with this `name`")
	cmd.Flags().IntVar(&renewDays, "renew", 0, "renew certificates that expire within this number of `days`")
	return cmd
}

// writeCertificates prints a table of the certificates, and marks those that were just issued as
// new.
func writeCertificates(out io.Writer, certs []authority.Certificate) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "file\texpires\tdays left\thosts")
	for _, c := range certs {
		state := ""
		if c.New {
			state = "  (new)"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s%s\n", c.File, c.Expires.Format(time.DateOnly),
			int(time.Until(c.Expires).Hours()/24), strings.Join(c.Hosts, " "), state)
	}
	return w.Flush()
}
