// This file keeps the images out of the module's zip, which omits nested modules.
module github.com/meros-project/meros/docs/images
