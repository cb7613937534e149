// This file keeps these scenarios out of the module's zip, which omits nested modules.
module github.com/meros-project/meros/framework/chronos/internal/chronoscore/testdata
