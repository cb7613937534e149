// This file keeps the API baseline out of the module's zip, which omits nested modules.
module github.com/meros-project/meros/ci
