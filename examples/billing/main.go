package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: billing vega://HOST:PORT")
	}
	if err := serve(os.Args[1]); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

// serve runs one instance until the process is told to stop.
func serve(url string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	options, err := client.ParseURL(url)
	if err != nil {
		return err
	}
	db, err := client.Open(ctx, options)
	if err != nil {
		return err
	}
	defer db.Close()
	s := &service{db: db, name: rand.Text(), period: 5 * time.Second, logf: log.Printf}
	return s.run(ctx)
}
