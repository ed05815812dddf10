package server

import "testing"

func TestClients_LeaveDescriptorsToTheRestOfTheProcess(t *testing.T) {
	for limit, want := range map[int]descriptors{
		0:         {lingering: maxFarewells},
		20:        {20, 10, 2},
		200:       {200, 136, 16},
		1024:      {1024, 896, 32},
		1_048_576: {1_048_576, 1_047_552, 128},
	} {
		if got := divideDescriptors(limit); got != want {
			t.Errorf("%d open files: %+v, want %+v", limit, got, want)
		}
	}
	h := newHarness(t, harnessOptions{})
	h.srv.descriptors = divideDescriptors(20)
	for range 10 {
		h.connect()
	}
	if got := h.srv.maxConnections(h.srv.live.Current()); got != 10 {
		t.Errorf("%d connections are allowed, want 10", got)
	}
}
