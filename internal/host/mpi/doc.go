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
//
// # Failures
//
//   - If a rank fails, the job ends with its exit status, and the output names the rank and its
//     host; under Open MPI 5, a rank that was talking to it may abort first and give the status.
//   - If Open MPI 5's mpirun deadlocks, as it can after a rank's failure, it is killed after 5
//     seconds, and the job fails with status 1.
//   - If a host is silent for a minute (-e MEROS_MPI_TIMEOUT=30s changes that), the job fails, and
//     the output names the host.
//   - If mpirun or the program is missing, the job fails with status 127, and that rank's output
//     names the host.
//   - If a rank has not connected after 15 minutes, the job fails; the output names the rank after
//     20 seconds.
//
// The daemons of Open MPI 5 take their settings from PRTE_MCA_ variables. Unless the user's
// settings name network devices, ranks use the device that leads to the slave of rank 0.
package mpi
