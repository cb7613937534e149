// Package cli assembles the meros command from the packages below it: server, admin, work and slurm
// hold the commands, cmdutil what they share, and apply reads definition files. Tests that run the
// built program are in internal/tests/command.
package cli
