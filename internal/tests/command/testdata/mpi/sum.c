// An MPI program for the tests. It declares the few calls of Open MPI that it uses, so that it builds
// without libopenmpi-dev: cc sum.c -l:libmpi.so.40
//
// Each rank prints its number and the sum of all numbers. With "stay", the ranks then wait for ever.
// With "fail FILE" they do too, but rank 2 exits with status 7 once the file exists.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

extern char ompi_mpi_comm_world[], ompi_mpi_int[], ompi_mpi_op_sum[];
int MPI_Init(int *, char ***);
int MPI_Comm_rank(void *, int *);
int MPI_Comm_size(void *, int *);
int MPI_Allreduce(const void *, void *, int, void *, void *, void *);
int MPI_Finalize(void);

int main(int argc, char **argv) {
	int rank, size, sum;
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(ompi_mpi_comm_world, &rank);
	MPI_Comm_size(ompi_mpi_comm_world, &size);
	MPI_Allreduce(&rank, &sum, 1, ompi_mpi_int, ompi_mpi_op_sum, ompi_mpi_comm_world);
	printf("%d of %d, sum %d\n", rank, size, sum);
	fflush(stdout);
	const char *mode = argc > 1 ? argv[1] : "";
	if (strcmp(mode, "fail") == 0 && rank == 2) {
		while (access(argv[2], F_OK) != 0) {
			usleep(10000);
		}
		exit(7);
	}
	while (strcmp(mode, "fail") == 0 || strcmp(mode, "stay") == 0) {
		pause();
	}
	return MPI_Finalize();
}
