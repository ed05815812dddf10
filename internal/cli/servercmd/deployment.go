package servercmd

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/redisconf"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// deployment describes a server that is about to start, possibly in a container that was set up for
// another Redis image. Such images are configured through conventions, such as the REDIS_PASSWORD
// variable or a volume at /bitnami/redis/data, which VegaDB does not implement. The check methods
// in this file ensure that no convention is silently ignored.
//
// The conventions table in images.go maps each variable or path to a check method. The method
// receives the variable's value or the path, and verifies that VegaDB's own settings have the same
// effect. It returns "" if they do, and otherwise a remedy that tells the operator what to change.
type deployment struct {
	env        *Env
	settings   config.Server
	volume     volume
	importPath string // the value of --import

	// checkedMounts lists the mount points that checkVolume has already examined.
	checkedMounts []string
}

// remedyUnless returns remedy, or "" if the convention is already in effect.
func remedyUnless(inEffect bool, remedy string) string {
	if inEffect {
		return ""
	}
	return remedy
}

func (d *deployment) checkPassword(string) string {
	return remedyUnless(d.needsLogin(), "set the password with --requirepass or VEGA_REQUIREPASS")
}

// needsLogin reports whether the settings require clients to authenticate.
func (d *deployment) needsLogin() bool {
	c := &d.settings
	if c.RequirePass != "" {
		return true
	}
	if c.UsersFile == "" && c.InlineUsers == "" {
		return c.ExpectsPasswords() && !c.AllowNoAuth // users come from the cluster
	}
	users, err := auth.NewManager(types.Table(), d.env.FS, c, nil)
	// If the users cannot be loaded, startup fails later with the same error.
	return err != nil || !users.StartsOpen()
}

func (d *deployment) checkUsers(string) string {
	return remedyUnless(d.settings.UsersFile != "", "specify the file with --aclfile")
}

// checkDisabledCommands checks that the server has disabled every command in the comma-separated
// list.
func (d *deployment) checkDisabledCommands(list string) string {
	var flags []string
	for name := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		flags = append(flags, "--rename-command", name, "")
	}
	inEffect, _ := d.hasEffectOf(flags...)
	return remedyUnless(inEffect, `add --rename-command NAME "" for each command`)
}

func (d *deployment) checkTLS(string) string {
	return remedyUnless(d.settings.TLSCert != "",
		"add --port 0, --tls-port, --tls-cert-file, --tls-key-file and --tls-ca-cert-file")
}

func (d *deployment) checkClientCertificates(string) string {
	return remedyUnless(d.settings.TLSCert == "" || d.settings.TLSClientCA != "", "add --tls-client-ca")
}

func (d *deployment) checkLoopback(string) string {
	host, _, _ := net.SplitHostPort(d.settings.Addr) // the settings have been validated
	tlsHost, _, _ := net.SplitHostPort(cmp.Or(d.settings.TLSAddr, d.settings.Addr))
	return remedyUnless(config.IsLoopback(host) && config.IsLoopback(tlsHost), "add --bind 127.0.0.1")
}

// checkPort checks a variable that sets a client port. The variable is harmless if it holds Redis's
// default port, or if the server has no plaintext port.
func (d *deployment) checkPort(port string) string {
	plain, secure := d.settings.RedisPorts()
	isHarmless := port == redisconf.DefaultPort || d.settings.AddrRequiresTLS()
	return remedyUnless(isHarmless || port == plain || port == secure, "add --port")
}

// checkCluster checks a variable that would make Redis a replica or a member of a cluster.
func (d *deployment) checkCluster(string) string {
	return remedyUnless(d.settings.HasPeers(),
		"this node would accept writes independently, so form a cluster with --join (docs/cluster.md)")
}

func (d *deployment) checkDurable(string) string {
	return remedyUnless(!d.settings.InMemory, "add --appendonly yes and remove --in-memory")
}

// checkSchedule checks a schedule for dump.rdb, such as "900#1 300#10". A cluster member never
// writes that file, so there is no flag to suggest.
func (d *deployment) checkSchedule(policy string) string {
	schedule := strings.Join(strings.Fields(strings.ReplaceAll(policy, "#", " ")), " ")
	return remedyUnless(d.settings.Save == schedule || d.settings.HasPeers(), `add --save "`+schedule+`"`)
}

// checkBloomDefaults checks the arguments of the Bloom module, which decide how large and how
// accurate the filters of BF.ADD are. No setting has that effect.
func (d *deployment) checkBloomDefaults(string) string {
	return "BF.ADD has fixed defaults, so remove the variable, and create other filters with BF.RESERVE"
}

// checkFlags checks a variable that holds additional command-line flags for Redis.
func (d *deployment) checkFlags(text string) string {
	if strings.Contains(spaced(d.env.Args), spaced(strings.Fields(text))) {
		return "" // a shell or the entry point already passed them as arguments
	}
	words, valid := resp.SplitJoinedWords([]byte(text))
	var args []string
	for _, word := range words {
		args = append(args, string(word))
	}
	inEffect, flags := d.hasEffectOf(args...)
	return remedyUnless(valid && inEffect, "move its flags"+spaced(flags)+"to the container's command")
}

// spaced joins words with spaces and adds a space at each end, so that a substring search matches
// only whole words.
func spaced(words []string) string { return strings.TrimRight(" "+strings.Join(words, " "), " ") + " " }

// checkFile checks a configuration file that another image would load implicitly.
func (d *deployment) checkFile(path string) string {
	// Bitnami's Helm chart mounts such a file, but starts the server with an edited copy that has
	// the same base name.
	readsCopy := slices.ContainsFunc(d.volume.names.Lines, func(l *redisconf.Line) bool {
		return filepath.Base(l.File) == filepath.Base(path)
	})
	if _, err := d.env.ReadFile(path); readsCopy || errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	inEffect, _ := d.hasEffectOf("--include", path)
	return remedyUnless(inEffect, "add --include "+path)
}

// hasEffectOf reports whether the server's settings are equivalent to, or safer than, the settings
// that the given Redis arguments would produce. It also returns the names of the flags in args.
func (d *deployment) hasEffectOf(args ...string) (inEffect bool, flags []string) {
	var line redisconf.CommandLine
	// With an empty flag set, Take consumes the Redis arguments and returns any others. Apply then
	// computes the settings that those arguments would produce.
	unknown := line.Take(args, pflag.NewFlagSet("", pflag.ContinueOnError))
	result, err := line.Apply(d.settings, redisconf.Options{ReadFile: d.env.ReadFile, Glob: filepath.Glob})
	return len(unknown) == 0 && err == nil && d.satisfies(result), line.FlagNames()
}

// satisfies reports whether the server's settings match the requested settings, ignoring harmless
// differences such as the log level or a stricter fsync policy.
func (d *deployment) satisfies(requested *redisconf.Result) bool {
	have := d.settings
	want := requested.Settings
	if requested.Dir != "" && !sameFile(requested.Dir, d.volume.dir) {
		return false
	}
	for _, name := range want.DisabledCommandNames() {
		if !slices.Contains(have.DisabledCommandNames(), name) {
			return false
		}
	}
	// Copy the fields that are allowed to differ, so that the final comparison ignores them.
	want.DataDir = have.DataDir
	want.DisabledCommands = have.DisabledCommands
	// This is safe to ignore, because Apply fails if the arguments request persistence from an
	// in-memory server.
	want.InMemory = have.InMemory
	want.LogLevel = have.LogLevel
	if have.Fsync == config.FsyncAlways {
		want.Fsync = have.Fsync
	}
	if d.needsLogin() {
		want.RequirePass = have.RequirePass
		want.ProtectedMode = have.ProtectedMode
	}
	return want == have
}

// checkDataDir checks a variable that names the data directory.
func (d *deployment) checkDataDir(dir string) string {
	// When an env file is shared between containers, the variable often names a directory that
	// exists only on the host.
	if _, err := os.Stat(dir); !filepath.IsAbs(dir) || errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return remedyUnless(d.uses(dir, dir), "add --dir "+dir)
}

// checkVolume checks whether a volume is mounted at another image's data directory without the
// server using it. This is a problem even if the volume is empty, because new writes would be lost
// when the container is removed.
func (d *deployment) checkVolume(dir string) string {
	mount := d.mountOf(dir)
	// A mount at /var or /var/lib is usually part of the system rather than a data volume, so it
	// counts only if Redis data is present.
	isSystemMount := mount == "/var" || mount == "/var/lib"
	if mount == "/" || (isSystemMount && !d.hasRedisData(dir)) {
		return ""
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		// The other image would create the directory, so check the volume itself. Several
		// conventions may point into the same volume, and it should be reported only once.
		if slices.Contains(d.checkedMounts, mount) {
			return ""
		}
		dir = mount
	}
	d.checkedMounts = append(d.checkedMounts, mount)
	return remedyUnless(d.uses(dir, mount), "add --dir "+dir+" to keep the data on that volume")
}

// uses reports whether the server takes over any data that Redis left in dir, and stores its own
// data under root. An import from under root is also accepted, and so is an in-memory server if dir
// contains no Redis data.
func (d *deployment) uses(dir, root string) bool {
	if sameFile(d.volume.dir, dir) || (d.importPath != "" && isInside(d.importPath, root)) {
		return true
	}
	if d.settings.InMemory {
		return !d.hasRedisData(dir)
	}
	// Once a server has run in the data directory, its own data supersedes any Redis files in dir.
	hasStarted, _, _ := datadir.Peek(d.env.FS, d.settings.DataDir) // volume.plan reports the error
	return isInside(d.settings.DataDir, root) && (hasStarted || !d.hasRedisData(dir))
}

// hasRedisData reports whether dir contains Redis data files. An unreadable directory is assumed to
// contain some.
func (d *deployment) hasRedisData(dir string) bool {
	other := volume{dir: dir, names: d.volume.names}
	files, err := other.files()
	return len(files) > 0 || err != nil
}

// mountOf returns the innermost mount point that contains path.
func (d *deployment) mountOf(path string) string {
	const mountPoint = 4                               // field index; see proc_pid_mountinfo(5)
	table, _ := d.env.ReadFile("/proc/self/mountinfo") // exists only on Linux
	innermost := "/"
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) > mountPoint && strings.HasPrefix(path+"/", fields[mountPoint]+"/") {
			innermost = max(innermost, fields[mountPoint]) // the longer prefix sorts last
		}
	}
	return innermost
}

// isInside reports whether path, which need not exist, is dir or a descendant of dir.
func isInside(path, dir string) bool {
	path, _ = filepath.Abs(path) // on error, the function returns false
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if sameFile(path, dir) {
			return true
		}
	}
	return false
}

// sameFile reports whether a and b refer to the same file, even through a link or a volume that is
// mounted twice.
func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
