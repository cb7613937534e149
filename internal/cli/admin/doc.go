// Package admin holds the commands of operators: drains, quotas, credentials, the policy, tenants,
// secrets and replay.
//
// # Draining
//
// If several slaves have the host name, as after a reinstall, drain, deactivate and reactivate take
// the only one that is connected. meros gone and --gone then need an ID.
//
// With --wait, meros drain prints the remaining tasks and the budgets that hold them. It exits with
// 0 when the slave is empty, and with 1 if the slave is reactivated first. The console and GET
// /slaves show the same progress.
package admin
