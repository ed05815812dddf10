package top

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A fakeServer holds a Sampler and the connections that it measures.
type fakeServer struct {
	Sampler
	counters metrics.Counters
	open     []Connection
}

func (s *fakeServer) connect(name string) *Connection {
	s.open = append(s.open, Connection{Group: wire.ClientGroup{Name: name}, Account: new(Account)})
	return &s.open[len(s.open)-1]
}

func (s *fakeServer) close(i int) {
	s.Closed(s.open[i])
	s.open = slices.Delete(s.open, i, i+1)
}

func (s *fakeServer) sample() wire.TopAnswer {
	t, ready := s.Sample(func() []Connection { return s.open }, &s.counters)
	return Named(wire.TopAnswer{Top: t, Measuring: !ready}, fmt.Sprintf("%p", s), false)
}

// Connections open, send requests and close at random on three servers.
func TestMerge_CountsEveryRequestOnceForItsClient(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			servers := []*fakeServer{{}, {}, {}}
			for _, s := range servers {
				s.counters.Init(types.Table(), time.Now())
				s.connect("0").Account.Count(nil, 7, 0, time.Hour) // predates the measuring
				s.sample()
			}
			type sums struct{ calls, seconds, bytes float64 }
			for range 5 {
				want := map[string]sums{}
				for range 200 {
					s := servers[r.IntN(len(servers))]
					if len(s.open) == 0 || r.IntN(5) == 0 {
						s.connect(fmt.Sprint(r.IntN(8)))
					}
					i := r.IntN(len(s.open))
					calls := 1 + r.Uint64N(50)
					latency := time.Duration(1+r.IntN(1000)) * time.Microsecond
					s.open[i].Account.Count(&s.counters.Loop(i % 2).Native[0], calls, 0, latency)
					s.open[i].In += 100
					w := want[s.open[i].Group.Name]
					w.calls += float64(calls)
					w.seconds += float64(calls) * latency.Seconds()
					w.bytes += 100
					want[s.open[i].Group.Name] = w
					if r.IntN(5) == 0 {
						s.close(i)
					}
				}
				period := 1 + r.IntN(5)
				time.Sleep(time.Duration(period) * time.Second)
				servers[0].sample() // a second viewer does not take anything away
				all := Merge([]wire.TopAnswer{servers[0].sample(), servers[1].sample(), servers[2].sample()})
				for _, c := range all.Clients {
					w := want[c.Name]
					calls := c.Calls * float64(period)
					got := sums{calls, calls * c.Latency, c.In * float64(period)}
					if math.Abs(got.calls-w.calls)+math.Abs(got.seconds-w.seconds)+math.Abs(got.bytes-w.bytes) > 1e-6 {
						t.Fatalf("seed %d: client %s has %+v, want %+v", seed, c.Name, got, w)
					}
					delete(want, c.Name)
				}
				if len(want) > 0 {
					t.Fatalf("seed %d: clients are missing: %v", seed, want)
				}
			}
		})
	}
}

func TestSampler_IsBoundedAndKeepsAStuckClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s fakeServer
		s.sample()
		const clients = 5 * maxClosedGroups
		for i := range clients {
			s.connect(fmt.Sprint(i)).Account.Count(nil, 1, 0, 0)
			s.close(0)
		}
		if n := len(s.closed.clients); n > maxClosedGroups {
			t.Errorf("the sampler remembers %d closed clients, want at most %d", n, maxClosedGroups)
		}
		s.connect("stuck").OutputBacklog = wire.LargeBacklog
		time.Sleep(time.Second)
		a := s.sample()
		if len(a.Clients) > 3*maxClients || !a.MoreClients || a.Clients[0].Name != "stuck" {
			t.Errorf("got %d clients (more: %v), led by %q; want a truncated list led by the stuck one",
				len(a.Clients), a.MoreClients, a.Clients[0].Name)
		}
		if got := a.Servers[0].Calls; got != clients {
			t.Errorf("the server's total is %v calls, want %d", got, clients)
		}

		time.Sleep(watchTime + time.Second)
		if s.Measuring() || !s.sample().Measuring {
			t.Error("the sampler did not stop measuring when nobody asked")
		}
	})
}

func BenchmarkUsage_Count(b *testing.B) {
	var account Account
	var command metrics.Calls
	b.ReportAllocs()
	for b.Loop() {
		account.Count(&command, 1, 0, time.Microsecond)
	}
}
