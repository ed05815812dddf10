package keysample

import (
	"fmt"
	"math"
	"testing"
)

const now = 1_000_000

// One hot key is interleaved with 10,000 keys that are used once. The table must stay within its
// limit without evicting the hot key. The first call to Top turns sampling on.
func TestSampler_MemoryIsBounded(t *testing.T) {
	var s Sampler
	s.Top(now)
	for i := range 10_000 {
		s.Add(Access{Key: fmt.Appendf(nil, "key:%d", i), Weight: 1}, now)
		s.Add(Access{Key: []byte("hot"), Write: true, Weight: 1}, now)
	}
	// A key that is too long is ignored.
	s.Add(Access{Key: make([]byte, MaxKeyBytes+1), Weight: 1}, now)
	if n := len(s.current.keys); n != maxTrackedKeys {
		t.Errorf("%d keys are tracked, want %d", n, maxTrackedKeys)
	}
	// No time has passed, so Top reports the total as the rate for one second.
	if found := s.Top(now); string(found[0].Key) != "hot" || found[0].Writes < 9_000 {
		t.Errorf(`Top()[0] = %+v, want the key "hot" with at least 90%% of its writes`, found[0])
	}
}

func TestSampler_TakesFewSamplesOfAHeavyLoad(t *testing.T) {
	const commands = 10_000_000
	var s Sampler
	s.Top(now)
	key := []byte("hot")
	var countdown Countdown
	countdown.SkipRequests(commands)
	for range commands {
		if s.Skips(&countdown, 1) {
			continue
		}
		if weight := s.Choose(&countdown); weight > 0 {
			s.Add(Access{Key: key, Weight: weight}, now)
		}
	}
	if s.current.samples > 19_000 {
		t.Errorf("took %d samples of %d commands, want about 17,000", s.current.samples, commands)
	}
	// The standard deviation is about 1.5%.
	if reads := s.Top(now)[0].Reads; math.Abs(reads/commands-1) > 0.1 {
		t.Errorf("estimated %.0f reads, want about %d", reads, commands)
	}
	s.Top(now + windowLength.Milliseconds())
	if ratio := s.ratio.Load(); ratio != minRatio {
		t.Errorf("the next window samples one command in %d, want %d", ratio, minRatio)
	}
}

func TestSampler_DoesNotCallARareKeyHot(t *testing.T) {
	var s Sampler
	s.Top(now)
	for i := range 10_000 {
		s.Add(Access{Key: fmt.Appendf(nil, "rare:%d", i), Weight: 512}, now)
		if i%10 == 0 {
			s.Add(Access{Key: []byte("hot"), Weight: 512}, now)
		}
	}
	if found := s.Top(now); len(found) != 1 || string(found[0].Key) != "hot" {
		t.Errorf(`Top returned %d keys, want only "hot"`, len(found))
	}
}

// Neither the length of a connection nor a command's position in it may affect its chance.
func TestSampler_ChoosesEveryPositionEquallyOften(t *testing.T) {
	const connections = 100_000
	var s Sampler
	s.Top(now)
	var estimates [4]float64
	for range connections {
		var countdown Countdown
		countdown.SkipRequests(int64(len(estimates)))
		for i := range estimates {
			if !s.Skips(&countdown, 1) {
				estimates[i] += s.Choose(&countdown)
			}
		}
	}
	for i, estimate := range estimates {
		// The standard deviation is about 1.2%.
		if math.Abs(estimate/connections-1) > 0.1 {
			t.Errorf("estimated %.0f commands at position %d, want about %d", estimate, i, connections)
		}
	}
}

// One countdown serves both statistics, so neither may disturb the other's weights.
func TestCountdown_WeighsRequestsExactlyWhileHotKeysAreSampled(t *testing.T) {
	const requests, commands, skip = 64_000, 3, 63
	for _, watched := range []bool{false, true} {
		var s Sampler
		wantCommands := 0.0
		if watched {
			s.Top(now)
			wantCommands = requests * commands
		}
		var countdown Countdown
		countdown.SkipRequests(skip)
		var counted, examined int64
		var estimate float64
		for range requests {
			if s.Skips(&countdown, commands) {
				continue
			}
			examined++
			if countdown.Due() {
				counted += countdown.Weight()
				countdown.SkipRequests(skip)
			}
			for range commands {
				estimate += s.Choose(&countdown)
			}
		}
		// The standard deviation of the estimate is about 1%.
		if counted != requests || math.Abs(estimate-wantCommands) > wantCommands/10 {
			t.Errorf("watched = %v: counted %d requests and %.0f commands, want %d and about %.0f",
				watched, counted, estimate, requests, wantCommands)
		}
		if want := int64(requests/(skip+1) + 1); !watched && examined > want {
			t.Errorf("Skips returned false %d times without a watcher, want at most %d", examined, want)
		}
	}
}
