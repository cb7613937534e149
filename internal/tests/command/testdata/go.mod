// This file keeps the command's fixtures out of the module's zip, which omits nested modules.
module github.com/meros-project/meros/internal/tests/command/testdata
