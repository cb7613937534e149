// Package fetch downloads a command's URIs into its sandbox before the container starts.
//
// A separate process does the work: a copy of the host program, entered through [Main]. Before it
// reads anything untrusted, it becomes the task's user, sets no_new_privs and limits its file sizes,
// descriptors and CPU time. Where the kernel has Landlock, it can open only the sandbox, the
// directories allowed for file URIs, and the files for DNS and certificates. Where the slave has
// cgroups, it has one of its own. It ends with the slave, with a kill of the task, and at its timeout.
//
// Addresses are checked at every connection, so neither a redirect nor a name that changes its
// address bypasses the check. Loopback, link-local, multicast and cloud metadata addresses are refused
// unless [Config].Allow lists them. A redirect never leads from a public address to a private one, or
// from https to http. See [Proxy] for downloads through a proxy.
//
// With a cache, tasks of one user that ask for the same URI share one download. The least recently
// used entries are evicted first, and a file that does not fit is downloaded for the one task. The
// cache is emptied when the slave starts.
package fetch
