package load

import (
	"context"

	"github.com/redis/rueidis"
)

// Rueidis is the fastest Go client library for Redis we know: it pipelines the calls of all
// goroutines by itself. It runs with its defaults, but for client-side caching, which neither side uses.
type Rueidis struct{ client rueidis.Client }

// OpenRueidis connects to a Redis server.
func OpenRueidis(addr string) (*Rueidis, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	if err != nil {
		return nil, err
	}
	return &Rueidis{client: c}, nil
}

// Get implements Library.
func (r *Rueidis) Get(ctx context.Context, key string) error {
	_, err := r.client.Do(ctx, r.client.B().Get().Key(key).Build()).AsBytes()
	return err
}

// Set implements Library.
func (r *Rueidis) Set(ctx context.Context, key, value string) error {
	return r.client.Do(ctx, r.client.B().Set().Key(key).Value(value).Build()).Error()
}

// GetBatch implements Library.
func (r *Rueidis) GetBatch(ctx context.Context, keys []string) error {
	commands := make(rueidis.Commands, len(keys))
	for i, key := range keys {
		commands[i] = r.client.B().Get().Key(key).Build()
	}
	for _, reply := range r.client.DoMulti(ctx, commands...) {
		if _, err := reply.AsBytes(); err != nil {
			return err
		}
	}
	return nil
}

// SetBatch implements Library.
func (r *Rueidis) SetBatch(ctx context.Context, keys []string, value string) error {
	commands := make(rueidis.Commands, len(keys))
	for i, key := range keys {
		commands[i] = r.client.B().Set().Key(key).Value(value).Build()
	}
	for _, reply := range r.client.DoMulti(ctx, commands...) {
		if err := reply.Error(); err != nil {
			return err
		}
	}
	return nil
}

// Close implements Library.
func (r *Rueidis) Close() error {
	r.client.Close()
	return nil
}

// Limiter returns a library whose Set runs the script of a rate limiter, always on the same key.
func (r *Rueidis) Limiter() Library {
	return limiter{
		r, rueidis.NewLuaScript(
			`local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 60) if n > tonumber(ARGV[1]) then return 0 end return 1`),
	}
}

type limiter struct {
	*Rueidis
	script *rueidis.Lua
}

func (l limiter) Set(ctx context.Context, _, _ string) error {
	return l.script.Exec(ctx, l.client, []string{"hot"}, []string{"1000"}).Error()
}
