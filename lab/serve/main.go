// Command serve serves VegaDB's laboratory, a set of fourteen experiments that run a simulated
// cluster in the browser.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/prakashpandey/vegadb/lab/experiments"
	"github.com/prakashpandey/vegadb/lab/site"
)

const help = `Fourteen experiments with a distributed database, in your browser. Run this in a VegaDB checkout:

  go run ./lab/serve                   serve the laboratory on http://127.0.0.1:8400
  go run ./lab/serve -write dist/lab   write it as static files that any web server can host

`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	fs := flag.NewFlagSet("lab", flag.ContinueOnError)
	fs.Usage = func() { fmt.Fprint(fs.Output(), help); fs.PrintDefaults() }
	addr := fs.String("addr", "127.0.0.1:8400", "`address` to serve on")
	dir := fs.String("write", "", "write the site to this `directory` instead of serving it")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *dir != "" {
		return site.Write(ctx, *dir, out)
	}
	l, err := net.Listen("tcp", *addr)
	if err != nil {
		return fmt.Errorf("%w (use -addr 127.0.0.1:0 to pick a free port)", err)
	}
	defer l.Close()
	cache, err := site.CacheDir()
	if err != nil {
		return err
	}
	siteDir := filepath.Join(cache, "site")
	if err := site.WritePage(siteDir, experiments.Recorded()); err != nil {
		return err
	}
	fmt.Fprintf(out, "The laboratory is open: http://%s\n", l.Addr())
	return serve(ctx, l, siteDir, out)
}

// serve starts serving the page immediately, and builds the simulator while it does. Requests for
// the simulator wait until the build is complete.
func serve(ctx context.Context, l net.Listener, dir string, out io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	built := make(chan struct{})
	served := make(chan error, 1)
	go func() { served <- site.Serve(ctx, l, dir, built) }()
	if err := site.WriteSimulator(ctx, dir, out); err != nil && ctx.Err() == nil {
		return err
	}
	close(built)
	if ctx.Err() == nil {
		fmt.Fprintln(out, "the simulator is ready")
	}
	return <-served
}
