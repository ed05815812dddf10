// Package config defines the settings of vega-server (Server, Settings) and vega-router (Router,
// RouterTable).
//
// A Table has one row per setting, with its name, group, help text, limits, and the field that stores it.
// Everything else is generated from the table, so it cannot differ from it:
//
//	--name value     flags, and --help in groups         AddFlags, Help
//	VEGA_NAME        environment (VEGA_ROUTER_NAME)      Resolve
//	name = value     the TOML file of --config           ApplyFile
//	CONFIG GET/SET   own names and Redis's               Parameters, Live
//	docs/configuration.md, docs/router.md                reference_test.go, router_test.go
//
// For settings that a router shares with a server (addresses, users, TLS, limits), the router uses the rows
// of the server's table, with fields in Router.Front.
//
// Precedence: default < file < environment < flag. Example: with memory-limit = "1GiB" in the file and
// --memory-limit 2GiB on the command line, the limit is 2 GiB. An unknown setting is an error, and the
// message suggests the most similar name.
//
// Invariants:
//
//   - Set(String()) of every setting gives the same value, so the output of `vega-server config` is a valid
//     configuration file.
//   - Table.Resolve returns either settings that Validate accepts, or an error of one line.
//   - Only requirepass contains a secret. FileText hides it, and no error quotes it.
//
// Left out: watching the file for changes (use CONFIG SET or a restart), nested tables in the file, and
// settings that only tests need.
package config
