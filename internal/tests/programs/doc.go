// Package programs runs unchanged programs from Debian and conda-forge as tasks, the way their own
// manuals start them. Each must work, and see the task's limits instead of the host's size. Every
// slave is in a network namespace without a route out.
//
// The tasks run on the host's network, on a bridge and without root; the test itself needs root.
// Add a program to testdata/programs.sh once you know that its defaults contact no other host.
package programs
