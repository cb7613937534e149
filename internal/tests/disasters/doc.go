// Package disasters plays an operator who backs up, restores, copies and changes a cluster of real
// processes with TLS, while jobs are submitted and a database counts on its volume. It uses the
// meros command, and runs the commands that errors and problems print.
//
//   - history: the steps, their generator and the shrinker
//   - world: the namespace and the operator's terminal; site: the nodes of one cluster
//   - backups, place, restores, masters, slaves, certificates, slow: the actions
//   - settle: the checks after each step; follow: what the operator does about advice
//   - database, jobs, workloads: the work, and what must remain of it
//   - program: the nodes that need Go code; planted: bugs that the rules must find
//
// CONTRIBUTING.md says how to run it.
package disasters
