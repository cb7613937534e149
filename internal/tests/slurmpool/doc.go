// Package slurmpool tests deploy/slurm-provider against a real Slurm. It is slow, so only .ci/soak
// runs it, with the build tag soak.
package slurmpool
