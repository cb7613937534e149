// Package admin holds the commands of operators: drains, quotas, credentials, the policy, tenants,
// secrets and replay.
//
// "meros drain --wait" exits with status 1 if the slave is reactivated before it is empty, or if the
// deadline has caused an outage. If several slaves have one host name, "meros gone" needs an ID.
package admin
