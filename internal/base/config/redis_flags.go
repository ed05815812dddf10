package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/spf13/pflag"
)

// addRedisFlags lets a command line of redis-server work: each setting has its Redis name as a second flag,
// and --bind and --port change the two parts of addr.
func (t *Table[T]) addRedisFlags(flags *pflag.FlagSet) {
	flags.String("bind", "", "the host of addr, as in Redis")
	flags.Uint16("port", 0, "the port of addr, as in Redis")
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		for _, s := range t.Rows {
			if s.Redis == name && name != "" {
				return pflag.NormalizedName(s.Name)
			}
		}
		return pflag.NormalizedName(name)
	})
}

// applyBindAndPort changes addr by the flags --bind and --port.
func (t *Table[T]) applyBindAndPort(flags *pflag.FlagSet, c *T, from Origins) error {
	if !flags.Changed("bind") && !flags.Changed("port") {
		return nil
	}
	if flags.Changed("addr") {
		return errors.New("--addr has a host and a port: give it without --bind and --port")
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
			return errors.New("--bind: give one address, or * for all")
		}
	}
	from[addr.Name] = FromFlag
	return addr.Set(c, net.JoinHostPort(host, port))
}

// BindHost chooses the host of addr from the addresses of Redis's setting bind. others are the addresses on
// which the server will not listen then, except for a second form of loopback. Example: "127.0.0.1 -::1" is
// 127.0.0.1, and "* -::*" is 0.0.0.0.
func BindHost(addresses []string) (host string, others []string) {
	var local, outside []string
	for _, address := range addresses {
		address = strings.TrimPrefix(address, "-") // Redis starts without this address if the machine lacks it
		switch {
		case address == "*", address == "::*", everyAddress(net.JoinHostPort(address, "0")):
			return "0.0.0.0", nil // Go listens on IPv6 too
		case IsLoopback(address):
			local = append(local, address)
		default:
			outside = append(outside, address)
		}
	}
	switch {
	case len(outside) > 0:
		return outside[0], append(outside[1:], local...)
	case len(local) > 0:
		return local[0], nil
	}
	return "", nil
}

// IsLoopback reports whether only this machine can reach a host.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || (err == nil && ip.Unmap().IsLoopback())
}
