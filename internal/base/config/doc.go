// Package config defines, loads and validates the settings of vega-server ([Server], [Settings])
// and vega-router ([Router], [RouterTable]).
//
// Each binary's settings are described by a [Table] with one row per setting. A row specifies the
// setting's name, group, help text and valid range, and the field that stores its value. Every way
// of setting or documenting a value is derived from the table, so they cannot drift apart:
//
//	--name value     flags and --help                      AddFlags, Help
//	VEGA_NAME        environment (or VEGA_ROUTER_NAME)     Resolve
//	name = value     the TOML file named by --config       ApplyFile
//	CONFIG GET/SET   VegaDB names and Redis names          Parameters, Live
//	docs/configuration.md, docs/router.md                  reference_test.go, router_test.go
//
// A router shares many settings with a server, such as addresses, TLS and limits. For these it
// reuses the rows of the server's table and stores the values in Router.Front.
//
// Flags override environment variables, which override the file, which overrides the defaults. For
// example, with memory-limit = "1GiB" in the file and --memory-limit 2GiB on the command line, the
// limit is 2 GiB. An unknown setting is an error, and the message suggests the most similar name.
//
// # Invariants
//
//   - Every value survives a round trip through String and Set, so the output of `vega-server
//     config` is a valid configuration file.
//   - [Table.Resolve] returns either settings that pass Validate or a single-line error.
//   - The only setting that contains a secret is requirepass. [Table.FileText] hides it, and errors
//     never quote it.
//
// The package does not watch the file for changes (use CONFIG SET or restart the server), does not
// support nested TOML tables, and does not define settings that only tests need.
package config
