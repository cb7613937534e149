// Package slurm tests the commands of `meros slurm install` from outside: against a real Slurm, and
// with Dask, submitit and Parsl.
package slurm
