package servercmd

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// A convention is an environment variable or path through which another Redis or Valkey container
// image is configured, such as REDIS_PASSWORD. VegaDB does not implement these conventions.
// Ignoring them silently could leave a server without its password or its volume, so it checks at
// startup that its own settings have the same effect. See docs/design/deployment.md.
type convention struct {
	// names is a space-separated list of variable names or absolute paths, in which * is replaced
	// by each word in products. Variables are matched by their exact names, because Kubernetes sets
	// unrelated variables such as REDIS_PORT for every Service.
	names string
	// check is called with the path, or with the variable's non-empty value. It returns "" if the
	// server's settings have the same effect, and otherwise advice on how to fix them. The advice
	// never quotes a value that might be secret.
	check func(d *deployment, value string) (remedy string)
}

// products lists the words that replace "*" in a convention's names.
const products = "redis valkey keydb"

// conventions lists all known conventions. They come from Bitnami's images unless a comment says
// otherwise. The slice must not be modified.
var conventions = []convention{
	{"*_PASSWORD", (*deployment).checkPassword},                                         // also Red Hat, Ubuntu
	{"REDIS_HOST_PASSWORD DFLY_requirepass DFLY_PASSWORD", (*deployment).checkPassword}, // Nextcloud, Dragonfly
	{"ALLOW_EMPTY_PASSWORD", when(no, (*deployment).checkPassword)},
	{"*_ACLFILE KEYDB_ACL_FILE", (*deployment).checkUsers},
	{"*_DISABLE_COMMANDS", (*deployment).checkDisabledCommands},
	{"*_TLS_ENABLED", when(yes, (*deployment).checkTLS)},
	{"*_TLS_AUTH_CLIENTS", when(yes, (*deployment).checkClientCertificates)},
	{"*_ALLOW_REMOTE_CONNECTIONS", when(no, (*deployment).checkLoopback)},
	{"*_PORT_NUMBER", (*deployment).checkPort},
	{"*_REPLICATION_MODE", when("slave replica", (*deployment).checkCluster)},
	{"KEYDB_ACTIVE_REPLICA", when(yes, (*deployment).checkCluster)},
	{"*_NODES *_SENTINEL_QUORUM *_MASTER_SET *_PRIMARY_SET", (*deployment).checkCluster},
	{"*_AOF_ENABLED", when(yes, (*deployment).checkDurable)},
	{"*_RDB_POLICY", (*deployment).checkSchedule},
	{"REDISBLOOM_ARGS", (*deployment).checkBloomDefaults},  // Redis Stack
	{"*_EXTRA_FLAGS REDIS_ARGS", (*deployment).checkFlags}, // also Valkey, Redis Stack

	{"*_OVERRIDES_FILE *_CONF_FILE /opt/bitnami/*/etc/*.conf", (*deployment).checkFile},
	{"/opt/bitnami/*/mounted-etc/*.conf /opt/bitnami/*/mounted-etc/overrides.conf", (*deployment).checkFile},
	{"/redis-stack.conf", (*deployment).checkFile}, // Redis Stack

	{"*_DATA_DIR", (*deployment).checkDataDir},
	{"/bitnami/*/data", (*deployment).checkVolume},
	{"/var/lib/* /var/lib/*/data /var/lib/redis-stack", (*deployment).checkVolume}, // Harbor, Red Hat, Redis Stack
}

// The accepted spellings of boolean values, separated by spaces.
const (
	yes = "yes true 1"
	no  = "no false 0"
)

// when returns a check that runs check only if the variable has one of the space-separated values,
// ignoring case.
func when(values string, check func(*deployment, string) string) func(*deployment, string) string {
	return func(d *deployment, value string) string {
		if !slices.Contains(strings.Fields(values), strings.ToLower(value)) {
			return ""
		}
		return check(d, value)
	}
}

// expand returns the convention's names with * replaced by each product. For every variable NAME it
// also returns NAME_FILE, which names a file that holds the value.
func (c convention) expand() (names []string) {
	for pattern := range strings.FieldsSeq(c.names) {
		for product := range strings.FieldsSeq(products) {
			if isPath(pattern) {
				names = append(names, strings.ReplaceAll(pattern, "*", product))
			} else {
				name := strings.ReplaceAll(pattern, "*", strings.ToUpper(product))
				names = append(names, name, name+"_FILE")
			}
			if !strings.Contains(pattern, "*") {
				break
			}
		}
	}
	return names
}

func isPath(name string) bool { return strings.HasPrefix(name, "/") }

// checkConventions returns a single error that lists every convention the deployment uses but that
// has no effect on the server. Conventions listed in VEGA_IMAGE_IGNORE only cause a warning.
//
// Outside the container image, a variable or path may be meant for another program, so variables
// only cause a warning and paths are not checked at all.
func (d *deployment) checkConventions(table []convention, logger *slog.Logger) error {
	// The image always sets this variable, even if the deployment overrides the entry point.
	inImage := d.env.variable(config.EnvPrefix+"PROTECTED_MODE") != ""
	ignored := strings.Fields(strings.ReplaceAll(d.settings.ImageIgnore, ",", " "))
	var problems []string
	for _, c := range table {
		for _, name := range c.expand() {
			value := d.valueOf(c, name)
			if value == "" || (isPath(name) && !inImage) {
				continue
			}
			switch remedy := c.check(d, value); {
			case remedy == "":
			case !inImage || slices.Contains(ignored, name):
				logger.Warn("this setting is meant for another container image and has no effect",
					"name", name, "remedy", remedy)
			default:
				problems = append(problems, name+" is not in effect: "+remedy)
				// The error suggests a VEGA_IMAGE_IGNORE value that includes this name.
				ignored = append(ignored, name)
			}
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("this container is set up for another image. %s. To start anyway, set VEGA_IMAGE_IGNORE=%s",
		strings.Join(problems, ". "), strings.Join(ignored, ","))
}

// valueOf returns the argument to pass to c.check for the given variable or path. It returns "" if
// the variable is unset or empty. For a NAME_FILE variable, it returns the file's contents.
func (d *deployment) valueOf(c convention, name string) string {
	if isPath(name) {
		return name
	}
	value := d.env.variable(name)
	plain, hasSuffix := strings.CutSuffix(name, "_FILE")
	if value != "" && hasSuffix && slices.Contains(c.expand(), plain) {
		// An unreadable file may still contain a password, so it must not be treated as empty. In
		// that case, the file name is returned.
		if text, err := d.env.ReadFile(value); err == nil {
			return strings.TrimRight(string(textfile.Decode(text)), "\r\n")
		}
	}
	return value
}

// variable returns the value of the named environment variable, or "" if it is not set.
func (env *Env) variable(name string) string {
	for _, entry := range env.Environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}
