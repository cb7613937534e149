// Package admin holds the commands of operators: drains, quotas, credentials, the policy, tenants,
// secrets and replay.
package admin
