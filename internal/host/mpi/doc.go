// Package mpi runs an Open MPI program across the members of a launcher group, without ssh or a
// shared directory.
//
// Each member's command is [Program], which the supervisor runs from the slave's own executable as
// an ordinary process of the task. Rank 0, the leader, listens on a port of its resources, and the
// others connect to it. It then starts mpirun with a stand-in for ssh that only writes down the
// command line of each Open MPI daemon, and sends every member its line. Each member counts as one
// host, so its rank runs under the member's own user, limits and sandbox.
//
// Only the leader listens, and it runs nothing that it receives. Both ends of a connection prove by
// TLS that they have the group's key, which the launcher makes anew for each attempt.
package mpi
