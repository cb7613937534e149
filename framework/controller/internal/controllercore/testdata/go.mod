// This file keeps these fixtures out of the module's zip, which omits nested modules.
module github.com/meros-project/meros/framework/controller/internal/controllercore/testdata
