// Package cgroup finds the Linux control groups that limit this process, in cgroup v1 and v2, and reads
// their CPU quotas. It assumes the usual mount points below /sys/fs/cgroup. Files that cannot be read
// count as no limit, so its functions are safe to call on any system.
package cgroup
