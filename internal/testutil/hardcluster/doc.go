// Package hardcluster builds a cluster that has what a quick set-up lacks, and keeps it up for a
// tester: TLS and tenants, a distant master, a slave that can only dial out, a slave of the last
// release, jobs with files, a database on a volume, and spare hosts. README.md says how to
// use it.
//
// One process holds the hosts, the nodes, the delay lines and a light load. A copy of the same
// program, DIR/lab, sends it commands through a Unix socket. Nodes that exit stay down.
//
//	main.go      the flags, and running in the background
//	cluster.go   start and end; running commands as a user
//	programs.go  building and installing the programs
//	host.go      a host, and its one node
//	standard.go  the variant of the meros command, with its work
//	embedded.go  the variant of internal/tests/multihost/product, with its work
//	load.go      the load, and the ledger of what the cluster has confirmed
//	check.go     comparing the cluster with the ledger and the database's journal
//	standstill.go  work that stands still while no problem is listed
//	control.go   the socket, and the table of commands
//	faults.go    the commands that change nodes and links
//	describe.go  the instructions and the status
//	client.go    DIR/lab
package hardcluster
