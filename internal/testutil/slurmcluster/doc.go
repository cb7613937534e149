// Package slurmcluster starts clusters that answer Slurm's commands: a real Slurm, or Meros with
// `meros slurm install`. Both look alike to a script. It runs as the user nobody on the host login,
// and all hosts share /home.
//
// Each host has its own network, mount and UTS namespace, with no route out of the cluster. The
// package needs Linux, root, iproute2, nftables, unshare and setpriv.
package slurmcluster
