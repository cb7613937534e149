// This file keeps these test data out of the module's zip, which omits nested modules.
module github.com/meros-project/meros/internal/tests/slurm/testdata
