//go:build container

package container

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/markdown"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file follows the guide to replacing Redis.

const guide = "../../docs/replace-redis.md"

// readGuide returns the guide's compose file, and the arguments of its docker compose commands.
func readGuide(t *testing.T) (file string, commands [][]string) {
	for _, block := range markdown.Read(t, guide) {
		if block.Language == "yaml" {
			file = strings.Join(block.Lines, "\n") + "\n"
		}
		for _, line := range block.Lines {
			if args, ok := strings.CutPrefix(line, "docker compose "); ok {
				commands = append(commands, strings.Fields(args))
			}
		}
	}
	return file, commands
}

func TestGuide_KeepsEveryWriteFromRedisAndBack(t *testing.T) {
	for _, dir := range []string{"/data", "/store"} {
		t.Run(dir[1:], func(t *testing.T) {
			file, commands := readGuide(t)
			if dir != "/data" {
				file = strings.Replace(file, ":/data", ":"+dir, 1) + "    working_dir: " + dir + "\n"
			}
			// A real Redis runs as root in our image, so that the test needs no registry.
			redisFile := strings.Replace(file, `volumes: [`, `volumes: ["`+filepath.Dir(filepath.Dir(*redisPath))+`:/redis:ro", `, 1) +
				"    entrypoint: [env, PATH=/redis/bin]\n    healthcheck: {disable: true}\n"
			path := filepath.Join(t.TempDir(), "compose.yaml")
			p := openProject(t, path, "redis")
			expected := "from Redis"
			// write checks that the previous write is still there, and makes another.
			write := func(value string) {
				t.Helper()
				client := p.service("redis").client("secret")
				wantValue(t, client, "k", expected)
				must(t, client.Set(t.Context(), "k", value, 0).Err())
				expected = value
			}
			startRedis := func() {
				must(t, os.WriteFile(path, []byte(redisFile), 0o600))
				p.compose("up", "--detach")
				suite.EventuallySucceeds(t, func() error { return p.service("redis").client("secret").Ping(t.Context()).Err() })
			}

			startRedis()
			p.service("redis").wantChecks(check{"redis-cli -a secret set k 'from Redis' && sleep 2", 0, "OK"})
			must(t, os.WriteFile(path, []byte(file), 0o600))
			for _, args := range commands {
				if args[0] == "up" {
					p.up()
				} else {
					p.compose(args...)
				}
			}
			write("before down")
			p.compose("down")
			p.up()
			write("before the kill")
			p.compose("kill")
			p.up()
			write("before the export")
			p.service("redis").wantChecks(check{"export VEGA_PASSWORD=secret; vega-client dump dump.rdb && " +
				"vega-client dump /data/export.rdb && redis-cli -a secret --rdb copy.rdb", 0, ""})
			p.compose("stop")
			p.up()

			// A typical backup job must produce a file from which Redis loads the latest write.
			write("before the backup")
			p.service("redis").wantChecks(check{`export REDISCLI_AUTH=secret; last=$(redis-cli lastsave); sleep 1
				redis-cli -e bgsave && while [ "$(redis-cli lastsave)" = "$last" ]; do sleep 0.1; done
				mkdir backup && cp dump.rdb backup`, 0, "started"})
			redisFile = strings.Replace(redisFile, "--appendonly yes", "--dir backup", 1)
			startRedis()
			write("back in Redis")
		})
	}
}

func TestWorkingDirectory_IsNeverExchangedForAnEmptyOne(t *testing.T) {
	const store = " --workdir /store --volume "
	t.Run("data only in the image's volume", func(t *testing.T) {
		c := run(t, "--volume "+usedVolume(t, 1000)+":/data"+store+directory(t, 0)+":/store")
		startFile{user: 1000}.check(t, c)
		wantValue(t, c.client(""), "old", "from Redis")
		c.wantChecks(check{"vega-client dump dump.rdb", 0, ""})
		startFile{user: 1000}.check(t, c)
	})
	t.Run("another owner", func(t *testing.T) {
		startFile{user: 1000}.check(t, run(t, store+usedVolume(t, 1000)+":/store"))
	})
	t.Run("data in both", func(t *testing.T) {
		run(t, "--volume "+usedVolume(t, 999)+":/data"+store+usedVolume(t, 1000)+":/store").wantFailure("both /store and /data")
	})
	t.Run("not writable", func(t *testing.T) {
		run(t, "--user 999"+store+directory(t, 0)+":/store").wantFailure("/store", "permission denied")
	})
}

func TestHealthChecks_DoNotInheritAStartPeriod(t *testing.T) {
	c := run(t, "--health-cmd false --health-interval 1s")
	suite.Eventually(t, "the container is unhealthy", func() bool { return c.health() == "unhealthy" })
}

// snapshotVolume returns the options that mount a snapshot of string values at /data.
func snapshotVolume(t *testing.T, keys, valueBytes int) string {
	dir := directory(t, 999)
	f, err := os.Create(filepath.Join(dir, "dump.rdb"))
	must(t, err)
	defer f.Close()
	w := rdb.NewWriter(f)
	value := rdb.Dump(&rdb.Value{Text: make([]byte, valueBytes)})
	for i := range keys {
		must(t, w.Add(0, fmt.Append(nil, i), 0, value))
	}
	must(t, w.Close())
	return " --volume " + dir + ":/data"
}

// A cache that is twice the size of its container must fill the share that the guide promises.
func TestMemory_FullCacheStartsWithTheShareInTheGuide(t *testing.T) {
	text, err := os.ReadFile(guide)
	must(t, err)
	for _, mib := range []int{64, 128, 256} {
		share := regexp.MustCompile(fmt.Sprintf(`\| %d MiB \| (\d+) MiB`, mib)).FindSubmatch(text)[1]
		c := run(t, fmt.Sprintf("--memory %dm", mib)+snapshotVolume(t, mib*2000, 1000), "--maxmemory-policy", "allkeys-lru")
		c.awaitHealthy()
		c.wantChecks(check{`redis-cli info memory | grep -E "^maxmemory_human:` + string(share) + `\b"`, 0, ""})
		startFile{}.check(t, c)
	}
}

func TestMemory_AdviceInTheErrorWorks(t *testing.T) {
	for _, test := range []struct {
		memory           string
		keys, valueBytes int
	}{{"64m", 22_000, 1000}, {"256m", 187_000, 1000}, {"512m", 1, 70 << 20}, {"64m", 2, 30 << 20}} {
		volume := snapshotVolume(t, test.keys, test.valueBytes)
		failed := run(t, "--memory "+test.memory+volume)
		failed.wantFailure("import /data/dump.rdb")
		if size := regexp.MustCompile(`at least (\d+) MiB`).FindStringSubmatch(failed.log()); size != nil {
			test.memory = size[1] + "m"
		}
		flags := regexp.MustCompile(`--proto-max-bulk-len \w+`).FindAllString(failed.log(), 1)
		c := run(t, "--memory "+test.memory+volume, flags...)
		c.awaitHealthy()
		c.wantChecks(check{"redis-cli dbsize", 0, fmt.Sprint(test.keys)})
	}
}
