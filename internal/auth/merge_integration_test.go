//go:build integration || long

package auth

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

var modelSeeds = flag.Uint64("seeds", 90, "number of random runs of the users file model")

// withModel runs test for each seed, on a standalone node or a cluster of two or three nodes.
func withModel(t *testing.T, test func(*fileModel)) {
	for seed := range *modelSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *fakeMeta) {
				r.derive = cheapDerive
				m := &fileModel{
					fakeMeta: r, Rand: rand.New(rand.NewPCG(seed, 0)), all: logins{}, revoked: logins{},
					version: map[*testNode]int{}, unseen: map[*testNode]logins{}, deleted: map[string]bool{},
					byFile: logins{}, byCommand: logins{}, relisted: logins{}, applied: map[[2]string]bool{},
					pending: map[*testNode]bool{}, seen: map[string]bool{},
				}
				first := logins{m.newLogin("ann"): true, m.newLogin("bob"): true}
				m.versions = []logins{first}
				m.seen[first.file()] = true
				for _, peerAddr := range [][]string{{config.PeerNone}, {"a:1", "b:1"}, {"a:1", "b:1", "c:1"}}[seed%3] {
					n := r.add(first.file(), "")
					n.settings.PeerAddr = peerAddr
					n.restart()
				}
				m.observe(r.nodes[0])
				test(m)
			})
		})
	}
}

func TestFile_RandomEditsAndCommandsAgreeWithAModel(t *testing.T) {
	withModel(t, func(m *fileModel) {
		for range 40 {
			switch n, choice := m.nodes[m.IntN(len(m.nodes))], m.IntN(16); {
			case choice < 4:
				m.publish()
			case choice == 4 && !n.isolated:
				m.rotate(n)
			case choice < 9 && !n.isolated:
				m.command(n)
			case choice == 9 && n != m.nodes[0]:
				m.steps = append(m.steps, fmt.Sprint("node ", slices.Index(m.nodes, n), " is down"))
				n.isolated = true
			default:
				m.deliver(n)
			}
		}
	})
}

func TestFile_RandomRevertsApplyLikeOtherEdits(t *testing.T) {
	withModel(t, func(m *fileModel) {
		for range 16 {
			if m.IntN(5) == 0 {
				m.command(m.nodes[m.IntN(len(m.nodes))])
			} else {
				m.revise()
			}
		}
	})
}
