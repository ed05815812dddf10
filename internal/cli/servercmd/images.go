package servercmd

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// A convention is a way to configure another container image of Redis or Valkey. VegaDB follows none of
// them. It only checks that its own settings have the same effect. See docs/decisions/0135-other-images.md.
type convention struct {
	// names are variables or absolute paths, in which * stands for each of products. They must match exactly,
	// because Kubernetes sets variables such as REDIS_PORT for each Service.
	names string
	// check gets the path, or the variable's value, which is not empty. It returns "" if that is in effect,
	// and otherwise the remedy. A remedy never quotes a value that may be secret.
	check func(d *deployment, value string) (remedy string)
}

const products = "redis valkey keydb"

// conventions are those of Bitnami, unless a comment names other images. Read only.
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
	{"*_RDB_POLICY", (*deployment).checkDurable},
	{"*_EXTRA_FLAGS REDIS_ARGS", (*deployment).checkFlags}, // also Valkey, Redis Stack

	{"*_OVERRIDES_FILE *_CONF_FILE /opt/bitnami/*/etc/*.conf", (*deployment).checkFile},
	{"/opt/bitnami/*/mounted-etc/*.conf /opt/bitnami/*/mounted-etc/overrides.conf", (*deployment).checkFile},
	{"/redis-stack.conf", (*deployment).checkFile}, // Redis Stack

	{"*_DATA_DIR", (*deployment).checkDataDir},
	{"/bitnami/*/data", (*deployment).checkVolume},
	{"/var/lib/* /var/lib/*/data /var/lib/redis-stack", (*deployment).checkVolume}, // Harbor, Red Hat, Redis Stack
}

// The spellings of a boolean variable.
const (
	yes = "yes true 1"
	no  = "no false 0"
)

// when limits a check to some values of a variable.
func when(values string, check func(*deployment, string) string) func(*deployment, string) string {
	return func(d *deployment, value string) string {
		if !slices.Contains(strings.Fields(values), strings.ToLower(value)) {
			return ""
		}
		return check(d, value)
	}
}

// expand returns the names for all products. Each variable has a second form, NAME_FILE.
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

// checkConventions returns one error for all conventions that the deployment uses and that are not in effect.
// Outside the container image, they may be meant for another program: variables then cause only a warning,
// and paths are not checked.
func (d *deployment) checkConventions(table []convention, logger *slog.Logger) error {
	// The image always sets this variable, also for a deployment that replaces the entry point.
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
				logger.Warn("this setting of another container image has no effect", "name", name, "remedy", remedy)
			default:
				problems = append(problems, name+" is not in effect: "+remedy)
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

// valueOf returns the argument for the check of a name; "": the deployment does not use that name.
func (d *deployment) valueOf(c convention, name string) string {
	if isPath(name) {
		return name
	}
	value := d.env.variable(name)
	plain, hasSuffix := strings.CutSuffix(name, "_FILE")
	if value != "" && hasSuffix && slices.Contains(c.expand(), plain) {
		// A file that cannot be read may still hold a password, so it does not count as empty.
		if text, err := d.env.ReadFile(value); err == nil {
			return strings.TrimRight(string(text), "\r\n")
		}
	}
	return value
}

// variable returns the value of an environment variable, or "".
func (env *Env) variable(name string) string {
	for _, entry := range env.Environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}
