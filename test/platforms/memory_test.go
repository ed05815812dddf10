//go:build platforms

package platforms

import (
	"fmt"
	"testing"
)

// memoryFunctions extends guestFunctions. The function fill writes values of 20 kB until the server
// returns OOM. The function serves checks that the full server has not been restarted, and that it
// can still read and delete keys.
const memoryFunctions = `
fill() {
	redis set greeting hello
	redis set doomed hello
	pid=$(service MainPID)
	eventually 'redis-benchmark -p 8342 -t set -d 20000 -r 1000000000 -n 1000000 -c 4 -P 8 -q 2>&1 | tail -c 300 | grep OOM'
	serves
}
serves() {
	test "$(service MainPID) $(redis get greeting) $(redis del "$(redis randomkey | sed s/greeting/doomed/)")" = "$pid hello 1"
	echo "result: $(($(info used_memory) >> 20)) MiB of data, a budget of $(($(info memory_budget) >> 20)) MiB,"\
		"$(awk '/MemAvailable/ { print int($2 / 1024) }' /proc/meminfo) MiB available"
}
empty() {
	systemctl stop vega-server
	systemctl revert vega-server
	find /var/lib/vegadb/ -mindepth 1 -delete
}
`

// Without any limit, a full server must leave the system enough memory to avoid thrashing.
func TestMemory_FullServerLeavesTheMachineResponsive(t *testing.T) {
	for _, mib := range []int{512, 1024} {
		t.Run(fmt.Sprint(mib, "MiB"), func(t *testing.T) {
			boot(t, mib).run(t, memoryFunctions+`
				dpkg --install new.deb
				systemctl start vega-server
				logged "reserve for the system"
				fill
				redis save
				awk '/MemAvailable/ { exit $2 < 32 * 1024 }' /proc/meminfo
				systemctl restart vega-server
				pid=$(service MainPID)
				serves`)
		})
	}
}

func TestMemory_BudgetFollowsTheKernelsLimits(t *testing.T) {
	m := boot(t, 1024)
	m.run(t, "dpkg --install new.deb; mkdir /var/lib/vegadb")
	step := func(name, text string) { m.step(t, name, memoryFunctions+"empty\n"+text) }
	step("MemoryHigh", `
		systemctl set-property vega-server MemoryHigh=192M MemoryMax=384M
		systemctl start vega-server
		logged memory.high
		fill
		awk '$1 == "anon" { exit $2 > 192 * 2^20 }' "/sys/fs/cgroup$(service ControlGroup)/memory.stat"`)
	step("set-property", `
		systemctl set-property vega-server MemoryMax=256M
		systemctl start vega-server
		small=$(info maxmemory)
		fill
		systemctl set-property vega-server MemoryMax=512M
		eventually '(($(info maxmemory) > 2 * small))'
		redis set fits again
		systemctl set-property vega-server MemoryMax=320M
		eventually '(($(info maxmemory) < 2 * small))'
		fill
		(($(info used_memory) > small))
		redis flushall
		systemctl set-property system.slice MemoryHigh=200M --runtime
		eventually '(($(info memory_budget) < 200 << 20))'
		systemctl set-property system.slice MemoryHigh=infinity --runtime`)
	step("strict overcommit", `
		sysctl vm.overcommit_memory=2
		systemctl start vega-server
		logged "commit limit"
		fill
		redis save
		serves
		redis flushall
		eventually redis set fits again
		sysctl vm.overcommit_memory=0`)
}

// Release 0.4.0 accepts more data than the current budget of a 512 MiB machine allows.
func TestMemory_UpgradedNodeKeepsDataAboveItsBudget(t *testing.T) {
	bootWithOld(t, 512, "1f031e249").run(t, memoryFunctions+`
		dpkg --install old.deb
		systemctl start vega-server
		redis set greeting hello
		redis-benchmark -p 8342 -t set -d 20000 -r 1000000000 -n 17000 -c 4 -P 8 -q >/dev/null
		keys=$(redis dbsize)
		systemctl stop vega-server
		dpkg --install new.deb
		systemctl start vega-server
		pid=$(service MainPID)
		test "$(redis dbsize)" = "$keys"
		(($(info used_memory) > $(info memory_budget)))
		redis set more data 2>&1 | grep OOM
		serves
		redis-cli -p 8342 --scan --pattern 'key:*' | head -n 6000 | xargs redis-cli -e -p 8342 del
		eventually redis set more data
		serves`)
}
