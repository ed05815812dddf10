package server

// window limits the number of forwarded requests, or of scripts, of one connection. The replies to all of them may be in
// memory at the same time, and their sizes are unknown in advance. So the limit depends on the sizes of
// earlier replies.
type window struct {
	allowed int // grows by one with every reply, so it doubles in each round trip when all of it is used
	largest int // size of the largest recent reply
}

const (
	// maxForwards and maxNativeForwards are the maximum numbers of forwarded requests of a connection.
	maxForwards       = 1024
	maxNativeForwards = 4096
	// firstWindow limits the requests before the first reply. The limit is lower, down to leastWindow, if
	// replies with the largest possible values would exceed output-limit.
	firstWindow = 32
	leastWindow = 8
)

func newWindow(outputLimit, maxValue int64) window {
	return window{allowed: int(max(leastWindow, min(firstWindow, outputLimit/(2*max(maxValue, 1)))))}
}

// note records the size of a reply. The effect of a large reply decreases with each later one.
func (p *window) note(size int) {
	p.largest = max(size, p.largest-p.largest/64)
	p.allowed = min(p.allowed+1, maxNativeForwards)
}

// size returns how many requests may be in progress: at most most, and so few that their replies fit into
// budget bytes.
func (p *window) size(most int, budget int64) int {
	most = min(most, p.allowed)
	if p.largest > 0 {
		most = int(max(1, min(int64(most), budget/int64(p.largest))))
	}
	return most
}
