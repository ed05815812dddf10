package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/spf13/pflag"
)

// addRedisFlags adds support for redis-server command lines. It makes each setting's Redis name an
// alias for its flag, so that --maxmemory means --memory-limit. It also adds --bind and --port,
// because VegaDB has a single host:port setting, addr, where Redis has two.
func (t *Table[T]) addRedisFlags(flags *pflag.FlagSet) {
	flags.String("bind", "", "Host part of addr, as in Redis")
	flags.Uint16("port", 0, "Port part of addr, as in Redis")
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		for _, s := range t.Rows {
			if s.Redis == name && name != "" {
				return pflag.NormalizedName(s.Name)
			}
		}
		return pflag.NormalizedName(name)
	})
}

// applyBindAndPort updates the addr setting in c from the --bind and --port flags, if either was
// given, and records in from that the value came from a flag. Each flag replaces only its own half,
// so --port 6379 turns 127.0.0.1:8342 into 127.0.0.1:6379.
func (t *Table[T]) applyBindAndPort(flags *pflag.FlagSet, c *T, from Origins) error {
	if !flags.Changed("bind") && !flags.Changed("port") {
		return nil
	}
	if flags.Changed("addr") {
		return errors.New("--addr sets both the host and the port: use it without --bind and --port")
	}
	addr := t.row("addr")
	host, port, err := net.SplitHostPort(addr.Get(c))
	if err != nil {
		return &ValueError{addr.Name, fmt.Errorf("%q is not host:port", addr.Get(c))}
	}
	if flags.Changed("port") {
		port = flags.Lookup("port").Value.String()
	}
	if flags.Changed("bind") {
		var others []string
		host, others = BindHost(strings.Fields(flags.Lookup("bind").Value.String()))
		if host == "" || len(others) > 0 {
			return errors.New("--bind: specify one address, or * for all")
		}
	}
	from[addr.Name] = FromFlag
	return addr.Set(c, net.JoinHostPort(host, port))
}

// BindHost picks the host for addr from the addresses in Redis's bind setting, since VegaDB listens
// on only one. For example, "127.0.0.1 -::1" yields 127.0.0.1, and "* -::*" yields 0.0.0.0. It also
// returns the addresses that the server will not listen on, unless all of the addresses are
// loopback addresses.
func BindHost(addresses []string) (host string, others []string) {
	var local, external []string
	for _, address := range addresses {
		// In Redis, a leading "-" marks an address as optional.
		address = strings.TrimPrefix(address, "-")
		switch {
		case address == "*", address == "::*", isWildcard(net.JoinHostPort(address, "0")):
			return "0.0.0.0", nil // Go also listens on IPv6 for this address
		case IsLoopback(address):
			local = append(local, address)
		default:
			external = append(external, address)
		}
	}
	switch {
	case len(external) > 0:
		return external[0], append(external[1:], local...)
	case len(local) > 0:
		return local[0], nil
	}
	return "", nil
}

// IsLoopback reports whether host is localhost or a loopback IP address.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || (err == nil && ip.Unmap().IsLoopback())
}
