//go:build simulated

package world

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

const (
	routerHost    = "10.0.2.1"
	routerPort    = "8350"
	routerAddress = routerHost + ":" + routerPort
)

// runRouter runs a vega-router, the proxy that forwards Redis commands to the cluster's nodes, on
// its own simulated machine until ctx is done. If the run includes kill faults, the router is
// killed and restarted about every two seconds.
func (w *World) runRouter(ctx context.Context, host string) {
	rng := w.cfg.random("router")
	for ctx.Err() == nil {
		kill := w.startRouter(host)
		if w.has(kindKill) && sleepAbout(ctx, rng, 2000) {
			// Simulated clients all send their requests at multiples of the interval beat. Kill the
			// router just after that moment, while requests are in flight.
			time.Sleep(beat - time.Since(w.began)%beat + upTo(rng, 5*time.Millisecond))
			w.countFault("router killed")
		} else {
			<-ctx.Done()
		}
		kill()
	}
}

// startRouter starts one router process, which consists of a network endpoint and a group of
// goroutines. The returned function stops both, like kill -9.
func (w *World) startRouter(host string) (kill func()) {
	w.routerHosts = append(w.routerHosts, host)
	settings := config.DefaultRouter()
	settings.Cluster = strings.Join(w.addresses(clientPort), ",")
	settings.Front.Addr = host + ":" + routerPort
	settings.Front.AdminAddr = ""
	settings.Front.AllowNoAuth = true
	if w.cfg.uses(featureSmallBuffers) {
		settings.Front.BufferLimit = smallBuffers
		settings.Front.OutputLimit = smallBuffers
		settings.Front.MaxQueryBytes = smallBuffers
		settings.Front.MaxValueBytes = higherLimit
	}
	goroutines := seeded.NewMachine()
	network := w.net.Start(host)
	goroutines.Go(func() {
		o := app.RouterOptions{Settings: settings, Network: network, Logger: w.log.With(slog.String("router", host))}
		if _, err := app.StartRouter(o); err != nil {
			w.fail("the router failed to start: %v", err)
		}
	})
	return func() {
		w.routerKilled = true
		network.Kill()
		goroutines.Stop()
	}
}
