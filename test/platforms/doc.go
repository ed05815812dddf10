// Package platforms tests VegaDB on systems that the other tests do not reach. Run it with "make
// test-platforms", on Debian and as root, and select tests with RUN. The tests have the build tag
// "platforms", and each of them installs the Debian packages that it needs.
package platforms
