// Package systemd tests deploy/install and the units under a real systemd, in a virtual machine.
//
// CI runs deploy/install and the units under Debian 12's systemd 252 in a virtual machine: start,
// daemon-reload, a restart and a crash with running tasks, a takeover from /meros, a scope without
// root, an upgrade of the units, the page cache of ended jobs, and the order of units in a reboot.
//
// The units for an outside CA are only checked with systemd-analyze. A service's own cgroup is
// tested on a simulated tree, and systemd --user is not run.
package systemd
