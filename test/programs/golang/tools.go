package golang

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/alexedwards/scs/redisstore"
	"github.com/bsm/redislock"
	"github.com/gin-contrib/sessions"
	sessionstore "github.com/gin-contrib/sessions/redis"
	"github.com/gin-gonic/gin"
	"github.com/go-redis/cache/v9"
	"github.com/go-redis/redis_rate/v10"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	redigo "github.com/gomodule/redigo/redis"
	"github.com/oliver006/redis_exporter/exporter"
	"github.com/ulule/limiter/v3"
	limiterstore "github.com/ulule/limiter/v3/drivers/store/redis"
)

// This file contains the programs that test libraries built on Redis: locks, rate limiters, caches,
// session stores and a metrics exporter. Each takes the address of an empty server, and reports a
// failure by panicking in must, check or equal.

func redsyncLock(addr string) {
	locks := redsync.New(goredis.NewPool(newGoRedis(addr)))
	a := locks.NewMutex("lock", redsync.WithExpiry(time.Minute))
	b := locks.NewMutex("lock", redsync.WithTries(1))
	check(a.Lock())
	var taken *redsync.ErrTaken
	equal("second owner rejected", errors.As(b.Lock(), &taken), true)
	equal("extend", must(a.Extend()), true)
	equal("unlock", must(a.Unlock()), true)
	check(b.Lock())
}

func redisLock(addr string) {
	locks := redislock.New(newGoRedis(addr))
	lock := must(locks.Obtain(ctx, "lock", time.Minute, nil))
	_, err := locks.Obtain(ctx, "lock", time.Minute, nil)
	equal("second owner rejected", err, redislock.ErrNotObtained)
	check(lock.Refresh(ctx, time.Hour, nil))
	equal("refreshed", must(lock.TTL(ctx)) > 59*time.Minute, true)
	check(lock.Release(ctx))
	equal("released", lock.Release(ctx), redislock.ErrLockNotHeld)
	must(locks.Obtain(ctx, "lock", time.Minute, nil))
}

func redisRate(addr string) {
	limit := redis_rate.NewLimiter(newGoRedis(addr))
	allowed := 0
	for range 8 {
		allowed += must(limit.Allow(ctx, "user:1", redis_rate.PerHour(5))).Allowed
	}
	equal("allowed", allowed, 5)
	check(limit.Reset(ctx, "user:1"))
	equal("allowed after reset", must(limit.Allow(ctx, "user:1", redis_rate.PerHour(5))).Remaining, 4)
}

func ululeLimiter(addr string) {
	store := must(limiterstore.NewStore(newGoRedis(addr)))
	limit := limiter.New(store, limiter.Rate{Period: time.Hour, Limit: 2})
	var reached []bool
	for range 3 {
		reached = append(reached, must(limit.Get(ctx, "user:1")).Reached)
	}
	equal("limit", reached, []bool{false, false, true})
}

func goRedisCache(addr string) {
	type user struct {
		Name string
		Age  int
	}
	c := cache.New(&cache.Options{
		Redis:      newGoRedis(addr),
		LocalCache: cache.NewTinyLFU(1000, time.Minute),
	})
	check(c.Set(&cache.Item{Key: "a", Value: &user{"Ada", 36}, TTL: time.Hour}))
	var got user
	check(c.GetSkippingLocalCache(ctx, "a", &got))
	equal("get", got, user{"Ada", 36})
	check(c.Once(&cache.Item{
		Key:   "b",
		Value: &got,
		Do:    func(*cache.Item) (any, error) { return &user{"Bob", 1}, nil },
	}))
	equal("once", got, user{"Bob", 1})
	check(c.Delete(ctx, "a"))
	equal("deleted", c.Get(ctx, "a", &got), cache.ErrCacheMiss)
}

func scsSessions(addr string) {
	store := redisstore.New(&redigo.Pool{Dial: func() (redigo.Conn, error) { return redigo.Dial("tcp", addr) }})
	check(store.Commit("token", []byte("data"), time.Now().Add(time.Minute)))
	data, found, err := store.Find("token")
	check(err)
	// Sprint joins the stored value "data" and found, which must be true.
	equal("find", fmt.Sprint(string(data), found), "datatrue")
	equal("all", must(store.All()), map[string][]byte{"token": []byte("data")})
	check(store.Delete("token"))
	_, found, err = store.Find("token")
	check(err)
	equal("deleted", found, false)
}

// ginSessions serves a counter that is stored in a session, and checks that it grows across three
// requests from one browser.
func ginSessions(addr string) {
	gin.SetMode(gin.ReleaseMode)
	router := gin.New()
	// The arguments are the pool size, network, address, user, password and cookie signing key.
	router.Use(sessions.Sessions("s", must(sessionstore.NewStore(10, "tcp", addr, "", "", []byte("secret")))))
	router.GET("/", func(c *gin.Context) {
		s := sessions.Default(c)
		n, _ := s.Get("n").(int)
		s.Set("n", n+1)
		check(s.Save())
		c.String(http.StatusOK, fmt.Sprint(n+1))
	})
	server := httptest.NewServer(router)
	browser := &http.Client{Jar: must(cookiejar.New(nil))}
	var counts string
	for range 3 {
		counts += httpGet(browser, server.URL)
	}
	equal("counts", counts, "123")
}

// redisExporter writes some keys and checks that the exported metrics reflect them.
func redisExporter(addr string) {
	c := newGoRedis(addr)
	check(c.MSet(ctx, "a", "12345", "b", 1).Err())
	e := must(exporter.NewRedisExporter("redis://"+addr, exporter.Options{
		Namespace:       "redis",
		CheckSingleKeys: "db0=a",
	}))
	server := httptest.NewServer(e)
	// Retry, because INFO counts the keys in this node's replica, and a follower applies a write
	// slightly later than the leader.
	var metrics string
	retry(func() error {
		metrics = httpGet(http.DefaultClient, server.URL+"/metrics")
		if !strings.Contains(metrics, `redis_db_keys{db="db0"} 2`) {
			return errors.New("the metrics do not report 2 keys")
		}
		return nil
	})
	for _, want := range []string{
		"redis_up 1", `redis_exporter_last_scrape_error{err=""} 0`,
		`redis_db_keys{db="db0"} 2`, "redis_connected_clients ", "redis_memory_used_bytes ",
		"redis_commands_processed_total ", "redis_uptime_in_seconds ",
		`redis_commands_total{cmd="mset"} `, `redis_key_size{db="db0",key="a"} 5`,
	} {
		equal(want, strings.Contains(metrics, "\n"+want), true)
	}
}

// httpGet returns the body of the response to a GET request.
func httpGet(client *http.Client, url string) string {
	r := must(client.Get(url))
	defer r.Body.Close()
	return string(must(io.ReadAll(r.Body)))
}
