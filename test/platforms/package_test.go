//go:build platforms

package platforms

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/markdown"
)

// guideBlock returns the code block in a guide that starts with the given text.
func guideBlock(t *testing.T, guide, start string) string {
	for _, b := range markdown.Read(t, root+"/docs/"+guide) {
		if strings.HasPrefix(b.Lines[0], start) {
			return strings.Join(b.Lines, "\n")
		}
	}
	t.Fatalf("%s has no code block that starts with %q", guide, start)
	return ""
}

// The steps follow one installation from the first start to its removal.
func TestPackage_ServesAsAnAdministratorExpects(t *testing.T) {
	m := boot(t, 1024)
	m.step(t, "installation on a volume", `
		dpkg --install new.deb
		test -z "$(systemd-analyze verify vega-{server,router,backup}.service vega-backup.timer 2>&1)"
		volume /var/lib/vegadb
		systemctl enable --now vega-server
		redis set greeting hello
		test "$(ps -o user= "$(service MainPID)")" = vegadb
		test "$(stat -c '%U %a' /var/lib/vegadb)" = 'vegadb 700'
		test "$(findmnt -no SOURCE -T /var/lib/vegadb/VEGA)" = /dev/vdb
		systemctl reload vega-server
		sync`)
	t.Run("power cut", func(t *testing.T) {
		acknowledged := m.cutPowerWhileCounting(t)
		m.control(t, "up")
		m.run(t, fmt.Sprintf(`
			eventually redis get counter
			test "$(redis get counter)" -ge %d
			echo "result: %[1]d writes were acknowledged, and $(redis get counter) survived"`, acknowledged))
	})
	m.step(t, "a user chosen by a drop-in", `
		printf '[Service]\nUser=daemon\n' | dropin
		systemctl restart vega-server
		test "$(stat -c %U /var/lib/vegadb/VEGA) $(redis get greeting)" = 'daemon hello'`)
	m.step(t, "archive", `
		install -d -o vegadb -g vegadb -m 700 /srv/vegadb
		dropin <<<'`+guideBlock(t, "install.md", "[Unit]")+`'
		systemctl restart vega-server
		vega-client cluster settings archive /srv/vegadb
		eventually vega-client backup verify /srv/vegadb
		vega-client cluster settings archive ''`)
	m.step(t, "configured data directory", `
		systemctl stop vega-server
		find /srv/vegadb -mindepth 1 -delete
		echo VEGA_DATA_DIR=/srv/vegadb >/etc/default/vega-server
		not systemctl start vega-server
		eventually 'logged "this service has data in /var/lib/vegadb"'
		systemctl stop vega-server
		test -z "$(ls /srv/vegadb)"
		mv /var/lib/vegadb/* /srv/vegadb
		systemctl start vega-server
		test "$(redis get greeting)" = hello
		systemctl stop vega-server
		echo VEGA_DATA_DIR=/srv/unlisted >/etc/default/vega-server
		not systemctl start vega-server
		eventually logged ReadWritePaths
		systemctl stop vega-server
		test -z "$(ls /var/lib/vegadb)"
		mv /srv/vegadb/* /var/lib/vegadb`)
	m.step(t, "retries", `
		echo VEGA_CONFIG=/etc/vegadb/late.toml >/etc/default/vega-server
		not systemctl start vega-server
		not systemctl start vega-router
		eventually '(($(service NRestarts) > 8 && $(systemctl show --value -p NRestarts vega-router) > 8))'
		touch /etc/vegadb/late.toml
		echo 'cluster = "127.0.0.1:8342"' >/etc/vegadb/vega-router.toml
		eventually systemctl is-active vega-server
		eventually systemctl is-active vega-router
		test "$(redis get greeting)" = hello`)
	for _, format := range []struct{ name, install, remove string }{
		{"deb", "dpkg --install new.deb", "dpkg --purge vegadb"},
		{"rpm", rpm + " --upgrade --replacepkgs new.rpm", rpm + " --erase vegadb"},
	} {
		m.step(t, "removal of the "+format.name, format.install+`
			echo 'cluster = "127.0.0.1:8342"' >/etc/vegadb/vega-router.toml
			systemctl enable --now vega-server vega-router vega-backup.timer
			pid=$(service MainPID)
			`+format.install+`
			test "$(service MainPID) $(service UnitFileState)" = "$pid enabled"
			test "$(redis get greeting)" = hello
			`+format.remove+`
			not pgrep vega-
			test -z "$(find /etc/systemd/system -type l -name 'vega-*')"
			test "$(service LoadState)" = not-found
			test "$(stat -c %U /var/lib/vegadb/VEGA)" = vegadb`)
	}
}

// rpm runs the rpm tool on Debian, whose own packages are not in its database.
const rpm = "rpm --nodeps"

// cutPowerWhileCounting increments the key "counter" until it has cut the machine's power, and
// returns the last value that the server acknowledged.
func (m *machine) cutPowerWhileCounting(t *testing.T) (acknowledged int) {
	const writesBeforeCut = 500
	cmd := m.script(t.Context(), "stdbuf -oL redis-cli -p 8342 -r -1 incr counter")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		n, _ := strconv.Atoi(lines.Text()) // other lines count as zero
		acknowledged = max(acknowledged, n)
		if n == writesBeforeCut {
			m.control(t, "cut")
		}
	}
	if acknowledged < writesBeforeCut {
		t.Fatalf("the writer stopped after %d writes", acknowledged)
	}
	return acknowledged
}

// A rollback is possible only while another member runs the old release, so the service forms a
// cluster with a second node that is never upgraded. That node would also refill a service that had
// lost its data, so the test checks that the service keeps the file VEGA, which holds its identity.
func TestPackage_KeepsTheDataOnUpgradeAndRollback(t *testing.T) {
	m := boot(t, 1024)
	m.run(t, "dpkg --extract old.deb old; dpkg --extract new.deb new")
	// byGuide copies a release to the node with the commands from the guide's loop.
	byGuide := func(release string) string {
		script := `host=node; ssh() { (cd /tmp && sh -c "$2"); }; scp() { cp "$1" "$2" /tmp; }`
		for line := range strings.SplitSeq(guideBlock(t, "upgrade.md", "for host in"), "\n") {
			if strings.HasPrefix(line, "  scp") {
				script += "\n" + strings.ReplaceAll(line, "/usr/local/", release+"/usr/")
			} else if strings.HasPrefix(line, "  ssh") {
				script += "\n" + line
			}
		}
		return script
	}
	const onVolume = "mkdir -p -m 700 /var/lib/private; volume /var/lib/private/vegadb"
	for _, c := range []struct {
		name, prepare, old, new string
		restarts                bool // whether new restarts the service
	}{
		{"deb", "", "dpkg --install old.deb", "dpkg --install new.deb", false},
		{"deb with a volume", onVolume, "dpkg --install old.deb", "dpkg --install new.deb", false},
		{"rpm", "", rpm + " --upgrade --oldpackage old.rpm", rpm + " --upgrade new.rpm", false},
		{"guide with a volume", onVolume, byGuide("old"), byGuide("new"), true},
	} {
		m.step(t, c.name, fmt.Sprintf(`
			%s
			install -D -m 644 /dev/stdin /etc/vegadb/secret <<<"$(printf %%064d 12345)"
			join=127.0.0.1:8344,127.0.0.1:9344
			printf 'VEGA_%%s\n' PEER_ADDR=127.0.0.1:8344 JOIN=$join CLUSTER_SECRET_FILE=/etc/vegadb/secret >/etc/default/vega-server
			systemd-run --unit peer /root/old/usr/bin/vega-server --data-dir /root/peer --name peer --addr 127.0.0.1:9342 \
				--admin-addr 127.0.0.1:9343 --peer-addr 127.0.0.1:9344 --join $join --cluster-secret-file /etc/vegadb/secret
			old() {
				%s
			}
			new() {
				%s
			}
			check() {
				"/proc/$(service MainPID)/exe" version | grep -F "$("$1/usr/bin/vega-server" version)"
				cmp /var/lib/vegadb/VEGA manifest
				eventually redis set "$2" yes
				test "$(redis get greeting) $(service UnitFileState)" = 'hello enabled'
			}
			old
			systemctl enable --now vega-server
			eventually redis set greeting hello
			cp /var/lib/vegadb/VEGA manifest
			pid=$(service MainPID)

			new
			if ! %t; then
				test "$(service MainPID)" = "$pid"
				systemctl reload vega-server
				check old before-restart
				systemctl restart vega-server
			fi
			check new upgraded
			test "$(ps -o user= "$(service MainPID)")" = vegadb

			old
			systemctl restart vega-server
			check old rolled-back
			redis get upgraded | grep yes

			new
			systemctl restart vega-server
			check new upgraded-again

			systemctl disable --now vega-server
			systemctl stop peer
			%s --erase vegadb || dpkg --purge vegadb
			umount /dev/vdb || true
			rm -rf /etc/fstab /var/lib/vegadb /var/lib/private/vegadb peer`, c.prepare, c.old, c.new, c.restarts, rpm))
	}
}
